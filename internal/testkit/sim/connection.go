package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/replication"
)

// connection is the backends.Store through which a process reaches a server.
type connection struct {
	p       *process
	server  *server
	account *account
	spare   bool // opened for the second attempt of a release
}

// connect wraps c in a store that implements exactly the optional interfaces that its server
// supports.
func connect(c *connection) backends.Store {
	s := c.server

	switch {
	case s.Witnesses:
		return struct {
			*connection
			watcher
			pager
			witness
		}{c, watcher{c}, pager{c}, witness{c}}
	case s.Notifies && s.Pages:
		return struct {
			*connection
			notifier
			pager
		}{c, notifier{watcher{c}}, pager{c}}
	case s.Notifies:
		return struct {
			*connection
			notifier
		}{c, notifier{watcher{c}}}
	case s.Watches && s.Pages:
		return struct {
			*connection
			watcher
			pager
		}{c, watcher{c}, pager{c}}
	case s.Watches:
		return struct {
			*connection
			watcher
		}{c, watcher{c}}
	case s.Pages:
		return struct {
			*connection
			pager
		}{c, pager{c}}
	}
	return c
}

func (c *connection) Name() string        { return c.server.name }
func (c *connection) Close() error        { return nil }
func (c *connection) Billed() bool        { return c.server.Billed }
func (c *connection) Blur() time.Duration { return c.server.Blur }

func (c *connection) noteRead(ctx context.Context) {
	if c.server.Replicated {
		replication.NoteRead(ctx, func(context.Context) bool { return true })
	}
}

// reading is a server's response: documents and the server's current time.
type reading struct {
	items []backends.Item
	now   time.Time
}

func (c *connection) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	if !c.server.Piecemeal {
		return c.load(ctx, names...)
	}

	return documents.LoadEach(ctx, names, func(ctx context.Context, name string) (backends.Item, time.Time, error) {
		items, now, err := c.load(ctx, name)
		if err != nil {
			return backends.Item{}, now, err
		}
		return items[0], now, nil
	})
}

func (c *connection) load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	c.noteRead(ctx)

	got, err := call(ctx, c, "load "+strings.Join(names, " "), func(reply func(reading, error)) {
		r := reading{now: c.server.clock()}
		for _, name := range names {
			r.items = append(r.items, c.server.get(name))
			c.server.loads[load{c.p, name}] = append(c.server.loads[load{c.p, name}], now())
		}
		reply(r, nil)
	})

	return got.items, got.now, err
}

func (c *connection) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	what := fmt.Sprintf("swap %s@%s for %d bytes, %08x%s", name, version, len(data), crc32.ChecksumIEEE(data), caption(data))

	got, err := call(ctx, c, what, func(reply func(reading, error)) {
		it, err := c.server.swap(c.p, name, version, data)
		if err != nil {
			c.p.w.log(c.server.name, "%s conflicts with %s@%s", c.p.name, name, it.Version)
		} else {
			c.p.noteCopy(c.server, name, data)
		}
		reply(reading{items: []backends.Item{it}, now: c.server.clock()}, err)
	})
	if got.items == nil {
		return backends.Item{}, time.Time{}, err
	}
	if err != nil {
		c.noteRead(ctx)
	}

	return got.items[0], got.now, err
}

func (c *connection) CreateIf(ctx context.Context, name string, data []byte, other backends.Item) (backends.Item, time.Time, error) {
	if !c.server.Creates {
		return backends.Item{}, time.Time{}, errors.ErrUnsupported
	}

	what := fmt.Sprintf("create %s if %s@%s, %08x%s", name, other.Name, other.Version, crc32.ChecksumIEEE(data), caption(data))
	got, err := call(ctx, c, what, func(reply func(reading, error)) {
		if c.server.get(name).Version != "" || c.server.get(other.Name).Version != other.Version {
			c.p.w.reach("a guess is wrong")
			reply(reading{}, backends.ErrConflict)
			return
		}

		c.p.w.reach("a key is written unread")
		it, err := c.server.swap(c.p, name, "", data)
		c.p.noteCopy(c.server, name, data)
		reply(reading{items: []backends.Item{it}, now: c.server.clock()}, err)
	})
	if err != nil {
		return backends.Item{}, time.Time{}, err
	}

	return got.items[0], got.now, nil
}

// caption returns a key document's description of its last change, formatted for the trace.
func caption(data []byte) string {
	_, rest, found := bytes.Cut(data, []byte(`"did":"`))
	if !found {
		return ""
	}

	did, _, _ := bytes.Cut(rest, []byte(`"`))
	return " (" + string(did) + ")"
}

func (c *connection) List(ctx context.Context, prefix string) ([]string, error) {
	return call(ctx, c, "list "+prefix, func(reply func([]string, error)) {
		names := c.server.list(prefix)
		slices.Reverse(names) // any order is allowed
		reply(names, nil)
	})
}

func (c *connection) Delete(ctx context.Context, names ...string) error {
	_, err := call(ctx, c, "delete "+strings.Join(names, " "), func(reply func(struct{}, error)) {
		for _, name := range names {
			c.server.delete(c.p, name)
		}
		reply(struct{}{}, nil)
	})

	return err
}

func (c *connection) Remove(ctx context.Context, name, version string) error {
	if !c.server.Removes {
		return errors.ErrUnsupported
	}

	_, err := call(ctx, c, "remove "+name+"@"+version, func(reply func(struct{}, error)) {
		reply(struct{}{}, c.server.remove(c.p, name, version))
	})
	return err
}

type pager struct{ c *connection }

func (p pager) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	return call(ctx, p.c, fmt.Sprintf("list %d of %s after %q", limit, prefix, after), func(reply func([]string, error)) {
		names := slices.DeleteFunc(p.c.server.list(prefix), func(name string) bool { return name <= after })
		reply(names[:min(len(names), limit)], nil)
	})
}

type watcher struct{ c *connection }

func (w watcher) Watch(ctx context.Context, name, version string) error {
	_, err := notifier{w}.Next(ctx, name, version)
	return err
}

type notifier struct{ watcher }

func (n notifier) Next(ctx context.Context, name, version string) (backends.Item, error) {
	return call(ctx, n.c, "watch "+name+"@"+version, func(reply func(backends.Item, error)) {
		n.c.server.watch(name, version, reply)
	})
}

// witness simulates the file locks with which the embedded store detects dead holders.
type witness struct{ c *connection }

func (w witness) Attend(owner string) string {
	w.c.server.living.Store(owner, w.c.p)
	return owner
}

func (w witness) Leave(owner string) { w.c.server.living.Delete(owner) }
func (witness) File(string) *os.File { return nil }

func (w witness) Ended(proof string) bool {
	p, attends := w.c.server.living.Load(proof)
	return !attends || p.(*process).gone.Load()
}
