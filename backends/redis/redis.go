// Package redis stores documents in Redis or Valkey: on a single server, on a master managed by
// Sentinel, or in a cluster.
//
// Each document is a Redis string that consists of the version, a newline and the data. A sorted
// set indexes the names of all documents. A Lua script implements compare-and-swap, and a read
// fetches the server's time in the same round trip as the documents.
//
// In a cluster, all documents of a lock key share one of 64 hash tags, such as {3f}. Each tag has
// its own index, so documents and their index are on the same node. Outside a cluster, the only tag
// is "".
package redis

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/poll"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/notification"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/internal/storekit/replication"
)

// Store is a [backends.Store] that uses Redis or Valkey.
type Store struct {
	name, prefix string
	kind         string // "", "sentinel" or "cluster"
	service      string // the master's name in Sentinel
	replicas     int    // how many replicas must acknowledge a lease write
	readOnly     bool
	tags         []string
	servers      *client
	login        login     // used by servers
	sentinels    []*client // one client per set of credentials to try
	seeds        []string  // the URL's addresses: a server, Sentinels or cluster nodes
	watches      poll.Watches
	noRanges     atomic.Bool // the server has rejected GETRANGE
	noScriptTime atomic.Bool // the server has rejected TIME in a script

	mu      sync.Mutex
	masters map[string]master // by tag
}

var (
	_ backends.Creator  = (*Store)(nil)
	_ backends.Notifier = (*Store)(nil)
	_ backends.Pager    = (*Store)(nil)
	_ backends.Remover  = (*Store)(nil)
	_ backends.Scoped   = (*Store)(nil)
)

// Name implements [backends.Store].
func (s *Store) Name() string { return s.name }

// Close implements [backends.Store].
func (s *Store) Close() error {
	s.servers.close()
	for _, c := range s.sentinels {
		c.close()
	}

	return nil
}

// Blur implements [backends.Blurred]. With Sentinel or a cluster it allows for clock skew, because
// a failover switches to another server's clock.
func (s *Store) Blur() time.Duration {
	if s.kind == "" {
		return 0
	}
	return 500 * time.Millisecond
}

// tag returns the hash tag for a document name, or for a prefix that includes the lock key.
func (s *Store) tag(name string) string {
	if s.kind != "cluster" {
		return ""
	}

	return clusterTag(name)
}

func (s *Store) at(name string) string   { return s.prefix + s.tag(name) + name }
func (s *Store) index(tag string) string { return s.prefix + tag + "names" }

// do sends commands to tag's master, and returns the first error reply as its error.
func (s *Store) do(ctx context.Context, tag string, commands ...[]any) (got []any, err error) {
	err = s.on(ctx, tag, func(addr string) (err error) {
		got, err = s.followAsk(ctx, addr, commands...)
		return cmp.Or(err, firstRefusal(got))
	})

	return got, err
}

// byTag groups names by tag and calls f for each group. The group of the first name completes
// before the others start, as Load requires.
func (s *Store) byTag(names []string, f func(tag string, names []string) error) error {
	if len(names) == 0 {
		return nil
	}

	var tags []string
	groups := map[string][]string{}
	for _, name := range names {
		tag := s.tag(name)
		if groups[tag] == nil {
			tags = append(tags, tag)
		}
		groups[tag] = append(groups[tag], name)
	}
	if err := f(tags[0], groups[tags[0]]); err != nil {
		return err
	}
	return parallel.Each(len(tags)-1, func(i int) error { return f(tags[i+1], groups[tags[i+1]]) })
}

// Load implements [backends.Store].
func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	replication.NoteRead(ctx, s.needsRewrite)

	var mu sync.Mutex
	var found []backends.Item
	var now time.Time
	err := s.byTag(names, func(tag string, names []string) error {
		// A replica rejects PERSIST, which prevents decisions based on its stale data. PERSIST must
		// come first, because go-redis closes a connection after READONLY only if that is the first
		// reply of a pipeline.
		var commands [][]any
		if !s.readOnly {
			commands = append(commands, []any{"PERSIST", s.at(names[0])})
		}
		firstRead := len(commands)

		commands = append(commands, []any{"TIME"})
		for _, name := range names {
			commands = append(commands, []any{"GET", s.at(name)})
		}
		got, err := s.do(ctx, tag, commands...)
		if err != nil {
			return s.explainOldACL(ctx, err)
		}
		got = got[firstRead:]

		mu.Lock()
		defer mu.Unlock()
		if now.IsZero() {
			now, err = clock(got[0])
		}
		for i, name := range names {
			found = append(found, item(name, got[i+1]))
		}
		return err
	})
	return documents.InOrder(names, found), now, err
}

// item parses the reply to GET.
func item(name string, value any) backends.Item {
	is := backends.Item{Name: name}
	if text, ok := value.(string); ok {
		is.Version, is.Data = documents.Unstamp([]byte(text))
	}
	return is
}

// clock parses the reply to TIME: seconds and microseconds.
func clock(answer any) (time.Time, error) {
	parts, _ := answer.([]any)
	if len(parts) != 2 {
		return time.Time{}, errNotRedis
	}

	sec, badSec := strconv.ParseInt(fmt.Sprint(parts[0]), 10, 64)
	micro, badMicro := strconv.ParseInt(fmt.Sprint(parts[1]), 10, 64)
	if badSec != nil || badMicro != nil {
		return time.Time{}, errNotRedis
	}

	return time.Unix(sec, micro*1000), nil
}

// Watch implements [backends.Watcher].
func (s *Store) Watch(ctx context.Context, name, version string) error {
	_, err := s.watch(ctx, name, version)
	return err
}

// Next implements [backends.Notifier]. It reads the document if the notification does not contain
// it.
func (s *Store) Next(ctx context.Context, name, version string) (backends.Item, error) {
	next, err := s.watch(ctx, name, version)
	switch {
	case err != nil:
		return backends.Item{Name: name}, err
	case next != nil:
		return *next, nil
	}

	return poll.Load(ctx, s.servers.ReadTimeout, s, name)
}

// watch waits for a change and returns the new document, or nil if it did not receive the document.
// It subscribes before checking the version so that no change is missed, and polls if the user is
// not permitted to subscribe.
func (s *Store) watch(ctx context.Context, name, version string) (next *backends.Item, err error) {
	unchanged := func() (bool, error) {
		item, err := poll.Load(ctx, s.servers.ReadTimeout, s, name)
		if err == nil && item.Version != version {
			next = &item
		}

		return err == nil && next == nil, err
	}

	watch := func(addr string) error {
		message, err := s.servers.awaitMessage(ctx, addr, s.at(name), unchanged)
		if denied(err) || refused(err, "unknown command") {
			return poll.While(ctx, unchanged)
		}

		if item, ok := notification.Open(message, name, version); ok {
			next = &item
		}
		return err
	}

	err = s.watches.Do(ctx, func() error { return s.on(ctx, s.tag(name), watch) })

	return next, cmp.Or(ctx.Err(), err)
}
