package cloudauth

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// AWS signs requests for a service like "s3". It looks for credentials like AWS's own programs: in the environment, the shared
// profile, the container, and the machine. Their library would make each start of lockrun slower.
func AWS(service, region string) backends.Sign {
	k := cached(func(ctx context.Context, _ time.Time) (awsKeys, time.Time, error) {
		found, err := findAWS(ctx, region)
		if err == nil && found.ID == "" {
			err = backends.Permanent("the AWS credentials are empty", "run aws sts get-caller-identity")
		}
		return found, found.Expiration, err
	})
	return func(r *http.Request, body []byte, now time.Time) error {
		found, err := k.get(r.Context(), now)
		if err == nil {
			found.sign(r, body, service, region, now)
		}
		return err
	}
}

// awsKeys are credentials, with the field names of all of AWS's interfaces.
type awsKeys struct {
	ID         string `json:"AccessKeyId" xml:"AccessKeyId"`
	Secret     string `json:"SecretAccessKey" xml:"SecretAccessKey"`
	Token      string
	Session    string `json:"SessionToken" xml:"SessionToken"` // the same as Token
	Expiration time.Time
}

// sign is AWS's signature version 4. r.URL has to be escaped as AWS wants it, see EscapeAWS.
func (k awsKeys) sign(r *http.Request, body []byte, service, region string, now time.Time) {
	sum := sha256.Sum256(body)
	h, hash := r.Header, hex.EncodeToString(sum[:])
	h.Set("X-Amz-Date", now.Format("20060102T150405Z"))
	if token := cmp.Or(k.Token, k.Session); token != "" {
		h.Set("X-Amz-Security-Token", token)
	}
	if service == "s3" {
		h.Set("X-Amz-Content-Sha256", hash)
	}
	lines := []string{"host:" + r.URL.Host}
	for name := range h {
		if strings.HasPrefix(name, "X-Amz-") || name == "Content-Type" {
			lines = append(lines, strings.ToLower(name)+":"+strings.TrimSpace(h.Get(name)))
		}
	}
	slices.Sort(lines)
	names := make([]string, len(lines))
	for i, line := range lines {
		names[i], _, _ = strings.Cut(line, ":")
	}
	signed := strings.Join(names, ";")
	r.URL.RawQuery = strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20") // sorted
	request := strings.Join([]string{r.Method, cmp.Or(r.URL.EscapedPath(), "/"), r.URL.RawQuery, strings.Join(lines, "\n"), "", signed, hash}, "\n")
	sum = sha256.Sum256([]byte(request))
	scope := now.Format("20060102") + "/" + region + "/" + service + "/aws4_request"
	key := []byte("AWS4" + k.Secret)
	for _, part := range append(strings.Split(scope, "/"), "AWS4-HMAC-SHA256\n"+h.Get("X-Amz-Date")+"\n"+scope+"\n"+hex.EncodeToString(sum[:])) {
		key = mac(key, part)
	}
	h.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x", k.ID, scope, signed, key))
}

func mac(key []byte, text string) []byte {
	m := hmac.New(sha256.New, key)
	m.Write([]byte(text))
	return m.Sum(nil)
}

// EscapeAWS escapes a path. AWS only leaves letters, digits and -_.~/ as they are.
func EscapeAWS(path string) string {
	return strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(path))
}

func findAWS(ctx context.Context, region string) (k awsKeys, err error) {
	profile := awsProfile()
	relative, full := os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"), os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")
	switch {
	case os.Getenv("AWS_ACCESS_KEY_ID") != "":
		return awsKeys{ID: os.Getenv("AWS_ACCESS_KEY_ID"), Secret: os.Getenv("AWS_SECRET_ACCESS_KEY"), Token: os.Getenv("AWS_SESSION_TOKEN")}, nil
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		return webIdentity(ctx, region)
	case profile["aws_access_key_id"] != "":
		return awsKeys{ID: profile["aws_access_key_id"], Secret: profile["aws_secret_access_key"], Token: profile["aws_session_token"]}, nil
	case profile["credential_process"] != "":
		text, err := exec.CommandContext(ctx, "sh", "-c", profile["credential_process"]).Output()
		if err = cmp.Or(err, json.Unmarshal(text, &k)); err != nil {
			return k, backends.Permanent("the credential_process of the AWS profile failed: "+err.Error(), "run it by hand")
		}
		return k, nil
	case profile["role_arn"] != "" || profile["sso_session"] != "" || profile["sso_start_url"] != "":
		return k, backends.Permanent("the AWS profile uses a role or SSO, which lockrun does not support",
			"add a profile with the line credential_process = aws configure export-credentials --profile NAME")
	case relative != "" || full != "":
		if relative != "" {
			full = "http://169.254.170.2" + relative
		}
		token := os.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN")
		if file := os.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); file != "" {
			text, _ := os.ReadFile(file) // without it the server says no
			token = strings.TrimSpace(string(text))
		}
		return k, fetchJSON(ctx, "the container's credential server", "GET", full, map[string]string{"Authorization": token}, &k)
	}
	return awsMachine(ctx)
}

// awsMachine asks the metadata server of EC2.
func awsMachine(ctx context.Context) (k awsKeys, err error) {
	const what = "EC2's metadata server"
	base := cmp.Or(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "http://169.254.169.254") + "/latest/"
	token, err := fetch(ctx, local, what, "PUT", base+"api/token", map[string]string{"X-Aws-Ec2-Metadata-Token-Ttl-Seconds": "60"})
	header := map[string]string{"X-Aws-Ec2-Metadata-Token": string(token)}
	var role []byte
	if err == nil {
		role, err = fetch(ctx, local, what, "GET", base+"meta-data/iam/security-credentials/", header)
	}
	if err == nil {
		err = fetchJSON(ctx, what, "GET", base+"meta-data/iam/security-credentials/"+strings.TrimSpace(string(role)), header, &k)
	}
	if err != nil {
		err = &backends.Error{Err: fmt.Errorf("there are no credentials in the environment or in a profile, and %w", err),
			Remedy: "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or give the machine a role"}
	}
	return k, err
}

// webIdentity exchanges the token of a Kubernetes account for credentials.
func webIdentity(ctx context.Context, region string) (k awsKeys, err error) {
	token, err := os.ReadFile(os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"))
	if err != nil {
		return k, backends.Permanent("the token cannot be read: "+err.Error(), "correct AWS_WEB_IDENTITY_TOKEN_FILE")
	}
	q := url.Values{"Action": {"AssumeRoleWithWebIdentity"}, "Version": {"2011-06-15"}, "RoleArn": {os.Getenv("AWS_ROLE_ARN")},
		"RoleSessionName": {cmp.Or(os.Getenv("AWS_ROLE_SESSION_NAME"), "lockrun")}, "WebIdentityToken": {strings.TrimSpace(string(token))}}
	server := cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), "https://sts."+region+".amazonaws.com")
	text, err := fetch(ctx, http.DefaultClient, "AWS's token service", "POST", server+"/?"+q.Encode(), nil)
	if err != nil {
		return k, &backends.Error{Err: err, Remedy: "check that the role in AWS_ROLE_ARN trusts this account"}
	}
	var answer struct {
		Keys awsKeys `xml:"AssumeRoleWithWebIdentityResult>Credentials"`
	}
	err = xml.Unmarshal(text, &answer)
	return answer.Keys, err
}

// AWSEndpoint returns the address and the region of a service, from the URL or else from the environment or the profile.
func AWSEndpoint(u *backends.URL, service string) (endpoint, region string, err error) {
	region = cmp.Or(u.Param("region"), os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), awsProfile()["region"])
	endpoint = cmp.Or(u.Param("endpoint"), os.Getenv("AWS_ENDPOINT_URL_"+strings.ToUpper(service)), os.Getenv("AWS_ENDPOINT_URL"))
	switch {
	case endpoint == "" && region == "":
		err = u.Wrong("no region is set in it, in AWS_REGION or in the profile", u.String()+"?region=eu-west-1")
	case endpoint == "":
		endpoint = "https://" + service + "." + region + ".amazonaws.com"
	case !strings.HasPrefix(endpoint, "http"):
		err = u.Wrong("endpoint is not a URL", "endpoint=http://host:port")
	}
	return strings.TrimSuffix(endpoint, "/"), cmp.Or(region, "us-east-1"), err
}

// awsProfile has the settings of the profile that AWS_PROFILE names, from both files.
func awsProfile() map[string]string {
	all, name := map[string]string{}, cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	home, _ := os.UserHomeDir()
	for _, file := range []string{cmp.Or(os.Getenv("AWS_CONFIG_FILE"), filepath.Join(home, ".aws", "config")),
		cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(home, ".aws", "credentials"))} {
		text, _ := os.ReadFile(file) // most machines have none
		ours := false
		for line := range strings.Lines(string(text)) {
			line = strings.TrimSpace(line)
			if strings.HasPrefix(line, "[") {
				ours = strings.TrimSpace(strings.TrimPrefix(strings.Trim(line, "[]"), "profile ")) == name
			} else if key, value, found := strings.Cut(line, "="); found && ours && !strings.HasPrefix(line, "#") {
				all[strings.TrimSpace(key)] = strings.TrimSpace(value)
			}
		}
	}
	return all
}
