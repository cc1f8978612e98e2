package awsauth

import (
	"crypto/sha1"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth"
	"github.com/lockrun/lockrun/backends/internal/cloudauth/authtest"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func TestMain(m *testing.M) { testserver.WithoutClouds(m.Run) }

// serveAWS fakes the EC2 metadata server, the container credentials endpoint, STS and SSO.
func serveAWS(w http.ResponseWriter, r *http.Request) {
	const keys = `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"s","Token":"t","Expiration":"2099-01-02T03:04:05Z"}`
	const assumed = `<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%s</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
		<SessionToken>t</SessionToken><Expiration>2099-01-02T03:04:05Z</Expiration></Credentials></%[1]sResult></%[1]sResponse>`

	_, caller, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	caller, _, _ = strings.Cut(caller, "/")

	switch action := r.FormValue("Action"); {
	// The fake issues no IMDSv2 session token, as if the client were beyond the hop limit.
	case strings.HasSuffix(r.URL.Path, "/security-credentials/"):
		fmt.Fprint(w, "role")
	case strings.HasSuffix(r.URL.Path, "/security-credentials/role"):
		fmt.Fprintf(w, keys, "machine")
	case r.URL.Path == "/container" && r.Header.Get("Authorization") == "jwt":
		fmt.Fprintf(w, keys, "container")
	case r.Header.Get("X-Amz-Sso_bearer_token") == "jwt":
		fmt.Fprint(w, `{"roleCredentials":{"accessKeyId":"sso","secretAccessKey":"s","expiration":4000000000000}}`)
	case r.FormValue("WebIdentityToken") == "jwt":
		fmt.Fprintf(w, assumed, action, "pod-"+r.FormValue("RoleSessionName"))
	case action == "AssumeRole":
		fmt.Fprintf(w, assumed, action, caller+"-as-"+r.FormValue("RoleArn")+r.FormValue("ExternalId"))
	default:
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>not trusted</Message></Error></ErrorResponse>")
	}
}

const profiles = `
[profile keys] # a note
AWS_ACCESS_KEY_ID = keys
AWS_SECRET_ACCESS_KEY = s3cret
[profile role]
role_arn = admin
source_profile = keys
[profile process]
credential_process = cat && echo '{"Version":1,"AccessKeyId":"process","SecretAccessKey":"s3cret"}'
[profile chain]
role_arn = admin
external_id = 7
source_profile = process
[profile broken]
credential_process = echo session expired >&2 && false
[profile garbled]
credential_process = echo s3cret
[profile orphan]
role_arn = admin
source_profile = gone
[profile sso]
sso_start_url = start
sso_region = eu-west-1
sso_account_id = 1
sso_role_name = admin
[profile minio]
endpoint_url = http://minio
services = local
[services local]
dynamodb =
  endpoint_url = http://dynamo
`

func TestAWSCredentials(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(serveAWS))
	defer server.Close()
	authtest.Setenv(t, "AWS_REGION=eu-north-1 AWS_ROLE_ARN=r HOME="+t.TempDir()+" AWS_CONFIG_FILE="+authtest.File(t, profiles))
	for _, name := range []string{"AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL_SSO", "AWS_EC2_METADATA_SERVICE_ENDPOINT"} {
		t.Setenv(name, server.URL)
	}

	loggedIn := t.TempDir()
	_ = os.MkdirAll(loggedIn+"/.aws/sso/cache", 0o700)
	authtest.Put(t, fmt.Sprintf("%s/.aws/sso/cache/%x.json", loggedIn, sha1.Sum([]byte("start"))),
		`{"accessToken":"jwt","expiresAt":"2099-01-02T03:04:05Z"}`)
	jwt := authtest.File(t, "jwt\n")
	container := "AWS_CONTAINER_CREDENTIALS_FULL_URI=" + server.URL + "/container AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE="

	defer func(was *os.File) { os.Stdin = was }(os.Stdin)
	os.Stdin, _ = os.Open(authtest.File(t, "for the job"))
	defer os.Stdin.Close()

	for env, want := range map[string]string{
		"AWS_PROFILE=gone AWS_ACCESS_KEY_ID=env":                    "Credential=env/20200102/eu-north-1/",
		"AWS_PROFILE=gone AWS_WEB_IDENTITY_TOKEN_FILE=" + jwt:       "Credential=pod-lockrun/",
		"AWS_WEB_IDENTITY_TOKEN_FILE=" + authtest.File(t, "s3cret"): "AccessDenied: not trusted; .*AWS_ROLE_ARN",
		"AWS_WEB_IDENTITY_TOKEN_FILE=/none":                         "open /none.*AWS_WEB_IDENTITY_TOKEN_FILE",

		"AWS_PROFILE=gone":                 `no AWS profile "gone" in .*; correct AWS_PROFILE`,
		"AWS_DEFAULT_PROFILE=gone":         `no AWS profile "gone"`,
		"AWS_DEFAULT_PROFILE=keys":         "Credential=keys/",
		"AWS_PROFILE=role":                 "Credential=keys-as-admin/",
		"AWS_PROFILE=process":              "Credential=process/",
		"AWS_PROFILE=chain":                "Credential=process-as-admin7/",
		"AWS_PROFILE=broken":               "exit status 1: session expired; test the program by running it manually",
		"AWS_PROFILE=garbled":              "printed no credentials",
		"AWS_PROFILE=orphan":               `"orphan" cannot be used.*gone`,
		"AWS_PROFILE=sso":                  "aws sso login",
		"AWS_PROFILE=sso HOME=" + loggedIn: "Credential=sso/",

		container + jwt:                  "Credential=container/",
		"":                               "Credential=machine/",
		"AWS_EC2_METADATA_DISABLED=true": "disabled.*; set AWS_ACCESS_KEY_ID",
	} {
		t.Run(env, func(t *testing.T) {
			authtest.Setenv(t, env)

			service, err := AWS(&backends.URL{}, "s3")
			if err != nil {
				authtest.Matches(t, err.Error(), want)
				return
			}
			authtest.Signs(t, service.Login, want)
		})
	}

	if left, _ := io.ReadAll(os.Stdin); string(left) != "for the job" {
		t.Errorf("the job's stdin has %q left", left)
	}
}

// The credential process must be a direct child of lockrun, because a timeout kills only the child.
func TestCredentialProcessReplacesTheShell(t *testing.T) {
	line := credentialProcess("sh " + authtest.File(t, `echo '{"AccessKeyId":"'$PPID'"}'`))

	keys, err := line.Retrieve(t.Context())
	if err != nil || keys.AccessKeyID != fmt.Sprint(os.Getpid()) {
		t.Errorf("the credential process has parent %s, want this process: %v", keys.AccessKeyID, err)
	}
}

func TestAWSEndpoints(t *testing.T) {
	authtest.Setenv(t, "AWS_REGION=r AWS_CONFIG_FILE="+authtest.File(t, profiles))

	for env, want := range map[string]string{
		"AWS_REGION=cn-north-1":           "s3.cn-north-1.amazonaws.com.cn dynamodb.cn-north-1.amazonaws.com.cn",
		"AWS_REGION=eusc-de-east-1":       "s3.eusc-de-east-1.amazonaws.eu dynamodb.eusc-de-east-1.amazonaws.eu",
		"AWS_USE_FIPS_ENDPOINT=true":      "s3-fips.r.amazonaws.com dynamodb-fips.r.amazonaws.com",
		"AWS_USE_DUALSTACK_ENDPOINT=true": "s3.dualstack.r.amazonaws.com dynamodb.r.api.aws",

		"AWS_PROFILE=minio": "minio dynamo",
		"AWS_PROFILE=minio AWS_ENDPOINT_URL=http://a AWS_ENDPOINT_URL_S3=http://b": "b a",
		"AWS_PROFILE=minio AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true":               "s3.r.amazonaws.com dynamodb.r.amazonaws.com",
	} {
		t.Run(env, func(t *testing.T) {
			authtest.Setenv(t, env)

			s3, _ := AWS(&backends.URL{}, "s3")
			dynamo, _ := AWS(&backends.URL{}, "dynamodb")
			authtest.Matches(t, cloudauth.Host(s3.Endpoint)+" "+cloudauth.Host(dynamo.Endpoint), "^"+want+"$")
		})
	}
}

// AWS_CA_BUNDLE applies to both STS and the store.
func TestAWSCABundle(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(serveAWS))
	defer server.Close()
	bundle := authtest.File(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	authtest.Setenv(t, "AWS_PROFILE=role AWS_CONFIG_FILE="+authtest.File(t, profiles))
	authtest.Setenv(t, "AWS_CA_BUNDLE="+bundle+" AWS_ENDPOINT_URL="+server.URL+" AWS_ENDPOINT_URL_STS="+server.URL)

	service, err := AWS(&backends.URL{}, "dynamodb")
	if err != nil {
		t.Fatal(err)
	}

	client := httpclient.HTTP{TLS: service.TLS, Login: service.Login}
	if _, err := client.Do(t.Context(), "GET", service.Endpoint+"/security-credentials/", nil, nil); err != nil {
		t.Error(err)
	}
}

// During an outage of its metadata service, EC2 extends the validity of an instance's credentials.
func TestExpiredCredentialsOutlastAnOutage(t *testing.T) {
	var down atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			http.NotFound(w, r)
			return
		}
		serveAWS(w, r)
	}))
	defer server.Close()
	authtest.Setenv(t, "HOME="+t.TempDir()+" AWS_EC2_METADATA_SERVICE_ENDPOINT="+server.URL)

	l := awsLogin("s3", "eu-north-1")
	defer l.Close()
	authtest.Matches(t, authtest.SendNow(t, l), "Credential=machine/")

	down.Store(true)
	afterExpiry := time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
	authtest.Matches(t, fmt.Sprint(l.Refresh(t.Context(), afterExpiry)), "AWS authentication failed")

	r := httptest.NewRequestWithContext(t.Context(), "GET", "/", nil)
	err := l.Sign(r, nil, afterExpiry)
	authtest.Matches(t, fmt.Sprint(r.Header, err), "Credential=machine/")
}
