// Package objects keeps documents as objects of S3, Google Cloud Storage or Azure Blob Storage, or of a server that speaks one of
// their protocols. It needs conditional writes. dialects.go has what differs.
//
// An object is a random line and then the document. The line gives each write an ETag of its own.
package objects

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/xml"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Store is a backends.Store.
type Store struct {
	*dialect
	backends.HTTP
	name, base, bucket, prefix string
	account, region            string      // of Azure; of S3
	proven                     atomic.Bool // the server honours conditions
}

// Open does not use the network.
func Open(u *backends.URL, _ backends.Options) (backends.Store, error) {
	d := dialects[u.Scheme]
	if err := u.Only(append(d.parameters, "endpoint", "ca", "cert", "key", "server_name")...); err != nil {
		return nil, err
	}
	tls, err := u.TLS()
	if err != nil {
		return nil, err
	}
	s := &Store{dialect: d, name: u.String(), prefix: strings.Trim(u.Path, "/"), base: strings.TrimSuffix(u.Param("endpoint"), "/")}
	s.TLS = tls
	switch {
	case len(u.Hosts) != 1 || u.User != "" || strings.Contains(u.Hosts[0], ":"):
		return nil, u.Wrong("it does not name one bucket", d.example)
	case s.base != "" && !strings.HasPrefix(s.base, "http"):
		return nil, u.Wrong("endpoint is not a URL", "endpoint=https://host:port")
	case len(s.prefix) > 150: // a name in it may have 850 bytes, and an object's 1024
		return nil, u.Wrong("the prefix is longer than 150 bytes", d.example)
	}
	s.bucket = u.Hosts[0]
	if err := d.open(s, u); err != nil {
		return nil, err
	}
	if s.prefix != "" {
		s.prefix += "/"
	}
	s.Help = s.help
	return s, nil
}

func (s *Store) Name() string { return s.name }

func (s *Store) help(status int, code string) string {
	switch {
	case strings.Contains(code, "Redirect") || strings.Contains(code, "AuthorizationHeaderMalformed"):
		return "set region in the URL to that of the bucket"
	case status == 401 || status == 403:
		return "check the credentials, and that they may " + s.rights
	case status == 404:
		return "check the URL, or run lockrun init to create it"
	}
	return ""
}

func (s *Store) read(ctx context.Context, name string) (backends.Item, time.Time, error) {
	a, err := s.Do(ctx, "GET", s.get(s, s.prefix+name), nil, nil, 404)
	if err != nil {
		return backends.Item{}, time.Time{}, err
	}
	if a.Status == 404 {
		code, text := a.Reason()
		if code == "NoSuchBucket" || code == "ContainerNotFound" || strings.Contains(text, "bucket does not exist") {
			return backends.Item{}, a.Now, s.Fail(a)
		}
		return backends.Item{Name: name}, a.Now, nil
	}
	_, data := backends.Unstamp(a.Body)
	return backends.Item{Name: name, Version: s.version(a), Data: data}, a.Now, nil
}

func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	items, now, err := backends.LoadEach(ctx, names, s.read)
	if err == nil && items[0].Version != "" { // whoever wrote it has proven the server's conditions
		s.proven.Store(true)
	}
	return items, now, err
}

func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	if !s.proven.Load() {
		if err := s.prove(ctx, false); err != nil {
			return backends.Item{}, time.Time{}, err
		}
	}
	a, err := s.write(ctx, name, version, data)
	if err != nil {
		return backends.Item{}, time.Time{}, err
	}
	if a.Status < 300 {
		return backends.Item{Name: name, Version: s.version(a), Data: data}, a.Now, nil
	}
	return backends.Conflict(ctx, s, name)
}

// write returns a status of 300 or more if the object has another version.
func (s *Store) write(ctx context.Context, name, version string, data []byte) (*backends.Answer, error) {
	method, url, header := s.put(s, s.prefix+name, version)
	_, stamped := backends.Stamp(data)
	a, err := s.Do(ctx, method, url, header, stamped, 404, 409, 412)
	if err == nil && a.Status == 404 && version == "" { // there is no bucket
		return nil, s.Fail(a)
	}
	return a, err
}

// mark is an object that says that somebody has proven the server's conditions.
const (
	mark   = "conditions"
	proven = "The server refuses a write whose condition does not hold.\n"
)

// prove makes sure that the server honours conditions, since one that ignores them would grant a lease to everybody. The first
// writer tests it and leaves a mark. With again, it is tested even if the mark is there.
func (s *Store) prove(ctx context.Context, again bool) error {
	is, _, err := s.read(ctx, mark)
	if err != nil || !again && string(is.Data) == proven {
		s.proven.Store(err == nil)
		return err
	}
	for i, version := range []string{"", "", s.never} {
		a, err := s.write(ctx, mark, version, []byte("lockrun is trying out whether this object is safe.\n"))
		if err != nil {
			return err
		}
		if i > 0 && a.Status < 300 {
			return backends.Permanent("it ignores the condition of a write, and would grant one lease to many",
				"use a server that supports If-Match and If-None-Match")
		}
	}
	if is, _, err = s.read(ctx, mark); err == nil {
		_, err = s.write(ctx, mark, is.Version, []byte(proven))
	}
	s.proven.Store(err == nil)
	return err
}

// Doctor implements backends.Doctor. It always repeats the test of conditional writes.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	return []backends.Check{backends.Checked(s, "conditional writes", "the server refuses a write whose condition does not hold", s.prove(ctx, true))}
}

// Init implements backends.Initer.
func (s *Store) Init(ctx context.Context) error {
	method, url, body := s.create(s)
	a, err := s.Do(ctx, method, url, map[string]string{"Content-Type": "application/json"}, []byte(body), 409) // only Google looks at it
	if err != nil || a.Status < 300 {
		return err
	}
	if code, _ := a.Reason(); code == "BucketAlreadyExists" { // it is somebody else's, unless we may read it
		_, err = s.List(ctx, "k/")
	}
	return err
}

// InitPlan implements backends.Initer.
func (s *Store) InitPlan() string { return s.plan(s) + "\n" }

func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	for next, more := "", true; more; more = next != "" {
		a, err := s.Do(ctx, "GET", s.list(s, s.prefix+prefix, next), nil, nil)
		if err != nil {
			return nil, err
		}
		var l struct {
			Items    []struct{ Name string } `json:"items" xml:"Blobs>Blob"` // Google, Azure
			Contents []struct{ Key string }  // Amazon
			Next     string                  `json:"nextPageToken" xml:"NextMarker"`
			Token    string                  `json:"-" xml:"NextContinuationToken"`
		}
		decode := xml.Unmarshal
		if bytes.HasPrefix(a.Body, []byte("{")) {
			decode = json.Unmarshal
		}
		if err := decode(a.Body, &l); err != nil {
			return nil, err
		}
		for _, o := range l.Items {
			names = append(names, strings.TrimPrefix(o.Name, s.prefix))
		}
		for _, o := range l.Contents {
			names = append(names, strings.TrimPrefix(o.Key, s.prefix))
		}
		next = l.Next + l.Token
	}
	return names, nil
}

func (s *Store) Delete(ctx context.Context, names ...string) error {
	return backends.Each(len(names), func(i int) error {
		url := strings.TrimSuffix(s.get(s, s.prefix+names[i]), "?alt=media")
		_, err := s.Do(ctx, "DELETE", url, nil, nil, 404)
		return err
	})
}
