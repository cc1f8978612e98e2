// Package firestore keeps documents as documents of Google's Firestore. It uses the REST interface, since Google's own client
// makes each start of lockrun slower.
//
// A document lockrun/k:nightly has the bytes in the field data. Its version is the time of its last update.
package firestore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cloudauth"
)

// Store is a backends.Store.
type Store struct {
	backends.HTTP
	name, project, url string
	root, parent       string // "projects/P/databases/D/documents", and the same or the document that has the collection
	collection         string
}

const example = "firestore://project/collection"

// Open does not use the network.
func Open(u *backends.URL, _ backends.Options) (backends.Store, error) {
	if err := u.Only("database", "credentials", "endpoint"); err != nil {
		return nil, err
	}
	path := strings.Split(strings.Trim(u.Path, "/"), "/")
	if len(u.Hosts) != 1 || u.User != "" || path[0] == "" || len(path)%2 == 0 {
		return nil, u.Wrong("it does not name a project and a collection", example)
	}
	last, database := len(path)-1, cmp.Or(u.Param("database"), "(default)")
	s := &Store{name: u.String(), project: u.Hosts[0], collection: path[last]}
	if database != "(default)" {
		s.name += "?database=" + database
	}
	s.root = "projects/" + s.project + "/databases/" + database + "/documents"
	s.parent = strings.Join(append([]string{s.root}, path[:last]...), "/")
	s.Exact = true // answers have a readTime or a commitTime
	return s, s.connect(u)
}

// connect chooses between Google, a custom endpoint, and an emulator, which needs no credentials.
func (s *Store) connect(u *backends.URL) error {
	endpoint := u.Param("endpoint")
	if host := os.Getenv("FIRESTORE_EMULATOR_HOST"); endpoint == "" && host != "" {
		endpoint = "http://" + host
	}
	s.url = cmp.Or(strings.TrimSuffix(endpoint, "/"), "https://firestore.googleapis.com") + "/v1/"
	emulator := strings.HasPrefix(s.url, "http://") && u.Param("credentials") == ""
	if !strings.HasPrefix(s.url, "http") {
		return u.Wrong("endpoint is not a URL", "endpoint=http://127.0.0.1:8080 for an emulator")
	}
	s.Sign = cloudauth.Google(u.Param("credentials"), "https://www.googleapis.com/auth/datastore")
	if emulator {
		s.Sign = func(r *http.Request, _ []byte, _ time.Time) error {
			r.Header.Set("Authorization", "Bearer owner") // its security rules do not apply to the owner
			return nil
		}
	}
	s.Help = func(status int, code string) string { return s.help(emulator, status, code) }
	return nil
}

func (s *Store) help(emulator bool, status int, code string) string {
	switch {
	case emulator:
		return "check that Firestore's emulator is at " + strings.TrimSuffix(s.url, "/v1/") + ", and unset FIRESTORE_EMULATOR_HOST to use Google's service"
	case code == "SERVICE_DISABLED":
		return "run gcloud services enable firestore.googleapis.com --project " + s.project
	case code == "FAILED_PRECONDITION":
		return "use a database in native mode, not in Datastore mode"
	case status == 401:
		return "check that the account and its key still exist"
	case status == 403:
		return "give the account roles/datastore.user in project " + s.project
	case status == 404:
		return "check project and database in the URL, or create it: gcloud firestore databases create --project " + s.project
	case status == 429:
		return "check the quotas and the billing of project " + s.project
	}
	return ""
}

func (s *Store) Name() string { return s.name }

type object = map[string]any

// document is a Firestore document. A write that changes nothing would keep Updated, so each write has a new Nonce.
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

// id makes one path element of a name.
func (s *Store) id(name string) string {
	return s.parent + "/" + s.collection + "/" + strings.ReplaceAll(name, "/", ":")
}

func (d *document) name() string {
	return strings.ReplaceAll(d.Name[strings.LastIndexByte(d.Name, '/')+1:], ":", "/")
}

// found is the answer of batchGet and runQuery. It may break off with an error.
type found []struct {
	Found    *document
	Document *document
	Time     time.Time `json:"readTime"`
	Error    *struct{ Message string }
}

func (s *Store) ask(ctx context.Context, what string, body, into any, expected ...int) (*backends.Answer, error) {
	a, err := s.Ask(ctx, "POST", s.url+what, nil, body, into, expected...)
	if r, ok := into.(*found); ok && err == nil {
		for _, one := range *r {
			if one.Error != nil {
				return a, errors.New("its answer was cut off: " + one.Error.Message)
			}
		}
	}
	return a, err
}

func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	ids := make([]string, len(names))
	for i, name := range names {
		ids[i] = s.id(name)
	}
	var r found
	if _, err := s.ask(ctx, s.root+":batchGet", object{"documents": ids}, &r); err != nil {
		return nil, time.Time{}, err
	}
	if len(r) == 0 || r[0].Time.IsZero() {
		return nil, time.Time{}, errors.New("its answer has no time, and leases end by the server's clock")
	}
	var items []backends.Item
	for _, one := range r {
		if d := one.Found; d != nil { // without data it is not lockrun's, which package lease finds out
			items = append(items, backends.Item{Name: d.name(), Version: d.Updated, Data: append([]byte{}, d.Fields.Data.Value...)})
		}
	}
	return backends.InOrder(names, items), r[0].Time, nil
}

func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	was := object{"updateTime": version}
	if version == "" {
		was = object{"exists": false}
	}
	d := document{Name: s.id(name)}
	d.Fields.Data.Value, d.Fields.Nonce.Value = append([]byte{}, data...), rand.Text()
	var r struct {
		Time    time.Time `json:"commitTime"`
		Results []struct {
			Updated string `json:"updateTime"`
		} `json:"writeResults"`
	}
	a, err := s.ask(ctx, s.root+":commit", object{"writes": []object{{"currentDocument": was, "update": d}}}, &r, 400, 404, 409)
	switch {
	case err != nil:
		return backends.Item{}, r.Time, err
	case a.Status == 400 && !strings.Contains(string(a.Body), "FAILED_PRECONDITION"):
		return backends.Item{}, r.Time, s.Fail(a)
	case a.Status < 300 && len(r.Results) == 1:
		return backends.Item{Name: name, Version: r.Results[0].Updated, Data: data}, r.Time, nil
	}
	return backends.Conflict(ctx, s, name) // fails if the refusal was about the database
}

func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	id := object{"fieldPath": "__name__"}
	bound := func(op, name string) object {
		return object{"fieldFilter": object{"field": id, "op": op, "value": object{"referenceValue": s.id(name)}}}
	}
	var r found
	_, err = s.ask(ctx, s.parent+":runQuery", object{"structuredQuery": object{
		"select": object{"fields": []object{id}},
		"from":   []object{{"collectionId": s.collection}},
		"where": object{"compositeFilter": object{"op": "AND", "filters": []object{
			bound("GREATER_THAN_OR_EQUAL", prefix), bound("LESS_THAN", prefix+"~~")}}}}}, &r)
	for _, one := range r {
		if one.Document != nil {
			names = append(names, one.Document.name())
		}
	}
	return names, err
}

func (s *Store) Delete(ctx context.Context, names ...string) error {
	var writes []object
	for _, name := range names {
		writes = append(writes, object{"delete": s.id(name)})
	}
	_, err := s.ask(ctx, s.root+":commit", object{"writes": writes}, new(any))
	return err
}

// Doctor asks for a write whose condition cannot hold. Rights are looked at before conditions.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	return backends.CheckWrites(ctx, s, "1970-01-02T00:00:00Z")
}
