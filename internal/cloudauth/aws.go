package cloudauth

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/lockrun/lockrun/backends"
)

// AWSService is where one of AWS's services is, and the login to it.
type AWSService struct {
	Endpoint  string
	Region    string
	Partition string // as in an ARN
	TLS       *tls.Config
	Login     backends.Login
}

// AWS finds the service "s3" or "dynamodb" from the URL, else the environment, else the profile. It does not use the
// network.
func AWS(u *backends.URL, service string) (s AWSService, err error) {
	settings, err := readAWSSettings()
	if err != nil {
		return s, cannotOpen(u, err)
	}

	region := cmp.Or(u.Param("region"), settings.env.Region, settings.profile.Region)
	s.Endpoint = strings.TrimSuffix(cmp.Or(u.Param("endpoint"), settings.endpoint(service)), "/")
	switch {
	case s.Endpoint == "" && region == "":
		return s, u.Wrong("no region is set in it, in AWS_REGION or in the profile", u.String()+"?region=eu-west-1")
	case s.Endpoint == "" && strings.Trim(region, "abcdefghijklmnopqrstuvwxyz0123456789-") != "":
		return s, u.Wrong(fmt.Sprintf("%.40q is not a region", region), "region=eu-west-1")
	case s.Endpoint == "":
		s.Endpoint = settings.defaultEndpoint(service, region)
	case Host(s.Endpoint) == "":
		return s, u.Wrong("endpoint is not a URL", "endpoint=http://host:port")
	}

	s.Region = cmp.Or(region, "us-east-1")
	s.Partition = partitionOf(s.Region).name
	s.Login = awsLogin(service, s.Region)

	s.TLS, err = u.TLS()
	if err == nil && s.TLS.RootCAs == nil {
		s.TLS.RootCAs = settings.roots
	}

	return s, err
}

// awsSettings are AWS's variables, and the profile that they choose.
type awsSettings struct {
	env                           config.EnvConfig
	profile                       config.SharedConfig
	configFiles, credentialsFiles []string
	roots                         *x509.CertPool // nil for the system's
}

func readAWSSettings() (s awsSettings, err error) {
	s.env, err = config.NewEnvConfig()
	if err != nil {
		return s, failure(err.Error(), "correct the variable", true)
	}

	// A variable that logs in needs no profile. The one that is named may be the job's.
	err = s.readProfile()
	if err != nil && os.Getenv("AWS_ACCESS_KEY_ID") == "" && s.env.WebIdentityTokenFilePath == "" {
		return s, err
	}

	if file := cmp.Or(s.env.CustomCABundle, s.profile.CustomCABundle); file != "" {
		text, _ := os.ReadFile(file)
		s.roots = x509.NewCertPool()
		found := s.roots.AppendCertsFromPEM(text)
		if !found {
			return s, failure("cannot read certificates from "+file, "correct AWS_CA_BUNDLE or ca_bundle", true)
		}
	}

	return s, nil
}

func (s *awsSettings) readProfile() (err error) {
	s.configFiles = []string{cmp.Or(s.env.SharedConfigFile, config.DefaultSharedConfigFilename())}
	s.credentialsFiles = []string{cmp.Or(s.env.SharedCredentialsFile, config.DefaultSharedCredentialsFilename())}
	files := s.configFiles[0] + " or " + s.credentialsFiles[0]
	name := cmp.Or(s.env.SharedConfigProfile, "default")

	s.profile, err = config.LoadSharedConfigProfile(context.Background(), name, func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles, o.CredentialsFiles = s.configFiles, s.credentialsFiles
	})

	missing, _ := errors.AsType[config.SharedConfigProfileNotExistError](err)
	switch {
	case err == nil, missing.Profile == name && s.env.SharedConfigProfile == "":
		return nil
	case missing.Profile == name:
		return failure(fmt.Sprintf("there is no AWS profile %q in %s", name, files), "correct AWS_PROFILE or HOME", true)
	}

	return failure(fmt.Sprintf("the AWS profile %q cannot be used: %v", name, err), "correct "+files, true)
}

// endpoint returns the one that is set for a service, or "".
func (s *awsSettings) endpoint(service string) string {
	ctx := context.Background()
	inEnv, _, _ := s.env.GetServiceBaseEndpoint(ctx, service)
	inProfile, _, _ := s.profile.GetServiceBaseEndpoint(ctx, service)

	// The variables count all the same. Hosts on older releases obey them, and must find the same lock.
	if aws.ToBool(cmp.Or(s.env.IgnoreConfiguredEndpoints, s.profile.IgnoreConfiguredEndpoints)) {
		return cmp.Or(inEnv, s.env.BaseEndpoint)
	}

	return cmp.Or(inEnv, s.env.BaseEndpoint, inProfile, s.profile.BaseEndpoint)
}

func (s *awsSettings) defaultEndpoint(service, region string) string {
	fips := cmp.Or(s.env.UseFIPSEndpoint, s.profile.UseFIPSEndpoint) == aws.FIPSEndpointStateEnabled
	dualStack := cmp.Or(s.env.UseDualStackEndpoint, s.profile.UseDualStackEndpoint) == aws.DualStackEndpointStateEnabled
	p := partitionOf(region)

	name, domain := service, p.domain
	alwaysFIPS := service == "dynamodb" && p.name == "aws-us-gov" && !dualStack
	if fips && !alwaysFIPS {
		name += "-fips"
	}
	if dualStack && service == "s3" {
		name += ".dualstack"
	} else if dualStack {
		domain = p.dualStack
	}

	return "https://" + name + "." + region + "." + domain
}

// partition is a group of regions with domains of its own. The SDK does not export them.
type partition struct{ regions, name, domain, dualStack string }

var partitions = []partition{
	{regions: "cn-", name: "aws-cn", domain: "amazonaws.com.cn", dualStack: "api.amazonwebservices.com.cn"},
	{regions: "eusc-", name: "aws-eusc", domain: "amazonaws.eu", dualStack: "api.amazonwebservices.eu"},
	{regions: "us-gov-", name: "aws-us-gov", domain: "amazonaws.com", dualStack: "api.aws"},
	{regions: "us-iso-", name: "aws-iso", domain: "c2s.ic.gov", dualStack: "api.aws.ic.gov"},
	{regions: "us-isob-", name: "aws-iso-b", domain: "sc2s.sgov.gov", dualStack: "api.aws.scloud"},
	{regions: "eu-isoe-", name: "aws-iso-e", domain: "cloud.adc-e.uk", dualStack: "api.cloud-aws.adc-e.uk"},
	{regions: "us-isof-", name: "aws-iso-f", domain: "csp.hci.ic.gov", dualStack: "api.aws.hci.ic.gov"},
	{regions: "", name: "aws", domain: "amazonaws.com", dualStack: "api.aws"},
}

func partitionOf(region string) partition {
	i := slices.IndexFunc(partitions, func(p partition) bool { return strings.HasPrefix(region, p.regions) })
	return partitions[i]
}

// EscapeAWS escapes a path. AWS only leaves letters, digits and -_.~/ as they are.
func EscapeAWS(path string) string {
	return strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(path))
}
