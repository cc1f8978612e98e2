// Package zookeeper keeps documents as nodes of ZooKeeper.
//
// The document k/nightly is the node /lockrun/k/nightly. Its first line is its version. write.go says how a write proves
// that this has not changed.
//
// Only a write reveals the leader's clock. So each question begins with a write of the node /lockrun/clock. It also brings the
// server that answers up to date, which may be behind the others.
//
// The package speaks ZooKeeper's protocol itself. So session, login and first question cost one round trip, while the Go client
// needs one for each, and waits without regard to contexts. Nothing lives in a session, so it does not matter when one ends.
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
)

// Store is a backends.Store.
type Store struct {
	*client
	name, root string // the root is the path of the URL
	url        *backends.URL
	login      bool
	readOnly   bool
	guess      backends.Guess
}

const example = "zookeeper://zk1:2181,zk2:2181,zk3:2181/lockrun"

// Open does not use the network.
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
	// A server takes any password, and only refuses the requests. The session stays, so a wrong one is not sent again.
	hello := func() []byte { return greeting(u.User, logins.Current(u).Password) }
	c := newClient(u.Addrs("2181"), tls, hello, o.WithDefaults().Timeout)
	return &Store{client: c, name: named.String(), root: root, url: u, login: u.User != "", readOnly: o.ReadOnly}, nil
}

func (s *Store) Name() string { return s.name }

// Blur implements backends.Blurred. The servers of an ensemble take turns as leader, each with its own clock.
func (s *Store) Blur() time.Duration {
	if s.ensemble.Load() {
		return max(500*time.Millisecond, s.guess.Blur())
	}
	return s.guess.Blur()
}

// read sends questions behind a write of the clock, so that the answers are not older than the call.
func (s *Store) read(ctx context.Context, questions ...request) ([]answer, time.Time, error) {
	clock := s.path("clock")
	answers, err := s.ask(ctx, append([]request{set(clock, "")}, questions...)...)
	mayNotWrite := err == nil && s.readOnly && answers[0].code == codeNoAuth
	if mayNotWrite {
		answers, err = s.ask(ctx, append([]request{about(opExists, clock, 0)}, questions...)...)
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

// aboutEach returns the same read request for each name.
func (s *Store) aboutEach(op int32, names []string) []request {
	questions := make([]request, len(names))
	for i, name := range names {
		questions[i] = about(op, s.path(name), 0)
	}

	return questions
}

// itemOf returns the document in the answer to opGet.
func itemOf(name string, a answer) backends.Item {
	item := backends.Item{Name: name}
	if a.code == 0 {
		data, _ := cutText(a.body)
		item.Version, item.Data = backends.Unstamp(data)
	}

	return item
}

func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	answers, now, err := s.read(ctx, s.aboutEach(opGet, names)...)
	if err != nil {
		return nil, now, err
	}

	items := make([]backends.Item, len(names))
	for i, a := range answers {
		items[i] = itemOf(names[i], a)
	}

	return items, now, nil
}

// List looks into a folder, and then into many of its folders at once. ZooKeeper cannot list a part of a folder.
func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	const atOnce = 1000

	for pending := []string{strings.TrimSuffix(prefix, "/")}; len(pending) > 0; {
		some := pending[:min(len(pending), atOnce)]
		pending = pending[len(some):]

		answers, _, err := s.read(ctx, append(s.aboutEach(opGet, some), s.aboutEach(opChildren, some)...)...)
		if err != nil {
			return nil, err
		}

		for i, name := range some {
			if strings.HasPrefix(name, prefix) && isVersion(itemOf(name, answers[i]).Version) { // its marker is missing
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

// splitByMarker sorts the nodes of a folder into those with a marker beside them, which are documents, and the others.
func splitByMarker(folder string, nodes []string) (marked, others []string) {
	hasMarker := map[string]bool{}
	for _, child := range nodes {
		if name, _, isMarker := strings.Cut(child, "."); isMarker {
			hasMarker[name] = true
		}
	}

	for _, child := range nodes {
		switch {
		case hasMarker[child]:
			marked = append(marked, folder+"/"+child)
		case !strings.Contains(child, "."):
			others = append(others, folder+"/"+child)
		}
	}

	return marked, others
}

// Watch implements backends.Watcher. Only opExists can watch a node that does not exist yet.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	changed := s.changes()

	answers, err := poll.Look(ctx, s.timeout, func(ctx context.Context) ([]answer, error) {
		return s.ask(ctx, about(opExists, s.path(name), 1), about(opGet, s.path(name), 0))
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
