// Package awsauth provides AWS authentication.
package awsauth

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// AWS configures the service "s3" or "dynamodb" from the URL, the environment and the AWS profile,
// in that order of precedence. It does not use the network.
func AWS(u *backends.URL, service string) (s cloudauth.AWSService, err error) {
	settings, err := readAWSSettings()
	if err != nil {
		return s, cloudauth.CannotOpen(u, err)
	}

	region := cmp.Or(u.Param("region"), settings.env.Region, settings.profile.Region)
	s.Endpoint = strings.TrimSuffix(cmp.Or(u.Param("endpoint"), settings.endpoint(service)), "/")
	switch {
	case s.Endpoint == "" && region == "":
		return s, u.Wrong("no region is set in the URL, in AWS_REGION or in the AWS profile", u.String()+"?region=eu-west-1")
	case s.Endpoint == "" && strings.Trim(region, "abcdefghijklmnopqrstuvwxyz0123456789-") != "":
		return s, u.Wrong(fmt.Sprintf("%.40q is not a valid region", region), "region=eu-west-1")
	case s.Endpoint == "":
		s.Endpoint = settings.defaultEndpoint(service, region)
	case cloudauth.Host(s.Endpoint) == "":
		return s, u.Wrong("endpoint is not a valid URL", "endpoint=http://host:port")
	}

	s.Region = cmp.Or(region, "us-east-1")
	s.Partition = cloudauth.PartitionOf(s.Region).Name
	s.Login = awsLogin(service, s.Region)

	s.TLS, err = u.TLS()
	if err == nil && s.TLS.RootCAs == nil && settings.bundle != nil {
		s.TLS.RootCAs, _ = settings.roots() // each request reports the error
		secret.Trust(s.TLS, settings.roots)
	}

	return s, err
}

// awsSettings holds the AWS environment variables and the profile that they select.
type awsSettings struct {
	env                           config.EnvConfig
	profile                       config.SharedConfig
	configFiles, credentialsFiles []string
	bundle                        *secret.Roots // CA bundle; nil for the system's
}

func readAWSSettings() (s awsSettings, err error) {
	s.env, err = config.NewEnvConfig()
	if err != nil {
		return s, cloudauth.LocalError(err.Error(), "correct the environment variable")
	}

	// Ignore an unusable profile if the environment provides credentials, because the profile may
	// be meant for the job.
	err = s.readProfile()
	if err != nil && os.Getenv("AWS_ACCESS_KEY_ID") == "" && s.env.WebIdentityTokenFilePath == "" {
		return s, err
	}

	if file := cmp.Or(s.env.CustomCABundle, s.profile.CustomCABundle); file != "" {
		s.bundle = &secret.Roots{
			Read:     func() []byte { return secret.Reread(file) },
			Unusable: cloudauth.LocalError("cannot read certificates from "+file, "correct AWS_CA_BUNDLE or ca_bundle"),
		}
	}

	return s, nil
}

// roots returns the CA certificates that are currently trusted, or nil for the system's.
func (s *awsSettings) roots() (*x509.CertPool, error) {
	if s.bundle == nil {
		return nil, nil
	}

	return s.bundle.Current()
}

func (s *awsSettings) readProfile() (err error) {
	s.configFiles = []string{cmp.Or(s.env.SharedConfigFile, config.DefaultSharedConfigFilename())}
	s.credentialsFiles = []string{cmp.Or(s.env.SharedCredentialsFile, config.DefaultSharedCredentialsFilename())}
	files := s.configFiles[0] + " or " + s.credentialsFiles[0]
	name := cmp.Or(s.env.SharedConfigProfile, "default")

	// The AWS SDK reads both files without a size limit.
	if err := cmp.Or(secret.CheckSize(s.configFiles[0]), secret.CheckSize(s.credentialsFiles[0])); err != nil {
		return cloudauth.LocalError("cannot load the AWS profile: "+err.Error(), "check AWS_CONFIG_FILE and AWS_SHARED_CREDENTIALS_FILE")
	}

	s.profile, err = config.LoadSharedConfigProfile(context.Background(), name, func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles, o.CredentialsFiles = s.configFiles, s.credentialsFiles
	})

	missing, _ := errors.AsType[config.SharedConfigProfileNotExistError](err)
	switch {
	case err == nil, missing.Profile == name && s.env.SharedConfigProfile == "":
		return nil
	case missing.Profile == name:
		return cloudauth.LocalError(fmt.Sprintf("there is no AWS profile %q in %s", name, files), "correct AWS_PROFILE or HOME")
	}

	return cloudauth.LocalError(fmt.Sprintf("the AWS profile %q cannot be used: %v", name, err), "correct "+files)
}

// endpoint returns the custom endpoint that is configured for service, or "".
func (s *awsSettings) endpoint(service string) string {
	ctx := context.Background()
	inEnv, _, _ := s.env.GetServiceBaseEndpoint(ctx, service)
	inProfile, _, _ := s.profile.GetServiceBaseEndpoint(ctx, service)

	// Honour the environment variables even if configured endpoints are to be ignored, because
	// older releases honour them and all hosts must use the same store.
	if aws.ToBool(cmp.Or(s.env.IgnoreConfiguredEndpoints, s.profile.IgnoreConfiguredEndpoints)) {
		return cmp.Or(inEnv, s.env.BaseEndpoint)
	}

	return cmp.Or(inEnv, s.env.BaseEndpoint, inProfile, s.profile.BaseEndpoint)
}

func (s *awsSettings) defaultEndpoint(service, region string) string {
	fips := cmp.Or(s.env.UseFIPSEndpoint, s.profile.UseFIPSEndpoint) == aws.FIPSEndpointStateEnabled
	dualStack := cmp.Or(s.env.UseDualStackEndpoint, s.profile.UseDualStackEndpoint) == aws.DualStackEndpointStateEnabled
	p := cloudauth.PartitionOf(region)

	name, domain := service, p.Domain
	alwaysFIPS := service == "dynamodb" && p.Name == "aws-us-gov" && !dualStack
	if fips && !alwaysFIPS {
		name += "-fips"
	}
	if dualStack && service == "s3" {
		name += ".dualstack"
	} else if dualStack {
		domain = p.DualStack
	}

	return "https://" + name + "." + region + "." + domain
}
