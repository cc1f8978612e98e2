// Package firestore stores documents in Google Cloud Firestore. It uses the REST API, because
// linking Google's client library would slow down lockrun's startup.
//
// In the collection lockrun, the document k/nightly is stored as lockrun/k:nightly, with its
// contents in the field "data". A document's version is its update time.
package firestore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth"
	"github.com/lockrun/lockrun/backends/internal/cloudauth/googleauth"
	"github.com/lockrun/lockrun/backends/internal/deleteprobe"
	"github.com/lockrun/lockrun/backends/internal/scheme"
	"github.com/lockrun/lockrun/internal/storekit/diagnose"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// Store is a [backends.Store] that uses a Firestore collection.
type Store struct {
	httpclient.HTTP
	name, project, url string
	// root is "projects/P/databases/D/documents". parent is the document that contains the
	// collection, or root for a top-level collection.
	root, parent string
	collection   string
	remover      deleteprobe.Remover
}

const example = "firestore://project/collection"

// Open returns the store for a firestore:// URL. It does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	if err := scheme.Check(u, "firestore"); err != nil {
		return nil, err
	}

	if err := u.Only("database", "credentials", "quota_project", "endpoint", "emulator"); err != nil {
		return nil, err
	}
	path := strings.Split(strings.Trim(u.Path, "/"), "/")
	if len(u.Hosts) != 1 || u.User != "" || path[0] == "" || len(path)%2 == 0 {
		return nil, u.Wrong("the URL must name a project and a collection", example)
	}
	last, database := len(path)-1, cmp.Or(u.Param("database"), "(default)")
	s := &Store{name: u.String(), project: u.Hosts[0], collection: path[last]}
	if database != "(default)" {
		s.name += "?database=" + secret.Mask(database)
	}
	s.root = "projects/" + s.project + "/databases/" + database + "/documents"
	s.parent = strings.Join(append([]string{s.root}, path[:last]...), "/")
	s.Exact = true // responses contain a readTime or commitTime
	s.Connections = o.Connections
	s.remover = deleteprobe.Remover{Store: s, Send: s.removeIf, Prefix: "trial/", Never: never}

	return s, s.connect(u)
}

// connect configures the endpoint and credentials for Google, a custom endpoint or an emulator. An
// emulator needs no credentials.
func (s *Store) connect(u *backends.URL) error {
	endpoint, emulator, err := server(u)
	if err != nil {
		return err
	}

	s.TLS, err = u.TLS() // respects SSL_CERT_FILE
	if err != nil {
		return err
	}

	s.url = strings.TrimSuffix(endpoint, "/") + "/v1/"
	s.Help = func(status int, code string) string { return s.help(emulator, status, code) }

	if emulator {
		s.Sign = func(r *http.Request, _ []byte, _ time.Time) error {
			r.Header.Set("Authorization", "Bearer owner") // bypasses the emulator's security rules
			return nil
		}
		return nil
	}

	quotaProject := u.Param("quota_project")
	if strings.Trim(quotaProject, "abcdefghijklmnopqrstuvwxyz0123456789-.:") != "" {
		return u.Wrong("quota_project is not a valid project ID", "the project's ID, not its name")
	}
	s.Login = googleauth.Google(u.Param("credentials"), "https://www.googleapis.com/auth/datastore", quotaProject)

	return nil
}

// server returns the endpoint that the URL or the environment names.
func server(u *backends.URL) (endpoint string, emulator bool, err error) {
	endpoint = u.Param("endpoint")
	host := cmp.Or(u.Param("emulator"), os.Getenv("FIRESTORE_EMULATOR_HOST"))

	switch given := u.Query["emulator"] != nil; {
	case given && endpoint != "":
		return "", false, u.Wrong("emulator and endpoint are mutually exclusive", "only one of them")
	case given && u.Param("emulator") == "": // probably an unset variable; do not fall back to Google
		return "", false, u.Wrong("the emulator parameter is empty", "emulator=127.0.0.1:8080")
	case endpoint == "" && host != "":
		endpoint, emulator = "http://"+strings.TrimPrefix(host, "http://"), true
	case !strings.Contains(endpoint, "://"):
		endpoint = "https://" + cmp.Or(endpoint, "firestore.googleapis.com")
	default:
		emulator = strings.HasPrefix(endpoint, "http://") && u.Param("credentials") == ""
	}

	if cloudauth.Host(endpoint) == "" {
		return "", false, u.Wrong("the server address is invalid", "endpoint=https://HOST or emulator=127.0.0.1:8080")
	}

	return endpoint, emulator, nil
}

func (s *Store) help(emulator bool, status int, code string) string {
	switch {
	case emulator:
		return "check that the Firestore emulator is running at " + strings.TrimSuffix(s.url, "/v1/") + ", or unset FIRESTORE_EMULATOR_HOST to use the real Firestore service"
	case code == "SERVICE_DISABLED":
		return "run gcloud services enable firestore.googleapis.com --project " + s.project
	case code == "ACCESS_TOKEN_SCOPE_INSUFFICIENT":
		return "give the VM or node pool the datastore or cloud-platform access scope"
	case code == "USER_PROJECT_DENIED":
		return "grant the account roles/serviceusage.serviceUsageConsumer in the quota project"
	case code == "FAILED_PRECONDITION":
		return "use a database in native mode, not in Datastore mode"
	case status == 401:
		return "check that the Google account still exists and that its credentials have not been revoked"
	case status == 403:
		return "grant the account roles/datastore.user in project " + s.project
	case status == 404:
		return "check the project and database in the URL, or create the database: gcloud firestore databases create --project " + s.project
	case status == 429:
		return "check the quotas and billing status of project " + s.project
	}
	return ""
}

// Name implements backends.Store.
func (s *Store) Name() string { return s.name }

// Billed implements backends.Metered.
func (s *Store) Billed() bool { return cloudauth.IsVendor(s.url) }

// Scope implements backends.Scoped.
func (s *Store) Scope(context.Context) (string, error) {
	return "collection " + s.parent + "/" + s.collection + " at " + cloudauth.Host(s.url), nil
}

type object = map[string]any

// document is a Firestore document. Each write sets a new Nonce, because Firestore does not advance
// Updated if a write changes nothing.
type document struct {
	Name   string `json:"name"`
	Fields struct {
		Data struct {
			Value []byte `json:"bytesValue"`
		} `json:"data"`
		Nonce struct {
			Value string `json:"stringValue"`
		} `json:"nonce"`
	} `json:"fields"`
	Updated string `json:"updateTime,omitempty"`
}

// id returns a document's resource name. Slashes in name become colons, so that it forms a single
// path element.
func (s *Store) id(name string) string {
	return s.parent + "/" + s.collection + "/" + strings.ReplaceAll(name, "/", ":")
}

func (d *document) name() string {
	return strings.ReplaceAll(d.Name[strings.LastIndexByte(d.Name, '/')+1:], ":", "/")
}

// queryResults is the response to batchGet or runQuery. An error element may cut it short.
type queryResults []struct {
	Found    *document
	Document *document
	Time     time.Time `json:"readTime"`
	Error    *struct{ Message string }
}

var errNoTimestamp = errors.New("the response has no server timestamp")

// commit is the response to a commit. The result of a delete has no update time.
type commit struct {
	Time    time.Time `json:"commitTime"`
	Results []struct {
		Updated string `json:"updateTime"`
	} `json:"writeResults"`
}

// HasExpectedFields is called by Ask.
func (c *commit) HasExpectedFields() bool { return !c.Time.IsZero() }

func (s *Store) ask(ctx context.Context, what string, body, into any, expected ...int) (*httpclient.Answer, error) {
	path := strings.NewReplacer("%", "%25", "?", "%3F", "#", "%23").Replace(what) // net/http escapes the rest
	a, err := s.Ask(ctx, "POST", s.url+path, nil, body, into, expected...)
	if r, ok := into.(*queryResults); ok && err == nil {
		for _, one := range *r {
			if one.Error != nil {
				return a, errors.New("the response was truncated: " + one.Error.Message)
			}
		}
		if len(*r) == 0 || (*r)[0].Time.IsZero() { // even an empty result has a timestamp
			return a, errNoTimestamp
		}
	}
	return a, err
}

// Load implements backends.Store.
func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	ids := make([]string, len(names))
	for i, name := range names {
		ids[i] = s.id(name)
	}
	var r queryResults
	if _, err := s.ask(ctx, s.root+":batchGet", object{"documents": ids}, &r); err != nil {
		return nil, time.Time{}, err
	}
	var items []backends.Item
	for _, one := range r {
		if d := one.Found; d != nil { // package lease detects a foreign document by its missing data
			items = append(items, backends.Item{Name: d.name(), Version: d.Updated, Data: append([]byte{}, d.Fields.Data.Value...)})
		}
	}
	return documents.InOrder(names, items), r[0].Time, nil
}

// Swap implements backends.Store.
func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	was := object{"updateTime": version}
	if version == "" {
		was = object{"exists": false}
	}
	d := document{Name: s.id(name)}
	d.Fields.Data.Value, d.Fields.Nonce.Value = append([]byte{}, data...), rand.Text()
	var r commit
	a, err := s.ask(ctx, s.root+":commit", object{"writes": []object{{"currentDocument": was, "update": d}}}, &r, 400, 404, 409)
	switch {
	case err != nil:
		return backends.Item{}, r.Time, err
	case a.Status == 400 && !strings.Contains(string(a.Body), "FAILED_PRECONDITION"):
		return backends.Item{}, r.Time, s.Fail(a)
	case a.Status < 300 && (len(r.Results) != 1 || r.Results[0].Updated == ""):
		return backends.Item{}, r.Time, errors.New("the response to a write has no update time")
	case a.Status < 300:
		return backends.Item{Name: name, Version: r.Results[0].Updated, Data: data}, r.Time, nil
	}
	return documents.Conflict(ctx, s, name) // fails too if the error concerned the database itself
}

// maxWrites is the maximum number of deletes in one commit.
const maxWrites = 500

// Delete implements backends.Store.
func (s *Store) Delete(ctx context.Context, names ...string) error {
	for batch := range slices.Chunk(names, maxWrites) {
		var writes []object
		for _, name := range batch {
			writes = append(writes, object{"delete": s.id(name)})
		}

		if _, err := s.ask(ctx, s.root+":commit", object{"writes": writes}, new(commit)); err != nil {
			return err
		}
	}

	return nil
}

// Remove implements backends.Remover.
func (s *Store) Remove(ctx context.Context, name, version string) error {
	return s.remover.Remove(ctx, name, version)
}

func (s *Store) removeIf(ctx context.Context, name, version string) error {
	write := object{"delete": s.id(name), "currentDocument": object{"updateTime": version}}

	a, err := s.ask(ctx, s.root+":commit", object{"writes": []object{write}}, new(commit), 400, 404)
	switch {
	case err != nil || a.Status < 300:
		return err
	case a.Status == 400 && !strings.Contains(string(a.Body), "FAILED_PRECONDITION"):
		return s.Fail(a)
	}

	return deleteprobe.Refused(ctx, s, name)
}

// never is a version that no document has.
const never = "1970-01-02T00:00:00Z"

// Doctor implements backends.Doctor. It tests the operations that runs use on a temporary document.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	err := s.Remove(ctx, "k/~", never) // no key has this name
	if errors.Is(err, errors.ErrUnsupported) {
		err = backends.Permanent("the server ignores write conditions, so it could grant the same lease to several hosts",
			"use Google Cloud Firestore or the official Firestore emulator")
	}

	writes := diagnose.Checked(s, "write", "leases can be acquired", err)
	if err != nil {
		return []backends.Check{writes}
	}

	_, err = s.scan(ctx, "k/", "", 1)

	return []backends.Check{
		writes,
		diagnose.Checked(s, "rights", "documents can be listed and deleted", err),
		diagnose.Checked(s, "quota", "not checked: only Google's console shows the project's daily usage", nil),
	}
}
