// Package redis keeps documents in Redis or Valkey: on one server, on the master that Sentinels name, or in a cluster.
//
// A document is a string: its version, a newline, and its data. A sorted set lists the names of all documents. One
// script replaces a document if nobody else has changed it. Whatever is read comes with the server's clock in one exchange.
//
// In a cluster, all documents of a key and the set of their names have a common tag, like {3f}, and so are on one server. There
// are 64 tags. On other servers the only tag is "".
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
	"github.com/lockrun/lockrun/internal/storekit/notification"
)

// Store is a backends.Store.
type Store struct {
	name, prefix string
	kind         string // "", "sentinel" or "cluster"
	service      string // what the Sentinels call the master
	replicas     int    // how many must confirm a lease
	readOnly     bool
	tags         []string
	servers      *client
	login        login     // of servers
	sentinels    []*client // one for each login to try
	guides       []string  // the addresses of those who know the master: Sentinels, or nodes of the cluster
	watches      poll.Watches
	noRanges     atomic.Bool // the server has refused GETRANGE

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

func (s *Store) Name() string { return s.name }

func (s *Store) Close() error {
	s.servers.close()
	for _, c := range s.sentinels {
		c.close()
	}

	return nil
}

// Blur implements backends.Blurred. After a failover another server's clock applies.
func (s *Store) Blur() time.Duration {
	if s.kind == "" {
		return 0
	}
	return 500 * time.Millisecond
}

// tag returns the hash tag of a name, or of a prefix that includes a key.
func (s *Store) tag(name string) string {
	if s.kind != "cluster" {
		return ""
	}

	return clusterTag(name)
}

func (s *Store) at(name string) string   { return s.prefix + s.tag(name) + name }
func (s *Store) index(tag string) string { return s.prefix + tag + "names" }

// do sends commands to the server that has a tag.
func (s *Store) do(ctx context.Context, tag string, commands ...[]any) (got []any, err error) {
	err = s.on(ctx, tag, func(addr string) (err error) {
		got, err = s.followAsk(ctx, addr, commands...)
		return cmp.Or(err, firstRefusal(got))
	})

	return got, err
}

// byTag calls f once for each tag's names, starting with the tag of the first name.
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
	return backends.Each(len(tags)-1, func(i int) error { return f(tags[i+1], groups[tags[i+1]]) })
}

func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	var mu sync.Mutex
	var found []backends.Item
	var now time.Time
	err := s.byTag(names, func(tag string, names []string) error {
		// A replica rejects PERSIST, so its stale data never decides anything. PERSIST must come first, because go-redis closes
		// a connection after READONLY only if that is the first reply of a pipeline.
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
			return s.blameOldRights(ctx, err)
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
	return backends.InOrder(names, found), now, err
}

// item parses the answer to GET.
func item(name string, value any) backends.Item {
	is := backends.Item{Name: name}
	if text, ok := value.(string); ok {
		is.Version, is.Data = backends.Unstamp([]byte(text))
	}
	return is
}

// clock reads the answer of TIME: seconds and microseconds.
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

// Watch implements backends.Watcher.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	_, err := s.watch(ctx, name, version)
	return err
}

// Next implements backends.Notifier. The notices of earlier releases are empty, and then it reads the document.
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

// watch returns the changed document, or nil if it has not seen it. It subscribes before it looks, so that it misses no
// change. A user without the right to subscribe polls.
func (s *Store) watch(ctx context.Context, name, version string) (next *backends.Item, err error) {
	unchanged := func() (bool, error) {
		item, err := poll.Load(ctx, s.servers.ReadTimeout, s, name)
		if err == nil && item.Version != version {
			next = &item
		}

		return err == nil && next == nil, err
	}

	watch := func(addr string) error {
		message, err := s.servers.changed(ctx, addr, s.at(name), unchanged)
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
