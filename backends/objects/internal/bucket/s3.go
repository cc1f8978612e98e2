package bucket

import (
	"crypto/md5"
	"encoding/base64"
	"html"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth"
)

var s3 = dialect{
	example:     "s3://bucket/prefix?region=eu-west-1",
	parameters:  []string{"region", "sse", "sse_kms_key_id"},
	permissions: "get, put, delete and list objects",
	never:       `"00000000000000000000000000000001"`,
	open:        openS3,
	get:         getObject,
	put:         putS3,
	remove:      removeObject,
	list:        listS3,
	version:     etag,
	create:      createS3,
	plan:        planS3,
}

func openS3(s *Store, u *backends.URL, logins Logins) error {
	s.encryption, s.kmsKey = u.Param("sse"), u.Param("sse_kms_key_id")
	switch {
	case !slices.Contains([]string{"", "AES256", "aws:kms", "aws:kms:dsse"}, s.encryption):
		return u.Wrong("the sse parameter is not a valid server-side encryption type", "sse=AES256, sse=aws:kms or sse=aws:kms:dsse")
	case s.kmsKey != "" && !strings.HasPrefix(s.encryption, "aws:kms"):
		return u.Wrong("sse_kms_key_id requires KMS encryption", "sse=aws:kms as well")
	}

	service, err := logins.AWS(u, "s3")
	if err != nil {
		return err
	}
	if strings.HasSuffix(s.bucket, "--x-s3") && cloudauth.IsVendor(service.Endpoint) {
		return u.Wrong("S3 Express is not supported", "the name of a general purpose bucket")
	}

	s.base, s.region = service.Endpoint, service.Region
	s.TLS, s.Login = service.TLS, service.Login

	s.bucketURL = s.base + "/" + s.bucket
	if host := cloudauth.Host(s.base); strings.HasPrefix(host, "s3-fips.") { // FIPS endpoints need virtual-hosted URLs
		s.bucketURL = "https://" + s.bucket + "." + host
	}

	return nil
}

func putS3(s *Store, name, version string, body []byte) request {
	r := putObject(s, name, version, body)

	sum := md5.Sum(body) // Object Lock requires a checksum
	r.header["Content-MD5"] = base64.StdEncoding.EncodeToString(sum[:])

	if s.encryption != "" {
		r.header["X-Amz-Server-Side-Encryption"] = s.encryption
	}
	if s.kmsKey != "" {
		r.header["X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"] = s.kmsKey
	}

	return r
}

func listS3(s *Store, p page) request {
	q := url.Values{"list-type": {"2"}, "prefix": {p.prefix}, "max-keys": {strconv.Itoa(p.size)}}
	if p.token != "" {
		q.Set("continuation-token", p.token)
	} else if p.start != "" {
		q.Set("start-after", p.start)
	}

	return request{method: "GET", url: s.bucketURL + "?" + q.Encode()}
}

func createS3(s *Store) request {
	r := request{method: "PUT", url: s.bucketURL}
	if s.region != "us-east-1" { // S3 rejects us-east-1 as a location constraint
		location := "<LocationConstraint>" + html.EscapeString(s.region) + "</LocationConstraint>"
		r.body = []byte("<CreateBucketConfiguration>" + location + "</CreateBucketConfiguration>")
	}

	return r
}

func planS3(s *Store) string {
	words := []string{"aws", "s3", "mb", "s3://" + s.bucket, "--region", s.region}
	if !s.vendor {
		words = append(words, "--endpoint-url", backends.Redact(s.base))
	}

	return shellLine(words...)
}
