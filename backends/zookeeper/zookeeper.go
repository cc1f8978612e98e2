// Package zookeeper stores documents as ZooKeeper nodes.
//
// The document k/nightly is the node /lockrun/k/nightly, whose first line is the document's
// version. write.go explains how a write verifies that the version is unchanged.
//
// Only a write returns the leader's clock, so each read begins with a write to the node
// /lockrun/clock. That write also brings the connected server up to date, in case it lags behind
// the leader.
//
// The package implements ZooKeeper's protocol itself, so that opening a session, authenticating and
// the first read take a single round trip. The Go client library needs one for each step, and
// ignores contexts while it waits. The store creates no ephemeral nodes, so the end of a session
// does not affect leases.
package zookeeper

import (
	"cmp"
	"context"
	"path"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/logins"
	"github.com/lockrun/lockrun/backends/internal/poll"
	"github.com/lockrun/lockrun/backends/internal/scheme"
	"github.com/lockrun/lockrun/internal/storekit/documents"
)

// Store is a [backends.Store] that uses a ZooKeeper server or ensemble.
type Store struct {
	*client
	name, root string // root is the URL's path
	url        *backends.URL
	login      bool
	readOnly   bool
	guess      documents.Guess
}

const example = "zookeeper://zk1:2181,zk2:2181,zk3:2181/lockrun"

// Open returns the store for a zookeeper:// URL. It does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	if err := scheme.Check(u, "zookeeper"); err != nil {
		return nil, err
	}

	if err := u.Only("tls", "ca", "cert", "key", "server_name"); err != nil {
		return nil, err
	}
	tls, err := u.OptionalTLS()
	if err != nil {
		return nil, err
	}
	root := cmp.Or(strings.TrimRight(u.Path, "/"), "/lockrun")
	switch {
	case len(u.Hosts) == 0:
		return nil, u.Wrong("the URL has no host", example)
	case path.Clean(root) != root:
		return nil, u.Wrong("the path contains an empty, '.' or '..' element", example)
	case (u.User == "") != (u.CurrentPassword() == ""), strings.Contains(u.User, ":"):
		return nil, u.Wrong("authentication requires a password, and a user name without ':'", "zookeeper://user@zk1:2181/lockrun and set password_file")
	}
	named := *u
	named.Path = root
	// ZooKeeper accepts any password, and rejects only the requests that follow. The session stays
	// open, so a wrong password is not sent again.
	hello := func() []byte { return greeting(u.User, logins.Current(u).Password) }
	c := newClient(u.Addrs("2181"), tls, hello, o.WithDefaults().Timeout)
	return &Store{client: c, name: named.String(), root: root, url: u, login: u.User != "", readOnly: o.ReadOnly}, nil
}

// Name implements backends.Store.
func (s *Store) Name() string { return s.name }

// Blur implements backends.Blurred. It allows for clock skew between successive leaders of an
// ensemble.
func (s *Store) Blur() time.Duration {
	if s.ensemble.Load() {
		return max(500*time.Millisecond, s.guess.Blur())
	}
	return s.guess.Blur()
}

// read sends the requests after a write to the clock node, so that the responses reflect every
// write that completed before the call. A read-only store without write permission loses that
// guarantee, and estimates the time.
func (s *Store) read(ctx context.Context, questions ...request) ([]response, time.Time, error) {
	clock := s.path("clock")
	answers, err := s.roundTrip(ctx, append([]request{set(clock, "")}, questions...)...)
	mayNotWrite := err == nil && s.readOnly && answers[0].code == codeNoAuth
	if mayNotWrite {
		answers, err = s.roundTrip(ctx, append([]request{readRequest(opExists, clock, 0)}, questions...)...)
	}
	if err != nil {
		return nil, time.Time{}, err
	}
	for i, a := range answers {
		if a.code != 0 && (i == 0 || a.code != codeNoNode) {
			return nil, time.Time{}, s.refused(a.code)
		}
	}
	now := mtime(answers[0].body)
	if mayNotWrite {
		now = s.guess.After(now)
	}
	return answers[1:], now, nil
}

func (s *Store) path(name string) string { return s.root + "/" + name }

// readRequests returns a read request for each name.
func (s *Store) readRequests(op int32, names []string) []request {
	questions := make([]request, len(names))
	for i, name := range names {
		questions[i] = readRequest(op, s.path(name), 0)
	}

	return questions
}

// itemOf returns the document in a response to opGet.
func itemOf(name string, a response) backends.Item {
	item := backends.Item{Name: name}
	if a.code == 0 {
		data, _ := cutString(a.body)
		item.Version, item.Data = documents.Unstamp(data)
	}

	return item
}

// Load implements backends.Store.
func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	answers, now, err := s.read(ctx, s.readRequests(opGet, names)...)
	if err != nil {
		return nil, now, err
	}

	items := make([]backends.Item, len(names))
	for i, a := range answers {
		items[i] = itemOf(names[i], a)
	}

	return items, now, nil
}

// List implements backends.Store. It walks the tree breadth first, reading many nodes per batch.
// ZooKeeper cannot list only some of a node's children.
func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	const atOnce = 1000

	for pending := []string{strings.TrimSuffix(prefix, "/")}; len(pending) > 0; {
		some := pending[:min(len(pending), atOnce)]
		pending = pending[len(some):]

		answers, _, err := s.read(ctx, append(s.readRequests(opGet, some), s.readRequests(opChildren, some)...)...)
		if err != nil {
			return nil, err
		}

		for i, name := range some {
			if strings.HasPrefix(name, prefix) && isVersion(itemOf(name, answers[i]).Version) { // a document whose marker is missing
				names = append(names, name)
				continue
			}

			marked, others := splitByMarker(name, children(answers[len(some)+i].body))
			names = append(names, marked...)
			pending = append(pending, others...)
		}
	}

	return names, nil
}

// splitByMarker splits the children of dir into those that have a sibling marker, which are
// documents, and the others. It omits the markers themselves.
func splitByMarker(dir string, nodes []string) (marked, others []string) {
	hasMarker := map[string]bool{}
	for _, child := range nodes {
		if name, _, isMarker := strings.Cut(child, "."); isMarker {
			hasMarker[name] = true
		}
	}

	for _, child := range nodes {
		switch {
		case hasMarker[child]:
			marked = append(marked, dir+"/"+child)
		case !strings.Contains(child, "."):
			others = append(others, dir+"/"+child)
		}
	}

	return marked, others
}

// Watch implements backends.Watcher. It sets the watch with an exists request, the only kind that
// can watch a node that does not exist yet.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	changed := s.changes()

	answers, err := poll.SendDetached(ctx, s.timeout, func(ctx context.Context) ([]response, error) {
		return s.roundTrip(ctx, readRequest(opExists, s.path(name), 1), readRequest(opGet, s.path(name), 0))
	})
	if err == nil {
		err = s.firstRefusal(answers)
	}

	if err != nil || itemOf(name, answers[1]).Version != version {
		return err
	}

	select {
	case <-changed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
