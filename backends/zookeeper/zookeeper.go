// Package zookeeper keeps documents as nodes of ZooKeeper.
//
// The document k/nightly is the node /lockrun/k/nightly. Its first line is its version, a random word. Beside it is an empty
// node that is named by that word, /lockrun/k/nightly.WORD, and each write replaces that node in the same transaction. So it
// fails if somebody else was faster. ZooKeeper's own version numbers would not do: they restart if a node is recreated, and
// go back if the servers are restored from a backup.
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
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Store is a backends.Store.
type Store struct {
	*client
	name, root string // the root is the path of the URL
	login      bool
	readOnly   bool
	guess      backends.Guess
}

const example = "zookeeper://zk1:2181,zk2:2181,zk3:2181/lockrun"

// Open does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	if err := u.Only("tls", "ca", "cert", "key", "server_name"); err != nil {
		return nil, err
	}
	tls, err := u.OptionalTLS()
	if err != nil {
		return nil, err
	}
	root := cmp.Or(strings.TrimSuffix(u.Path, "/"), "/lockrun")
	switch {
	case len(u.Hosts) == 0:
		return nil, u.Wrong("it names no host", example)
	case path.Clean(root) != root:
		return nil, u.Wrong("its path has an empty, . or .. element", example)
	case (u.User == "") != (u.Password == ""), strings.Contains(u.User, ":"):
		return nil, u.Wrong("a login needs a password, and a user name without ':'", "zookeeper://user@zk1:2181/lockrun and name a password_file")
	}
	named := *u
	named.Path = root
	c := newClient(u.Addrs("2181"), tls, greeting(u.User, u.Password), o.WithDefaults().Timeout)
	return &Store{client: c, name: named.String(), root: root, login: u.User != "", readOnly: o.ReadOnly}, nil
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

func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	questions := make([]request, len(names))
	for i, name := range names {
		questions[i] = about(opGet, s.path(name), 0)
	}
	answers, now, err := s.read(ctx, questions...)
	if err != nil {
		return nil, now, err
	}
	items := make([]backends.Item, len(names))
	for i, a := range answers {
		if items[i].Name = names[i]; a.code == 0 {
			data, _ := cutText(a.body)
			items[i].Version, items[i].Data = backends.Unstamp(data)
		}
	}
	return items, now, nil
}

func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	is := backends.Item{Name: name, Data: data}
	node, stamped := s.path(name), []byte(nil)
	is.Version, stamped = backends.Stamp(data)
	first := create(node, s.login)
	if version != "" {
		first = remove(node + "." + version)
	}
	write := []request{multi(first, create(node+"."+is.Version, s.login), set(node, string(stamped)))}
	for {
		answers, err := s.ask(ctx, write...)
		if err != nil {
			return backends.Item{}, time.Time{}, err
		}
		no, body := result(answers[len(answers)-1])
		switch {
		case no == 0:
			return is, mtime(body), nil
		case no == codeNodeExists, no == codeNoNode && version != "":
			found, now, err := backends.Conflict(ctx, s, name)
			if found.Version == is.Version { // an earlier try wrote it, and its answer was lost
				err = nil
			}
			return found, now, err
		case no == codeNoNode && len(write) == 1:
			write = append(s.folders(name), write...)
		default:
			return backends.Item{}, time.Time{}, s.refused(no)
		}
	}
}

// folders returns the requests that create a document's parents, which may already exist.
func (s *Store) folders(name string) (all []request) {
	for i, c := range name {
		if c == '/' {
			all = append(all, create(s.path(name[:i]), s.login))
		}
	}
	return all
}

// List looks into a folder, and then into all folders in it at once. A document is a node with its version beside it.
func (s *Store) List(ctx context.Context, prefix string) ([]string, error) {
	documents := map[string]bool{}
	for folders := []string{strings.TrimSuffix(prefix, "/")}; len(folders) > 0; {
		questions := make([]request, len(folders))
		for i, f := range folders {
			questions[i] = about(opChildren, s.path(f), 0)
		}
		answers, _, err := s.read(ctx, questions...)
		if err != nil {
			return nil, err
		}
		var nodes []string
		for i, a := range answers {
			for _, child := range children(a.body) {
				if name, _, isVersion := strings.Cut(folders[i]+"/"+child, "."); isVersion {
					documents[name] = true
				} else {
					nodes = append(nodes, name)
				}
			}
		}
		folders = slices.DeleteFunc(nodes, func(name string) bool { return documents[name] })
	}
	return slices.Collect(maps.Keys(documents)), nil
}

// Delete skips a document that is being written at the same moment.
func (s *Store) Delete(ctx context.Context, names ...string) error {
	items, _, err := s.Load(ctx, names...)
	if err != nil {
		return err
	}
	var all []request
	for _, it := range items {
		if it.Version != "" {
			node := s.path(it.Name)
			all = append(all, multi(remove(node+"."+it.Version), remove(node)))
		}
	}
	if len(all) == 0 {
		return nil
	}
	answers, err := s.ask(ctx, all...)
	for _, a := range answers {
		if no, _ := result(a); no != 0 && no != codeNoNode {
			return s.refused(no)
		}
	}
	return err
}

// Watch implements backends.Watcher. It watches the node of the version, or waits for a document to appear.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	node, want := s.path(name), codeNoNode
	if version != "" {
		node, want = node+"."+version, 0
	}
	changed := s.changes()
	answers, err := s.ask(ctx, about(opExists, node, 1))
	if err != nil || answers[0].code != want {
		return err
	}
	select {
	case <-changed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
