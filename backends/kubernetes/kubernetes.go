// Package kubernetes stores documents in the Lease objects of a namespace, so that "kubectl get
// leases" shows who holds each lock. It uses plain HTTPS, because linking the Kubernetes client
// library would slow down lockrun's startup for every store.
//
// The document of the key nightly is an annotation of the Lease lockrun.k.nightly. Documents are
// compressed, because an object's annotations are limited to 256 KB in total.
package kubernetes

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth/kubeauth"
	"github.com/lockrun/lockrun/backends/internal/poll"
	"github.com/lockrun/lockrun/backends/internal/scheme"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
)

// Store is a [backends.Store] that uses the Leases of a Kubernetes namespace.
type Store struct {
	httpclient.HTTP
	name, namespace string
	address         *backends.URL
	timeout         time.Duration
	watches         poll.Watches

	// clusterMu guards cluster, url and the HTTP fields derived from them, until findCluster has
	// succeeded.
	clusterMu sync.Mutex
	cluster   kubeauth.Cluster
	url       string // URL of the namespace's Leases

	// mustCheckNamespace is true for a read-only store until checkNamespace succeeds. A writable
	// store detects a missing namespace at its first write.
	mustCheckNamespace atomic.Bool
}

// Open returns the store for a kubernetes:// URL. It does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	if err := scheme.Check(u, "kubernetes"); err != nil {
		return nil, err
	}

	if err := u.Only("context"); err != nil {
		return nil, err
	}
	if len(u.Hosts) != 1 || u.Path != "" || u.User != "" || strings.Contains(u.Hosts[0], ":") {
		return nil, u.Wrong("the URL must name exactly one namespace", "kubernetes://namespace")
	}
	if u.Query["context"] != nil && u.Param("context") == "" {
		return nil, u.Wrong("the context parameter is empty", "context=NAME, with a name from kubectl config get-contexts")
	}

	s := &Store{name: u.String(), namespace: u.Hosts[0], address: u, timeout: o.WithDefaults().Timeout}
	s.Help = s.help
	s.Connections = poll.ForRequests(o.Connections)
	s.mustCheckNamespace.Store(o.ReadOnly)

	_ = s.findCluster() // the next request retries and reports the error

	return s, nil
}

// findCluster loads the kubeconfig and caches it. A failure is not cached, because another program
// may be rewriting the file.
func (s *Store) findCluster() error {
	s.clusterMu.Lock()
	defer s.clusterMu.Unlock()

	if s.url != "" {
		return nil
	}

	c, err := kubeauth.Kubernetes(s.address)
	if err != nil {
		return err
	}

	s.cluster, s.TLS, s.Proxy, s.Login = c, c.TLS, c.Proxy, c.Login
	s.url = c.Server + "/apis/coordination.k8s.io/v1/namespaces/" + s.namespace + "/leases"

	return nil
}

// Close closes idle connections and cancels any authentication in progress.
func (s *Store) Close() error {
	s.clusterMu.Lock()
	defer s.clusterMu.Unlock()

	return s.HTTP.Close()
}

// Name implements backends.Store.
func (s *Store) Name() string { return s.name }

// Warning returns a one-line warning with a remedy if the user may have meant another cluster, and
// otherwise "".
func (s *Store) Warning() string {
	s.clusterMu.Lock()
	defer s.clusterMu.Unlock()

	return s.cluster.Warning
}

// Scope implements backends.Scoped.
func (s *Store) Scope(context.Context) (string, error) {
	if err := s.findCluster(); err != nil {
		return "", err
	}

	scope := "namespace " + s.namespace + " of the cluster at " + backends.Redact(s.cluster.Server)
	if s.cluster.Authority != "" {
		scope += " with the CA " + s.cluster.Authority
	}

	return scope + ", from " + s.cluster.From, nil
}

// verbs are the RBAC verbs that the account needs on Leases.
var verbs = []string{"get", "list", "watch", "create", "update", "delete"}

// help returns the remedy for an HTTP status. If KUBECONFIG was ignored, it mentions that first,
// because the error may come from the wrong cluster.
func (s *Store) help(status int, _ string) string {
	if s.cluster.Warning == "" || status != 401 && status != 403 && status != 404 {
		return s.remedy(status)
	}

	return "lockrun ignored KUBECONFIG and used the pod's service account; add ?context=NAME to the URL to use KUBECONFIG, or " + s.remedy(status)
}

func (s *Store) remedy(status int) string {
	switch status {
	case 401:
		return "get a new token or certificate: the one from " + s.cluster.From + " has expired, or is for another cluster"
	case 403:
		return "create this Role and bind it to the account: kubectl create role lockrun -n " + s.namespace + " --verb=" + strings.Join(verbs, ",") + " --resource=leases"
	case 404:
		return "correct the namespace in the URL, or create it: kubectl create namespace " + s.namespace
	case 429:
		return "the API server is too busy; use a longer --ttl so that lockrun sends fewer requests"
	}
	return "check that the API server is healthy"
}

type object = map[string]any

// resource is a Lease object that holds a document.
type resource struct {
	Metadata struct {
		Name        string            `json:"name"`
		UID         string            `json:"uid,omitempty"`
		Version     string            `json:"resourceVersion,omitempty"`
		Labels      map[string]string `json:"labels"`
		Annotations struct {
			Name     string `json:"lockrun/name"`
			Document []byte `json:"lockrun/document"`
		} `json:"annotations"`
	} `json:"metadata"`
	Spec struct {
		Holder  string `json:"holderIdentity,omitempty"`
		Renewed string `json:"renewTime"`
	} `json:"spec"`
}

// maxDocumentSize exceeds the size of any valid document; see backends.Store.
const maxDocumentSize = 1 << 20

type list struct {
	Metadata struct {
		ResourceVersion, Continue string
		RemainingItemCount        int
	}
	Items []resource
}

// receipt is the response to a delete or a dry run: a Status, or the Lease itself.
type receipt struct{ Kind, Status any }

// Ask calls these methods to reject a successful response that has other content.
func (l *resource) HasExpectedFields() bool { return l.Metadata.Version != "" }
func (l *list) HasExpectedFields() bool     { return l.Items != nil || l.Metadata.ResourceVersion != "" }
func (r *receipt) HasExpectedFields() bool  { return r.Status == "Success" || r.Kind == "Lease" }

// These are compiled on first use, so that runs on other stores do not pay for them.
var (
	plain   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z0-9]+([-/][a-z0-9]+)*$`) })
	unusual = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(~..|[^a-z0-9])+`) })
)

// id converts a document name to a valid object name or label value. If the conversion is lossy, it
// appends a hash.
func id(name string) string {
	if len(name) < 64 && plain().MatchString(name) {
		return strings.ReplaceAll(name, "/", ".")
	}
	readable := fmt.Sprintf("%.40s", unusual().ReplaceAllString(strings.ToLower(name), "-"))
	return fmt.Sprintf("%s.%.10x", strings.TrimRight(readable, "-"), sha256.Sum256([]byte(name)))
}

// labels returns one label for each directory level of name: lockrun/folder, lockrun/subfolder, and
// so on.
func labels(name string) map[string]string {
	all, label := map[string]string{}, "folder"
	for i, c := range name {
		if c == '/' {
			all["lockrun/"+label] = id(name[:i])
			label = "sub" + label
		}
	}
	return all
}

// holders returns the comma-separated holders in a key's document, or "" for any other document.
func holders(data []byte) string {
	var d struct{ Slots []struct{ Holder string } }
	_ = json.NewDecoder(bytes.NewReader(data)).Decode(&d)
	names := make([]string, len(d.Slots))
	for i, l := range d.Slots {
		names[i] = l.Holder
	}
	return strings.Join(names, ", ")
}

// pack returns the Lease object that stores a document.
func pack(name, version string, data []byte) *resource {
	l := &resource{}
	m := &l.Metadata
	m.UID, m.Version, _ = strings.Cut(version, "/")
	m.Name, m.Labels, m.Annotations.Name = "lockrun."+id(name), labels(name), name
	l.Spec.Holder = holders(data)
	var packed bytes.Buffer // writes to a Buffer cannot fail
	to := gzip.NewWriter(&packed)
	_, _ = to.Write(data)
	_ = to.Close()
	m.Annotations.Document = packed.Bytes()
	return l
}

// item returns the document stored in l. The version includes the object's UID, because resource
// versions may repeat after the cluster has lost its data.
func (l *resource) item(name string) backends.Item {
	is := backends.Item{Name: name, Version: l.Metadata.UID + "/" + l.Metadata.Version, Data: []byte{}}
	if from, err := gzip.NewReader(bytes.NewReader(l.Metadata.Annotations.Document)); err == nil { // fails for a foreign Lease
		is.Data, _ = io.ReadAll(io.LimitReader(from, maxDocumentSize)) // guard against a decompression bomb
	}
	return is
}

func (s *Store) ask(ctx context.Context, method, path string, body, into any, expected ...int) (*httpclient.Answer, error) {
	if err := s.findCluster(); err != nil {
		return nil, err
	}

	a, err := s.Ask(ctx, method, s.url+path, nil, body, into, expected...)

	known, ok := errors.AsType[*backends.Error](err)
	switch {
	case ok && errors.As(err, new(*tls.CertificateVerificationError)):
		known.Remedy = "correct the server or certificate-authority field in " + s.cluster.From
	case ok && strings.Contains(known.Err.Error(), "exceeded quota"): // same status as a permission error
		known.Remedy = makeRoom
	case ok && strings.Contains(known.Err.Error(), "system:anonymous"):
		known.Remedy = s.help(401, "")
	}

	return a, err
}

// checkNamespace returns an error if the namespace does not exist, so that a mistyped namespace
// does not appear to be an empty store. It accepts status 403, because not every account may read
// namespaces.
func (s *Store) checkNamespace(ctx context.Context) error {
	if !s.mustCheckNamespace.Load() {
		return nil
	}

	_, err := s.Do(ctx, "GET", s.cluster.Server+"/api/v1/namespaces/"+s.namespace, nil, nil, 403)
	s.mustCheckNamespace.Store(err != nil)

	return err
}

func (s *Store) read(ctx context.Context, name string) (is backends.Item, now time.Time, err error) {
	var l resource
	a, err := s.ask(ctx, "GET", "/lockrun."+id(name), nil, &l, 404)
	switch {
	case err != nil:
		return is, now, err
	case a.Status == 404:
		return backends.Item{Name: name}, a.Now, s.checkNamespace(ctx)
	}
	return l.item(name), a.Now, nil
}

// Load implements backends.Store.
func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	return documents.LoadEach(ctx, names, s.read)
}

// Swap implements backends.Store. An update includes the object's UID, because Kubernetes would
// otherwise recreate a Lease that has been deleted.
func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (is backends.Item, now time.Time, err error) {
	l, method, path := pack(name, version, data), "PUT", "/lockrun."+id(name)
	l.Spec.Renewed = s.Now().Format("2006-01-02T15:04:05.000000Z") // an unchanged object would keep its version
	if version == "" {
		method, path = "POST", ""
	}
	var stored resource
	a, err := s.ask(ctx, method, path, l, &stored, 409)
	switch {
	case err != nil:
		return is, now, err
	case a.Status < 300:
		return stored.item(name), a.Now, nil
	}
	return documents.Conflict(ctx, s, name)
}

// pageSize is the number of Leases per list response, each of which includes its document.
const pageSize = "250"

// List implements backends.Store. Store does not implement backends.Pager, because object names can
// contain hashes and so sort differently from document names.
func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	var in []string
	for label, value := range labels(prefix) {
		in = append(in, label+"="+value)
	}
	query := url.Values{"labelSelector": {strings.Join(in, ",")}, "limit": {pageSize}}

	for {
		var page list
		bounded, cancel := context.WithTimeout(ctx, s.timeout)
		_, err := s.ask(bounded, "GET", "?"+query.Encode(), nil, &page)
		cancel()
		if err != nil {
			return nil, err
		}

		for _, one := range page.Items {
			names = append(names, one.Metadata.Annotations.Name)
		}

		if page.Metadata.Continue == "" {
			break
		}
		query.Set("continue", page.Metadata.Continue)
	}

	if len(names) == 0 {
		return nil, s.checkNamespace(ctx)
	}

	return names, nil
}

// Remove implements backends.Remover. It does not first probe whether the server enforces
// preconditions, because they are built into the API server, and because a probe Lease would not
// fit in a full quota, which is when removal is needed.
func (s *Store) Remove(ctx context.Context, name, version string) error {
	uid, resourceVersion, _ := strings.Cut(version, "/")
	options := object{"preconditions": object{"uid": uid, "resourceVersion": resourceVersion}}

	a, err := s.ask(ctx, "DELETE", "/lockrun."+id(name), options, new(receipt), 404, 409)
	if err == nil && a.Status == 409 {
		return backends.ErrConflict
	}

	return err
}

// Delete implements backends.Store.
func (s *Store) Delete(ctx context.Context, names ...string) error {
	return parallel.Each(len(names), func(i int) error {
		_, err := s.ask(ctx, "DELETE", "/lockrun."+id(names[i]), nil, new(receipt), 404)
		return err
	})
}

// Watch implements backends.Watcher.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	return s.watches.Do(ctx, func() error { return s.watch(ctx, name, version) })
}

// watch reads the Lease, and then watches from that resource version on a dedicated connection.
func (s *Store) watch(ctx context.Context, name, version string) error {
	only := "?fieldSelector=metadata.name%3Dlockrun." + id(name)
	l, err := poll.SendDetached(ctx, s.timeout, func(ctx context.Context) (l list, err error) {
		_, err = s.ask(ctx, "GET", only, nil, &l)
		return l, err
	})
	if err != nil {
		return err
	}
	is := backends.Item{}
	for _, one := range l.Items {
		is = one.item(name)
	}
	if is.Version != version {
		return nil
	}
	events, err := s.Stream(ctx, "GET", s.url+only+"&watch=1&resourceVersion="+l.Metadata.ResourceVersion, nil, nil)
	if err != nil {
		return err
	}
	defer events.Close()
	if _, err = events.Read(make([]byte, 1)); err == io.EOF { // the server closes each watch after a timeout
		return nil
	}
	return neterror.Unreachable(ctx, s.cluster.Server, err)
}
