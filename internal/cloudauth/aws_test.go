package cloudauth

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// The first is a test vector of AWS's own. The second was signed by AWS's library.
func TestAWSSignature(t *testing.T) {
	k := awsKeys{ID: "AKIDEXAMPLE", Secret: "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"}
	now := time.Date(2015, 8, 30, 12, 36, 0, 0, time.UTC)
	r, _ := http.NewRequest("GET", "https://example.amazonaws.com/", nil)
	k.sign(r, nil, "service", "us-east-1", now)
	if got := r.Header.Get("Authorization"); !strings.HasSuffix(got, "SignedHeaders=host;x-amz-date, Signature=5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31") {
		t.Error(got)
	}
	k.Token = "token"
	r, _ = http.NewRequest("PUT", "https://s3.eu-west-1.amazonaws.com/jobs/"+EscapeAWS("a=b/ü +x~/k/k~2F")+"?list-type=2&prefix=a%20b%2Fk", nil)
	k.sign(r, []byte("body"), "s3", "eu-west-1", now)
	if got := r.Header.Get("Authorization"); !strings.HasSuffix(got, "Signature=a0d197e6517454e1b1ae7a0fceff1f23bfe683c2414dbffb5dfb74ad9055e9f8") {
		t.Error(got)
	}
}

// awsServer answers as EC2's metadata server, a container's, and the token service.
func awsServer(t *testing.T) string {
	const keys = `"SecretAccessKey":"s","Token":"t","Expiration":"2036-01-02T03:04:05Z"}`
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := map[string]string{
			"PUT /latest/api/token":                               "session",
			"GET /latest/meta-data/iam/security-credentials/":     "role",
			"GET /latest/meta-data/iam/security-credentials/role": `{"Code":"Success","AccessKeyId":"machine",` + keys,
			"GET /container":                                      `{"AccessKeyId":"container",` + keys,
			"POST /": `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>` +
				`<AccessKeyId>pod</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>2036-01-02T03:04:05Z</Expiration>` +
				`</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
		}[r.Method+" "+r.URL.Path]
		if r.Method == "POST" && r.FormValue("WebIdentityToken") != "jwt" || r.Method == "GET" && strings.HasPrefix(r.URL.Path, "/latest") && r.Header.Get("X-Aws-Ec2-Metadata-Token") != "session" {
			answer = ""
		}
		if answer == "" {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = w.Write([]byte(answer))
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestAWSCredentials(t *testing.T) {
	url, silent := awsServer(t), answering(t, 0, "").URL
	config := file(t, "[default]\nregion = eu-north-1\n[profile ops]\n# a comment = x\nregion=eu-west-3\ncredential_process = echo '{\"Version\":1,\"AccessKeyId\":\"process\",\"SecretAccessKey\":\"s\"}'\n[profile sso]\nsso_session = x\n"+
		"[profile broken]\ncredential_process = false\n[profile empty]\ncredential_process = echo {}\n")
	shared := file(t, "[default]\naws_access_key_id = profile\naws_secret_access_key = s\n")
	for _, c := range []struct{ env, want string }{
		{"AWS_ACCESS_KEY_ID=env", "Credential=env/20200102/eu-north-1/"},
		{"AWS_WEB_IDENTITY_TOKEN_FILE=" + file(t, "jwt\n"), "Credential=pod/"},
		{"AWS_SHARED_CREDENTIALS_FILE=" + shared, "Credential=profile/"},
		{"AWS_PROFILE=ops", "Credential=process/"},
		{"AWS_PROFILE=broken", "failed: exit status 1; run it by hand"},
		{"AWS_PROFILE=empty", "are empty"},
		{"AWS_WEB_IDENTITY_TOKEN_FILE=/none", "correct AWS_WEB_IDENTITY_TOKEN_FILE"},
		{"AWS_WEB_IDENTITY_TOKEN_FILE=" + file(t, "old"), "403 Forbidden; check that the role"},
		{"AWS_CONTAINER_CREDENTIALS_FULL_URI=http://127.0.0.1:1", "does not answer: dial tcp"},
		{"AWS_PROFILE=sso", "credential_process"},
		{"AWS_CONTAINER_CREDENTIALS_FULL_URI=" + url + "/container", "Credential=container/"},
		{"AWS_EC2_METADATA_SERVICE_ENDPOINT=" + url, "Credential=machine/"},
		{"AWS_EC2_METADATA_SERVICE_ENDPOINT=" + silent, "set AWS_ACCESS_KEY_ID"},
	} {
		t.Run(c.env, func(t *testing.T) {
			for _, name := range []string{"AWS_REGION", "AWS_DEFAULT_REGION", "AWS_ACCESS_KEY_ID", "AWS_PROFILE", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
				t.Setenv(name, "")
			}
			t.Setenv("AWS_CONFIG_FILE", config)
			t.Setenv("AWS_SHARED_CREDENTIALS_FILE", "/none")
			t.Setenv("AWS_ENDPOINT_URL_STS", url)
			name, value, _ := strings.Cut(c.env, "=")
			t.Setenv(name, value)
			_, region, _ := AWSEndpoint(&backends.URL{}, "s3")
			r, err := signed(t, AWS("s3", region), value == silent)
			got := r.Header.Get("Authorization")
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("%s, %v; want %s", got, err, c.want)
			}
		})
	}
}
