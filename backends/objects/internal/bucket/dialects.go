package bucket

import (
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
)

// dialect holds everything that differs between the vendors' protocols. Its functions take object
// names, which include the store's prefix. For put, the version "" means that the object must not
// exist.
type dialect struct {
	example     string
	parameters  []string // additional URL parameters
	permissions string
	never       string // a version that no object has
	open        func(s *Store, u *backends.URL, logins Logins) error
	get         func(s *Store, name string) request
	put         func(s *Store, name, version string, body []byte) request
	remove      func(s *Store, name, version string) request // unconditional if version is ""
	list        func(s *Store, p page) request
	version     func(a *httpclient.Answer) string
	create      func(s *Store) request // creates the bucket
	plan        func(s *Store) string  // the CLI command that creates the bucket
}

var dialects = map[string]*dialect{"s3": &s3, "gs": &gcs, "azblob": &azure}

type request struct {
	method, url string
	header      map[string]string
	body        []byte
}

// S3 and Azure share the following functions, because both use standard HTTP conditional requests.

func etag(a *httpclient.Answer) string { return a.Header.Get("ETag") }

func objectURL(s *Store, name string) string { return s.bucketURL + "/" + cloudauth.EscapeAWS(name) }

func getObject(s *Store, name string) request { return request{method: "GET", url: objectURL(s, name)} }

func putObject(s *Store, name, version string, body []byte) request {
	header := map[string]string{"If-Match": version}
	if version == "" {
		header = map[string]string{"If-None-Match": "*"}
	}

	return request{method: "PUT", url: objectURL(s, name), header: header, body: body}
}

func removeObject(s *Store, name, version string) request {
	r := request{method: "DELETE", url: objectURL(s, name)}
	if version != "" {
		r.header = map[string]string{"If-Match": version}
	}

	return r
}

// shellLine joins the words of a command, and quotes those that need it.
func shellLine(words ...string) string {
	for i, word := range words {
		if strings.Trim(strings.ToLower(word), "abcdefghijklmnopqrstuvwxyz0123456789-_.:/") != "" {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}

	return strings.Join(words, " ")
}
