// Package bucket implements the store of package objects, without any vendor's authentication code.
// The store depends on conditional writes, which proof.go verifies. dialects.go describes how the
// vendors' protocols differ.
//
// An object consists of a random line followed by the document. The random line gives each write a
// unique ETag.
package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth"
	"github.com/lockrun/lockrun/backends/internal/deleteprobe"
	"github.com/lockrun/lockrun/backends/internal/manual"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
)

// Store is a [backends.Store] that uses an object storage bucket.
type Store struct {
	*dialect
	httpclient.HTTP
	name, bucket, prefix string
	base, bucketURL      string
	vendor               bool // base is AWS, Google or Azure, not a compatible server
	remover              deleteprobe.Remover

	region, encryption, kmsKey string // S3 only
	location                   string // GCS only: the location of a new bucket
	account                    string // Azure only

	proven          atomic.Bool // the server enforces write conditions
	provenVersioned atomic.Bool // it also does so with versioning enabled
	bareETags       atomic.Bool // the server needs If-Match without quotes
}

// Logins holds each vendor's authentication function. Each function links its vendor's SDK, so a
// driver sets only those that it needs.
type Logins struct {
	AWS    func(u *backends.URL, service string) (cloudauth.AWSService, error)
	Google func(file, scope, quotaProject string) httpclient.Login
	Azure  func(account string) (l httpclient.Login, endpoint string)
}

// Open returns the store for u, whose scheme must have a function in logins. It does not use the
// network.
func Open(u *backends.URL, o backends.Options, logins Logins) (backends.Store, error) {
	has := map[string]bool{"s3": logins.AWS != nil, "gs": logins.Google != nil, "azblob": logins.Azure != nil}
	if !has[u.Scheme] {
		return nil, &backends.UsageError{What: u.Scheme + " URL", Why: "the driver does not support this URL scheme",
			Remedy: "use a driver that matches the scheme, such as objects.Open for s3://, gs:// and azblob://"}
	}

	d := dialects[u.Scheme]
	if err := u.Only(append(d.parameters, "endpoint", "ca", "cert", "key", "server_name")...); err != nil {
		return nil, err
	}
	tls, err := u.TLS()
	if err != nil {
		return nil, err
	}

	s := &Store{dialect: d, name: u.String(), prefix: strings.Trim(u.Path, "/")}
	s.base = strings.TrimSuffix(u.Param("endpoint"), "/")
	s.TLS, s.Help, s.Connections = tls, s.help, o.Connections
	s.Plain = true
	switch {
	case len(u.Hosts) != 1 || u.User != "" || strings.Contains(u.Hosts[0], ":"):
		return nil, u.Wrong("the URL must name exactly one bucket", d.example)
	case s.base != "" && cloudauth.Host(s.base) == "":
		return nil, u.Wrong("endpoint is not a valid URL", "endpoint=https://host:port")
	case len(s.prefix) > 150: // object names are limited to 1024 bytes, and document names to 850
		return nil, u.Wrong("the prefix is longer than 150 bytes", d.example)
	}

	s.bucket = u.Hosts[0]
	if err := d.open(s, u, logins); err != nil {
		return nil, err
	}
	if s.prefix != "" {
		s.prefix += "/"
	}

	s.vendor = cloudauth.IsVendor(s.base)
	s.remover = deleteprobe.Remover{Store: s, Send: s.removeIf, Prefix: trialPrefix, Never: d.never}

	return s, nil
}

// Name implements backends.Store.
func (s *Store) Name() string { return s.name }

// Billed implements backends.Metered.
func (s *Store) Billed() bool {
	return s.vendor || strings.HasSuffix(cloudauth.Host(s.base), ".r2.cloudflarestorage.com")
}

// Scope implements backends.Scoped.
func (s *Store) Scope(context.Context) (string, error) {
	scope := "bucket " + s.bucket
	if s.account != "" {
		scope = "container " + s.bucket + " of account " + s.account
	}
	if s.prefix != "" {
		scope = "prefix " + s.prefix + " in " + scope
	}

	return scope + " at " + cloudauth.Host(s.base), nil
}

const wrongRegion = "IllegalLocationConstraintException"

func (s *Store) help(status int, code string) string {
	switch {
	case strings.Contains(code, "Redirect") || strings.Contains(code, "AuthorizationHeaderMalformed") || code == wrongRegion:
		return "set region in the URL to the bucket's region"
	case code == "InvalidObjectState" || code == "BlobArchived" || code == "BlobBeingRehydrated":
		return "an object has been archived; restore the store's archived objects to an online storage class or tier"
	case code == "ExpiredToken":
		return "log in again; temporary credentials in the environment must stay valid for --wait plus the job's run time"
	case status == 401 || status == 403:
		return "check the credentials, and that they have permission to " + s.permissions
	case status == 404:
		return "check the URL, or " + manual.Init
	case status == 409 || status == 412:
		return "use a bucket that has no immutability policy or other rule against creating and replacing objects; if jobs have used this bucket, follow " + manual.Replace
	case status == 429:
		return "reduce the request rate: use fewer --slots, a longer --heartbeat, or --splay"
	case status == 501:
		return needConditions
	}

	return ""
}

// errorPage matches an error document or an HTML page, which S3 and proxies can send with status
// 200. It never matches lockrun's objects, because they begin with a random line.
var errorPage = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?is)^\W*?((<[?!][^>]*>\s*)*<(error|html|!doctype html)[\s>]|\{\s*"(error|message)")`)
})

func (s *Store) send(ctx context.Context, r request, expected ...int) (*httpclient.Answer, error) {
	a, err := s.Do(ctx, r.method, r.url, r.header, r.body, expected...)
	if err == nil && a.Status < 300 && errorPage().Match(a.Body) {
		return nil, unexpected(a, "an error or a web page")
	}
	return a, err
}

// unexpected returns a temporary error, because the request may or may not have taken effect.
func unexpected(a *httpclient.Answer, what string) error {
	_, text := a.Reason()
	return &backends.Error{Err: fmt.Errorf("the server returned status %d with %s: %.80q", a.Status, what, text), Remedy: "check the server and any proxies"}
}

// explainLongName adds a remedy to err if it has none and name may be too long. Some S3-compatible
// servers store objects as files, whose names are limited to 255 bytes.
func (s *Store) explainLongName(name string, err error) error {
	long := slices.ContainsFunc(strings.Split(name, "/"), func(part string) bool { return len(part) > 255 })

	if known, ok := errors.AsType[*backends.Error](err); ok && known.Remedy == "" && long && !s.vendor {
		known.Remedy = "use a shorter key: the limit is 255 bytes, and each byte other than a-z, A-Z, 0-9, - and _ is escaped and takes three bytes"
	}

	return err
}

func (s *Store) read(ctx context.Context, name string) (backends.Item, time.Time, error) {
	a, err := s.send(ctx, s.get(s, s.prefix+name), 404)
	if err != nil {
		return backends.Item{}, time.Time{}, s.explainLongName(name, err)
	}

	if a.Status == 404 {
		code, text := a.Reason()
		if code == "NoSuchBucket" || code == "ContainerNotFound" || strings.Contains(text, "bucket does not exist") {
			return backends.Item{}, a.Now, s.Fail(a)
		}
		return backends.Item{Name: name}, a.Now, nil
	}

	if s.version(a) == "" {
		return backends.Item{}, a.Now, unexpected(a, "no object version")
	}
	if bytes.HasPrefix(a.Body, []byte(versionedStamp)) {
		s.provenVersioned.Store(true)
	}

	_, data := documents.Unstamp(a.Body)
	return backends.Item{Name: name, Version: s.version(a), Data: data}, a.Now, nil
}

// Load implements backends.Store.
func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	return documents.LoadEach(ctx, names, s.read)
}

// Swap implements backends.Store. It makes sure that the server enforces write conditions before it
// creates a key's document. It checks again if the server rejects a true condition, or turns out to
// have versioning enabled.
func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	isKey := strings.HasPrefix(name, "k/")
	if isKey && version == "" {
		if err := s.proveOnce(ctx); err != nil {
			return backends.Item{}, time.Time{}, err
		}
	}

	w, err := s.write(ctx, name, version, data, s.bareETags.Load())
	if w.refusedTrueCondition {
		err = s.prove(ctx) // also detects whether the server needs unquoted ETags
		if err == nil {
			w, err = s.write(ctx, name, version, data, s.bareETags.Load())
		}
	}

	if err == nil && isKey && w.versioned && !s.provenVersioned.Load() {
		err = s.prove(ctx)
	}

	return w.found, w.now, err
}

// written is the result of a write, whether it succeeded or was rejected.
type written struct {
	found                backends.Item
	now                  time.Time
	versioned            bool // an S3-compatible server with versioning enabled
	refusedTrueCondition bool
	refusal              error // the server's error; nil if the document's version has changed
}

// write is Swap without the check of the server. If bare is true, it sends the version without
// quotes.
func (s *Store) write(ctx context.Context, name, version string, data []byte, bare bool) (written, error) {
	_, body := documents.Stamp(data)
	if s.provenVersioned.Load() {
		body = append([]byte(versionedStamp), body...)
	}

	a, err := s.upload(ctx, name, formatVersion(version, bare), body, 404, 409, 412)
	if err != nil {
		return written{}, s.explainLongName(name, err)
	}
	if a.Status >= 300 {
		return s.refused(ctx, name, version, a)
	}

	id := a.Header.Get("X-Amz-Version-Id")
	return written{
		found:     backends.Item{Name: name, Version: s.version(a), Data: data},
		now:       a.Now,
		versioned: !s.vendor && id != "" && id != "null",
	}, nil
}

// upload sends a conditional write. A successful response without a version proves nothing, but
// some servers always omit the version, so upload then returns the object if it contains body.
func (s *Store) upload(ctx context.Context, name, version string, body []byte, expected ...int) (*httpclient.Answer, error) {
	a, err := s.send(ctx, s.put(s, s.prefix+name, version, body), expected...)
	if err != nil || a.Status >= 300 || s.version(a) != "" {
		return a, err
	}

	stored, err := s.send(ctx, s.get(s, s.prefix+name))
	if err != nil || s.version(stored) == "" || !bytes.Equal(stored.Body, body) {
		return nil, unexpected(a, "no object version")
	}
	return stored, nil
}

func formatVersion(version string, bare bool) string {
	if bare {
		return strings.Trim(version, `"`)
	}

	return version
}

// refused reads the document after a rejected write, to distinguish a conflict from the many other
// errors that have the same status codes.
func (s *Store) refused(ctx context.Context, name, version string, a *httpclient.Answer) (w written, err error) {
	w.found, w.now, err = s.read(ctx, name)
	if err != nil {
		return w, err
	}

	if w.found.Version != version {
		return w, backends.ErrConflict
	}

	w.refusedTrueCondition = a.Status == 412
	w.refusal = s.Fail(a)

	// A create may have conflicted with an object that has since been deleted. Only prove can
	// distinguish that from a policy that forbids the write.
	code, _ := a.Reason()
	if version == "" && (a.Status == 412 || code == "BlobAlreadyExists") {
		return w, backends.ErrConflict
	}

	return w, w.refusal
}

// Delete implements backends.Store.
func (s *Store) Delete(ctx context.Context, names ...string) error {
	return parallel.Each(len(names), func(i int) error {
		_, err := s.send(ctx, s.remove(s, s.prefix+names[i], ""), 404)
		return err
	})
}

// Remove implements backends.Remover.
func (s *Store) Remove(ctx context.Context, name, version string) error {
	return s.remover.Remove(ctx, name, version)
}

func (s *Store) removeIf(ctx context.Context, name, version string) error {
	a, err := s.send(ctx, s.remove(s, s.prefix+name, version), 404, 412, 501)
	switch {
	case err != nil || a.Status < 300:
		return err
	case a.Status == 501:
		return errors.ErrUnsupported
	}

	return deleteprobe.Refused(ctx, s, name)
}

// Init implements backends.Initer. It first checks whether the bucket exists, because in us-east-1
// creating an existing bucket resets its ACLs.
func (s *Store) Init(ctx context.Context) error {
	maybeMissing := []int{404}
	if s.dialect == &azure { // permission to create containers does not include permission to list their blobs
		maybeMissing = append(maybeMissing, 403)
	}

	a, err := s.listOne(ctx, maybeMissing...)
	if err != nil || a.Status < 300 {
		return err
	}

	return s.createBucket(ctx)
}

func (s *Store) createBucket(ctx context.Context) error {
	a, err := s.send(ctx, s.create(s), 400, 403, 409)
	if err != nil {
		return err
	}

	code, _ := a.Reason()
	switch {
	case a.Status < 300 || code == "BucketAlreadyOwnedByYou" || code == "ContainerAlreadyExists":
		return nil
	case a.Status == 409:
		_, err = s.listOne(ctx) // the bucket exists, but may belong to someone else
		return err
	}

	err = s.Fail(a)
	if known, ok := errors.AsType[*backends.Error](err); ok && code != wrongRegion {
		known.Remedy = s.creationRemedy()
	}

	return err
}

// creationRemedy returns the remedy for a failure to create the bucket. The usual remedy would list
// only the permissions that a job needs.
func (s *Store) creationRemedy() string {
	if s.dialect == &gcs && googleProject() == "" {
		return "set GOOGLE_CLOUD_PROJECT to the project for the new bucket"
	}

	return "check the URL and the credentials, or ask an administrator to create the bucket with the command that lockrun init --print shows"
}

// InitPlan implements backends.Initer.
func (s *Store) InitPlan() string { return s.plan(s) + "\n" }
