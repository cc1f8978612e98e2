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
	"hash/crc32"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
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
	guide        *client  // for the servers that know the master
	guides       []string // their addresses: Sentinels, or nodes of the cluster

	mu      sync.Mutex
	masters map[string]master // by tag
}

func (s *Store) Name() string { return s.name }
func (s *Store) Close() error { s.servers.close(); s.guide.close(); return nil }

// Blur implements backends.Blurred. After a failover another server's clock applies.
func (s *Store) Blur() time.Duration {
	if s.kind == "" {
		return 0
	}
	return 500 * time.Millisecond
}

// tag returns the hash tag of a name, or of a prefix that includes a key.
func (s *Store) tag(name string) string {
	return s.tags[crc32.ChecksumIEEE([]byte(strings.SplitN(name, "/", 3)[1]))%uint32(len(s.tags))]
}

func (s *Store) at(name string) string   { return s.prefix + s.tag(name) + name }
func (s *Store) index(tag string) string { return s.prefix + tag + "names" }

// do sends commands to the server that has a tag.
func (s *Store) do(ctx context.Context, tag string, commands ...[]any) (got []any, err error) {
	err = s.on(ctx, tag, func(addr string) (err error) { got, err = s.servers.ask(ctx, addr, commands...); return err })
	return got, err
}

// byTag calls f once for each tag's names, starting with the tag of the first name.
func (s *Store) byTag(names []string, f func(tag string, names []string) error) error {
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
		commands := [][]any{{"TIME"}}
		for _, name := range names {
			commands = append(commands, []any{"GET", s.at(name)})
		}
		if !s.readOnly { // a replica refuses this, and must not decide
			commands = append(commands, []any{"PERSIST", s.at(names[0])})
		}
		got, err := s.do(ctx, tag, commands...)
		if err != nil {
			return err
		}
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
	var sec, micro int64
	if _, err := fmt.Sscanf(fmt.Sprint(answer), "[%d %d]", &sec, &micro); err != nil {
		return time.Time{}, errNotRedis
	}
	return time.Unix(sec, micro*1000), nil
}

// swap returns the time, and also the document if its version differs. The server may refuse any command, so SET comes last. The
// script is sent in full: EVALSHA would save the server only 2 %, and need a fallback after a restart.
const swap = `local time, is = redis.call('TIME'), redis.call('GET', KEYS[1])
if (is and string.match(is, '^[^\n]*') or '') ~= ARGV[1] or is == '' then
  redis.call('PERSIST', KEYS[1])
  return {time, is}
end
if not is then redis.call('ZADD', KEYS[2], 0, ARGV[2]) end
redis.call('PUBLISH', KEYS[1], '')
redis.call('SET', KEYS[1], ARGV[3])
return {time}`

func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (is backends.Item, now time.Time, err error) {
	mine, stamped := backends.Stamp(data)
	next, tag := backends.Item{Name: name, Version: mine, Data: data}, s.tag(name)
	commands := [][]any{{"EVAL", swap, "2", s.at(name), s.index(tag), version, name, stamped}}
	if s.replicas > 0 && strings.HasPrefix(name, "k/") { // for half a second at most
		commands = append(commands, []any{"WAIT", strconv.Itoa(s.replicas), "500"})
	}
	got, err := s.do(ctx, tag, commands...)
	if err != nil {
		return is, now, err
	}
	answer, _ := got[0].([]any)
	if len(answer) == 0 {
		return is, now, errNotRedis
	}
	now, err = clock(answer[0])
	if len(answer) > 1 && err == nil {
		if is = item(name, answer[1]); is.Version != next.Version { // else an earlier answer was lost
			return is, now, backends.ErrConflict
		}
	}
	if n, _ := got[len(got)-1].(int64); len(got) > 1 && int(n) < s.replicas {
		err = &backends.Error{Err: fmt.Errorf("only %d of %d replicas confirmed the write", n, s.replicas), Remedy: "check the replicas, or lower wait_replicas"}
	}
	return next, now, err
}

func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	tags := s.tags
	if strings.Count(prefix, "/") > 1 {
		tags = []string{s.tag(prefix)}
	}
	var mu sync.Mutex
	err = backends.Each(len(tags), func(i int) error {
		got, err := s.do(ctx, tags[i], []any{"ZRANGEBYLEX", s.index(tags[i]), "[" + prefix, "(" + prefix + "\xff"})
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		list, _ := got[0].([]any)
		for _, name := range list {
			names = append(names, fmt.Sprint(name))
		}
		return nil
	})
	return names, err
}

func (s *Store) Delete(ctx context.Context, names ...string) error {
	return s.byTag(names, func(tag string, names []string) error {
		var commands [][]any
		for _, name := range names {
			commands = append(commands, []any{"DEL", s.at(name)}, []any{"ZREM", s.index(tag), name}, []any{"PUBLISH", s.at(name), ""})
		}
		_, err := s.do(ctx, tag, commands...)
		return err
	})
}

// Watch implements backends.Watcher. It subscribes before it looks, so that it misses no change.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	err := s.on(ctx, s.tag(name), func(addr string) error {
		return s.servers.changed(ctx, addr, s.at(name), func() (bool, error) {
			items, _, err := s.Load(ctx, name)
			return err == nil && items[0].Version == version, err
		})
	})
	return cmp.Or(ctx.Err(), err)
}
