package awsauth

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/logging"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
)

// awsLogin rereads the settings for each fetch, because tools rotate the session keys in a profile.
func awsLogin(service, region string) httpclient.Login {
	var file atomic.Value
	file.Store("")

	fetch := func(ctx context.Context, _ time.Time) (httpclient.Sign, time.Time, error) {
		settings, err := readAWSSettings()
		if err != nil {
			return nil, time.Time{}, err
		}

		keys, err := settings.credentials(ctx, region)
		file.Store(settings.fileOf(keys))

		return awsSigner(keys, service, region), keys.Expires, err
	}

	// EC2 extends the validity of an instance's credentials during an outage of its metadata service.
	return cloudauth.WithFile(cloudauth.NewLenientLogin("the AWS login", fetch), func() string { return file.Load().(string) })
}

// fileOf returns the file that keys came from, or "".
func (s *awsSettings) fileOf(keys aws.Credentials) string {
	if file, found := strings.CutPrefix(keys.Source, "SharedConfigCredentials: "); found {
		return file
	}
	if keys.Source == stscreds.WebIdentityProviderName {
		return s.env.WebIdentityTokenFilePath
	}

	return ""
}

// awsSigner returns a Signature Version 4 signer. Paths must already be escaped with EscapeAWS.
func awsSigner(keys aws.Credentials, service, region string) httpclient.Sign {
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })

	return func(r *http.Request, body []byte, now time.Time) error {
		hash := fmt.Sprintf("%x", sha256.Sum256(body))
		if service == "s3" {
			r.Header.Set("X-Amz-Content-Sha256", hash)
		}

		return signer.SignHTTP(r.Context(), keys, r, hash, service, region, now)
	}
}

// credentials follows the SDK's credential chain. It handles access keys and web identity tokens
// from the environment itself, because the SDK would fail on an invalid profile even though they do
// not use it.
func (s *awsSettings) credentials(ctx context.Context, region string) (aws.Credentials, error) {
	if id := os.Getenv("AWS_ACCESS_KEY_ID"); id != "" {
		secret, token := s.env.Credentials.SecretAccessKey, s.env.Credentials.SessionToken
		return aws.Credentials{AccessKeyID: id, SecretAccessKey: secret, SessionToken: token}, nil
	}

	roots, err := s.roots()
	if err != nil {
		return aws.Credentials{}, err
	}

	client := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.Proxy, t.DisableKeepAlives = cloudauth.Proxy, true
		t.DialContext = cloudauth.Transport.DialContext
		t.TLSClientConfig.RootCAs = roots
	})
	base := aws.Config{Region: region, HTTPClient: client, ConfigSources: []any{s.env, s.profile}}

	if file := s.env.WebIdentityTokenFilePath; file != "" {
		provider := stscreds.NewWebIdentityRoleProvider(sts.NewFromConfig(base), s.env.RoleARN, cloudauth.TokenFile(file),
			func(o *stscreds.WebIdentityRoleOptions) { o.RoleSessionName = cmp.Or(s.env.RoleSessionName, "lockrun") })

		return retrieve(ctx, provider, "check AWS_WEB_IDENTITY_TOKEN_FILE, and that the role in AWS_ROLE_ARN trusts the token's identity")
	}

	remedy := "to test the credentials, run aws sts get-caller-identity as the OS user that runs lockrun"
	if provider := processChain(base, &s.profile); provider != nil {
		return retrieve(ctx, provider, remedy)
	}

	provider, err := s.defaultChain(ctx, base)
	switch {
	case err != nil:
		return aws.Credentials{}, cloudauth.LocalError("AWS authentication failed: "+err.Error(), remedy)
	case aws.IsCredentialsProvider(provider, (*ec2rolecreds.Provider)(nil)):
		remedy = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or attach an IAM role to the machine"
	}

	return retrieve(ctx, provider, remedy)
}

func (s *awsSettings) defaultChain(ctx context.Context, base aws.Config) (aws.CredentialsProvider, error) {
	loaded, err := config.LoadDefaultConfig(ctx,
		config.WithRegion(base.Region),
		config.WithHTTPClient(base.HTTPClient),
		config.WithSharedConfigFiles(s.configFiles),
		config.WithSharedCredentialsFiles(s.credentialsFiles),
		config.WithLogger(logging.Nop{}),                // stderr belongs to the job
		config.WithDefaultsMode(aws.DefaultsModeLegacy), // "auto" would query the metadata server
		config.WithEndpointCredentialOptions(func(o *endpointcreds.Options) {
			o.HTTPClient = base.HTTPClient
			if file := os.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); file != "" {
				o.AuthorizationTokenProvider = cloudauth.TokenFile(file)
			}
		}))

	return loaded.Credentials, err
}

func retrieve(ctx context.Context, provider aws.CredentialsProvider, remedy string) (aws.Credentials, error) {
	keys, err := provider.Retrieve(ctx)
	if err == nil {
		return keys, nil
	}
	if known, ok := errors.AsType[*backends.Error](err); ok {
		return keys, known
	}

	cause := strings.TrimPrefix(err.Error(), "failed to refresh cached credentials, ")
	if errors.As(err, new(*os.PathError)) { // an unreadable token file
		return keys, cloudauth.LocalError("AWS authentication failed: "+cause, remedy)
	}

	refusal, refused := errors.AsType[smithy.APIError](err)
	if refused {
		cause = refusal.ErrorCode() + ": " + refusal.ErrorMessage()
	}
	retried := errors.As(err, new(*retry.MaxAttemptsError))

	return keys, cloudauth.Failure("AWS authentication failed: "+cause, remedy, refused && !retried)
}

// processChain returns a provider if the profile's role chain starts with a credential_process, and
// otherwise nil. It replaces the SDK's provider, which would give that program the job's stdin and
// stderr, and would quote its output in error messages.
func processChain(base aws.Config, profile *config.SharedConfig) aws.CredentialsProvider {
	switch {
	case profile.Source != nil:
		base.Credentials = processChain(base, profile.Source)
	case profile.CredentialProcess != "" && !profile.Credentials.HasKeys():
		base.Credentials = credentialProcess(profile.CredentialProcess)
	}
	if base.Credentials == nil || profile.RoleARN == "" {
		return base.Credentials
	}

	return stscreds.NewAssumeRoleProvider(sts.NewFromConfig(base), profile.RoleARN, func(o *stscreds.AssumeRoleOptions) {
		o.RoleSessionName = profile.RoleSessionName
		o.Duration = aws.ToDuration(profile.RoleDurationSeconds)
		if profile.ExternalID != "" {
			o.ExternalID = &profile.ExternalID
		}
	})
}

// credentialProcess is a shell command that prints credentials.
type credentialProcess string

// script prefixes a simple command with exec, because a timeout would otherwise kill only the shell
// and leave a stuck program behind.
func (line credentialProcess) script() string {
	program, _, _ := strings.Cut(string(line), " ")
	if _, err := exec.LookPath(program); err != nil || strings.ContainsAny(string(line), ";&|\n") {
		return string(line)
	}

	return "exec " + string(line)
}

func (line credentialProcess) Retrieve(ctx context.Context) (aws.Credentials, error) {
	const what = "the credential_process of the AWS profile"

	out, err := cloudauth.RunProgram(ctx, nil, "sh", "-c", line.script())
	if err != nil {
		return aws.Credentials{}, cloudauth.ProgramFailure(what, err, "test the program by running it manually")
	}

	var printed processcreds.CredentialProcessResponse
	err = json.Unmarshal(out, &printed)
	if err != nil || printed.AccessKeyID == "" {
		return aws.Credentials{}, cloudauth.Failure(what+" printed no credentials", "test the program by running it manually", true)
	}

	return aws.Credentials{
		AccessKeyID:     printed.AccessKeyID,
		SecretAccessKey: printed.SecretAccessKey,
		SessionToken:    printed.SessionToken,
		CanExpire:       printed.Expiration != nil,
		Expires:         aws.ToTime(printed.Expiration),
	}, nil
}
