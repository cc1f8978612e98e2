package bucket

import (
	"cmp"
	"encoding/json"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
)

var gcs = dialect{
	example:     "gs://bucket/prefix",
	parameters:  []string{"credentials", "location"},
	permissions: "read and write objects (roles/storage.objectUser, and on a VM the scope storage-rw or cloud-platform)",
	never:       "1",
	open:        openGCS,
	get:         getGCS,
	put:         putGCS,
	remove:      removeGCS,
	list:        listGCS,
	version:     generation,
	create:      createGCS,
	plan:        planGCS,
}

func openGCS(s *Store, u *backends.URL, logins Logins) error {
	emulator := emulatorGCS()
	needsLogin := strings.HasPrefix(s.base, "https:") || s.base == "" && emulator == ""

	s.base = cmp.Or(s.base, emulator, "https://storage.googleapis.com")
	s.bucketURL = s.base + "/storage/v1/b/" + s.bucket
	s.location = cmp.Or(u.Param("location"), "US") // Google's default

	if needsLogin {
		s.Login = logins.Google(u.Param("credentials"), "https://www.googleapis.com/auth/devstorage.read_write", "")
	}

	return nil
}

// emulatorGCS returns the endpoint in STORAGE_EMULATOR_HOST, or "". As with Google's client
// libraries, the scheme is optional.
func emulatorGCS() string {
	host := strings.TrimSuffix(os.Getenv("STORAGE_EMULATOR_HOST"), "/")
	if host == "" || strings.Contains(host, "://") {
		return host
	}

	return "http://" + host
}

func getGCS(s *Store, name string) request {
	return request{method: "GET", url: s.bucketURL + "/o/" + url.PathEscape(name) + "?alt=media"}
}

func putGCS(s *Store, name, version string, body []byte) request {
	q := url.Values{"uploadType": {"media"}, "name": {name}, "ifGenerationMatch": {cmp.Or(version, "0")}}
	return request{method: "POST", url: s.base + "/upload/storage/v1/b/" + s.bucket + "/o?" + q.Encode(), body: body}
}

func removeGCS(s *Store, name, version string) request {
	r := request{method: "DELETE", url: s.bucketURL + "/o/" + url.PathEscape(name)}
	if version != "" {
		r.url += "?ifGenerationMatch=" + url.QueryEscape(version)
	}

	return r
}

func listGCS(s *Store, p page) request {
	q := url.Values{"fields": {"nextPageToken,items(name)"}, "prefix": {p.prefix}, "maxResults": {strconv.Itoa(p.size)}}
	if p.token != "" {
		q.Set("pageToken", p.token)
	}
	if p.start != "" {
		q.Set("startOffset", p.start)
	}

	return request{method: "GET", url: s.bucketURL + "/o?" + q.Encode()}
}

func generation(a *httpclient.Answer) string {
	if v := a.Header.Get("X-Goog-Generation"); v != "" {
		return v
	}

	var object struct{ Generation string }
	_ = json.Unmarshal(a.Body, &object) // the callers reject an empty generation

	return object.Generation
}

func googleProject() string { return os.Getenv("GOOGLE_CLOUD_PROJECT") }

func createGCS(s *Store) request {
	body, _ := json.Marshal(map[string]string{"name": s.bucket, "location": s.location})

	return request{
		method: "POST",
		url:    s.base + "/storage/v1/b?project=" + url.QueryEscape(googleProject()),
		header: map[string]string{"Content-Type": "application/json"},
		body:   body,
	}
}

func planGCS(s *Store) string {
	project := cmp.Or(googleProject(), "PROJECT")
	return "gcloud storage buckets create " + shellLine("gs://"+s.bucket, "--project", project, "--location", s.location)
}
