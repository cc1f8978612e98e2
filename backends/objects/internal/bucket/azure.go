package bucket

import (
	"cmp"
	"net/url"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

const azureExample = "azblob://account/container/prefix"

var azure = dialect{
	example:     azureExample,
	permissions: "read and write blobs (Storage Blob Data Contributor)",
	never:       `"0x1"`,
	open:        openAzure,
	get:         getObject,
	put:         putAzure,
	remove:      removeObject,
	list:        listAzure,
	version:     etag,
	create:      createAzure,
	plan:        planAzure,
}

func openAzure(s *Store, u *backends.URL, logins Logins) error {
	s.account = s.bucket
	s.bucket, s.prefix, _ = strings.Cut(s.prefix, "/")
	if s.bucket == "" {
		return u.Wrong("the URL has no container", azureExample)
	}

	login, endpoint := logins.Azure(s.account)
	s.Login = login
	s.base = cmp.Or(s.base, endpoint, "https://"+s.account+".blob.core.windows.net")
	s.bucketURL = s.base + "/" + s.bucket

	return nil
}

func putAzure(s *Store, name, version string, body []byte) request {
	r := putObject(s, name, version, body)
	r.header["X-Ms-Blob-Type"] = "BlockBlob"

	return r
}

func listAzure(s *Store, p page) request {
	r := request{method: "GET"}
	q := url.Values{"restype": {"container"}, "comp": {"list"}, "prefix": {p.prefix}, "maxresults": {strconv.Itoa(p.size)}}
	if p.token != "" {
		q.Set("marker", p.token)
	}
	if p.start != "" {
		q.Set("startFrom", p.start)
		r.header = map[string]string{"X-Ms-Version": "2026-02-06"} // the first API version with startFrom
	}

	r.url = s.bucketURL + "?" + q.Encode()
	return r
}

func createAzure(s *Store) request {
	return request{method: "PUT", url: s.bucketURL + "?restype=container"}
}

func planAzure(s *Store) string {
	return "az storage container create " + shellLine("--account-name", s.account, "--name", s.bucket)
}
