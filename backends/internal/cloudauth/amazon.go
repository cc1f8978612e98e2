package cloudauth

import (
	"crypto/tls"
	"net/url"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/storekit/httpclient"
)

// AWS definitions that stores can use without linking the AWS SDK.

// AWSService holds the endpoint and credentials of an AWS service.
type AWSService struct {
	Endpoint  string
	Region    string
	Partition string // as in an ARN
	TLS       *tls.Config
	Login     httpclient.Login
}

// Partition is a group of AWS regions with its own DNS domains. The SDK does not export this data.
type Partition struct{ regions, Name, Domain, DualStack string }

var partitions = []Partition{
	{regions: "cn-", Name: "aws-cn", Domain: "amazonaws.com.cn", DualStack: "api.amazonwebservices.com.cn"},
	{regions: "eusc-", Name: "aws-eusc", Domain: "amazonaws.eu", DualStack: "api.amazonwebservices.eu"},
	{regions: "us-gov-", Name: "aws-us-gov", Domain: "amazonaws.com", DualStack: "api.aws"},
	{regions: "us-iso-", Name: "aws-iso", Domain: "c2s.ic.gov", DualStack: "api.aws.ic.gov"},
	{regions: "us-isob-", Name: "aws-iso-b", Domain: "sc2s.sgov.gov", DualStack: "api.aws.scloud"},
	{regions: "eu-isoe-", Name: "aws-iso-e", Domain: "cloud.adc-e.uk", DualStack: "api.cloud-aws.adc-e.uk"},
	{regions: "us-isof-", Name: "aws-iso-f", Domain: "csp.hci.ic.gov", DualStack: "api.aws.hci.ic.gov"},
	{regions: "", Name: "aws", Domain: "amazonaws.com", DualStack: "api.aws"},
}

// PartitionOf returns the partition of a region.
func PartitionOf(region string) Partition {
	i := slices.IndexFunc(partitions, func(p Partition) bool { return strings.HasPrefix(region, p.regions) })
	return partitions[i]
}

// EscapeAWS percent-encodes a path as AWS requires, leaving only letters, digits and -_.~/
// unescaped.
func EscapeAWS(path string) string {
	return strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(path))
}
