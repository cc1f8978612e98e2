package objects

import (
	"cmp"
	"encoding/json"
	"net/url"
	"os"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cloudauth"
)

// dialect is what differs between the clouds. Names are those of objects, with the prefix. Version "" means that there must be no
// object.
type dialect struct {
	example    string
	parameters []string // of the URL
	rights     string
	never      string // a version that no object has
	open       func(s *Store, u *backends.URL) error
	get        func(s *Store, name string) (url string)
	put        func(s *Store, name, version string) (method, url string, header map[string]string)
	list       func(s *Store, prefix, next string) (url string)
	version    func(a *backends.Answer) string
	create     func(s *Store) (method, url, body string) // of the bucket
	plan       func(s *Store) string                     // the command that does the same
}

var dialects = map[string]*dialect{"s3": &s3, "gs": &gcs, "azblob": &azure}

func etag(a *backends.Answer) string { return a.Header.Get("ETag") }

func condition(version string) map[string]string {
	if version == "" {
		return map[string]string{"If-None-Match": "*"}
	}
	return map[string]string{"If-Match": version}
}

func bucket(s *Store) string { return s.base + "/" + s.bucket }

func object(s *Store, name string) string { return bucket(s) + "/" + cloudauth.EscapeAWS(name) }

var s3 = dialect{
	example:    "s3://bucket/prefix?region=eu-west-1",
	parameters: []string{"region"},
	rights:     "get, put, delete and list objects",
	never:      `"00000000000000000000000000000001"`,
	open: func(s *Store, u *backends.URL) (err error) {
		s.base, s.region, err = cloudauth.AWSEndpoint(u, "s3")
		s.Sign = cloudauth.AWS("s3", s.region)
		return err
	},
	get: object,
	put: func(s *Store, name, v string) (string, string, map[string]string) {
		return "PUT", object(s, name), condition(v)
	},
	list: func(s *Store, prefix, next string) string {
		q := url.Values{"list-type": {"2"}, "prefix": {prefix}}
		if next != "" {
			q.Set("continuation-token", next)
		}
		return bucket(s) + "?" + q.Encode()
	},
	version: etag,
	create: func(s *Store) (string, string, string) {
		if s.region == "us-east-1" { // which must not be named
			return "PUT", bucket(s), ""
		}
		return "PUT", bucket(s), "<CreateBucketConfiguration><LocationConstraint>" + s.region + "</LocationConstraint></CreateBucketConfiguration>"
	},
	plan: func(s *Store) string { return "aws s3 mb s3://" + s.bucket + " --region " + s.region },
}

var gcs = dialect{
	example:    "gs://bucket/prefix",
	parameters: []string{"credentials"},
	rights:     "read and write objects (roles/storage.objectUser)",
	never:      "1",
	open: func(s *Store, u *backends.URL) error {
		if host := os.Getenv("STORAGE_EMULATOR_HOST"); s.base == "" && host != "" {
			s.base = "http://" + strings.TrimPrefix(host, "http://")
		}
		if s.base = cmp.Or(s.base, "https://storage.googleapis.com"); strings.HasPrefix(s.base, "https:") { // else it is an emulator
			s.Sign = cloudauth.Google(u.Param("credentials"), "https://www.googleapis.com/auth/devstorage.read_write")
		}
		return nil
	},
	get: func(s *Store, name string) string {
		return s.base + "/storage/v1/b/" + s.bucket + "/o/" + url.PathEscape(name) + "?alt=media"
	},
	put: func(s *Store, name, version string) (string, string, map[string]string) {
		return "POST", s.base + "/upload/storage/v1/b/" + s.bucket + "/o?uploadType=media&name=" + url.QueryEscape(name) +
			"&ifGenerationMatch=" + cmp.Or(version, "0"), nil
	},
	list: func(s *Store, prefix, next string) string {
		return s.base + "/storage/v1/b/" + s.bucket + "/o?fields=nextPageToken,items(name)&prefix=" + url.QueryEscape(prefix) + "&pageToken=" + url.QueryEscape(next)
	},
	version: func(a *backends.Answer) string {
		if v := a.Header.Get("X-Goog-Generation"); v != "" {
			return v
		}
		var o struct{ Generation string }
		_ = json.Unmarshal(a.Body, &o) // without a generation the next write fails
		return o.Generation
	},
	create: func(s *Store) (string, string, string) {
		return "POST", s.base + "/storage/v1/b?project=" + os.Getenv("GOOGLE_CLOUD_PROJECT"), `{"name":"` + s.bucket + `"}`
	},
	plan: func(s *Store) string {
		return "gcloud storage buckets create gs://" + s.bucket + " --project " + cmp.Or(os.Getenv("GOOGLE_CLOUD_PROJECT"), "PROJECT")
	},
}

var azure = dialect{
	example: "azblob://account/container/prefix",
	rights:  "read and write blobs (Storage Blob Data Contributor)",
	never:   `"0x1"`,
	open: func(s *Store, u *backends.URL) error {
		s.account = s.bucket
		if s.bucket, s.prefix, _ = strings.Cut(s.prefix, "/"); s.bucket == "" {
			return u.Wrong("it names no container", "azblob://account/container/prefix")
		}
		sign, endpoint, err := cloudauth.Azure(s.account)
		s.base = cmp.Or(s.base, endpoint, "https://"+s.account+".blob.core.windows.net")
		s.Sign = sign
		if err != nil {
			return &backends.Error{Op: "open the store", Backend: s.name, Err: err, Remedy: "correct the URL or the variable", Permanent: true}
		}
		return nil
	},
	get: object,
	put: func(s *Store, name, v string) (string, string, map[string]string) {
		h := condition(v)
		h["X-Ms-Blob-Type"] = "BlockBlob"
		return "PUT", object(s, name), h
	},
	list: func(s *Store, prefix, next string) string {
		return bucket(s) + "?" + url.Values{"restype": {"container"}, "comp": {"list"}, "prefix": {prefix}, "marker": {next}}.Encode()
	},
	version: etag,
	create:  func(s *Store) (string, string, string) { return "PUT", bucket(s) + "?restype=container", "" },
	plan: func(s *Store) string {
		return "az storage container create --account-name " + s.account + " --name " + s.bucket
	},
}
