package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/health"
	"github.com/lockrun/lockrun/internal/ui"
)

// doPause keeps a key, or many, from being acquired in any of the stores.
func doPause(c *call) int {
	m, err := c.openMaintenance()
	if err != nil {
		return c.failed(err)
	}
	defer m.close()

	known := m.find(c.cfg.Keys, func(e *backends.Entry) bool { return e.Known })
	keys, bulk := c.cfg.Keys, len(c.cfg.Keys) == 0
	if bulk {
		keys = known
	}

	p := backends.Pause{By: c.operator(), Reason: c.cfg.Reason, For: c.cfg.For, Bulk: bulk}
	m.change(keys, func(ctx context.Context, b backends.Backend, key string) error { return b.Pause(ctx, key, p) })

	until := "until it is resumed"
	if p.For > 0 {
		until = "for " + ui.Duration(p.For)
	} else if len(keys) > 1 {
		until = "until they are resumed"
	}

	switch {
	case m.err != nil:
		return exitAs(m.cfg, codeOf(m.err))
	case len(keys) == 0:
		c.ui.Err("nothing to pause: %s has no %s; see lockrun status", m.stores[0].Name(), m.selection())
		return codeNo
	case len(known) == 0:
		c.ui.Warn("paused %q, but %s has never seen this key; check its spelling, or use --all or --prefix for many keys",
			keys[0], m.stores[0].Name())
	}
	c.ui.Notice("paused: runs of %s are skipped %s", someKeys(keys), until)

	if c.cfg.Wait > 0 {
		return m.drain(keys)
	}
	return codeOK
}

// doResume ends the pause of a key, or the pauses that were set for many keys at once.
func doResume(c *call) int {
	m, err := c.openMaintenance()
	if err != nil {
		return c.failed(err)
	}
	defer m.close()

	keys, bulk := c.cfg.Keys, len(c.cfg.Keys) == 0
	if bulk {
		keys = m.find(nil, func(e *backends.Entry) bool { return health.PauseOf(e) != nil })
	}

	resumed := m.change(keys, func(ctx context.Context, b backends.Backend, key string) error {
		if bulk {
			return b.(backends.BulkResumer).ResumeBulk(ctx, key)
		}
		return b.Resume(ctx, key)
	})

	switch {
	case m.err != nil:
		return exitAs(m.cfg, codeOf(m.err))
	case len(resumed) == 0 && bulk:
		c.ui.Err("nothing to resume: no %s was paused with --all or --prefix; resume others by name", m.selection())
		return codeNo
	case len(resumed) == 0:
		c.ui.Err("nothing to resume: %q is not paused", keys[0])
		return codeNo
	}
	c.ui.Notice("resumed: %s can run again", someKeys(resumed))

	left := slices.DeleteFunc(keys, func(key string) bool {
		_, found := slices.BinarySearch(resumed, key)
		return found
	})
	if len(left) > 0 {
		c.ui.Notice("still paused by name: %s", someKeys(left))
	}

	return codeOK
}

// someKeys names the first few keys, and counts the others.
func someKeys(keys []string) string {
	const most = 3

	var names []string
	for _, key := range keys[:min(len(keys), most)] {
		names = append(names, fmt.Sprintf("%q", key))
	}

	text := strings.Join(names, ", ")
	if len(keys) > most {
		text += fmt.Sprintf(" and %d more", len(keys)-most)
	}

	return text
}

// maintenance pauses or resumes in all stores. If one fails, it says so and goes on with the others.
type maintenance struct {
	*call
	stores []backends.Backend // that have not failed
	err    error              // the last failure, which has been printed
}

func (c *call) openMaintenance() (*maintenance, error) {
	m := &maintenance{call: c}
	for _, st := range c.cfg.Backends {
		b, err := c.openOne(st)
		if err != nil {
			m.close()
			return nil, err
		}
		m.stores = append(m.stores, b)
	}

	return m, nil
}

func (m *maintenance) close() {
	for _, b := range m.stores {
		_ = b.Close() // everything has been answered by then
	}
}

// selection describes what --all or --prefix asks for.
func (m *maintenance) selection() string {
	if m.cfg.Prefix == "" {
		return "key"
	}
	return fmt.Sprintf("key that begins with %q", m.cfg.Prefix)
}

func (m *maintenance) eachStore(do func(backends.Backend) error) {
	var working []backends.Backend
	for _, b := range m.stores {
		err := do(b)
		if err == nil {
			working = append(working, b)
			continue
		}

		m.err = err
		m.ui.Err("%v", err)
		_ = b.Close() // it is not asked again
	}

	m.stores = working
}

// find returns those of the keys that match in any store, in order. Without keys it looks at all with the prefix.
func (m *maintenance) find(keys []string, match func(*backends.Entry) bool) []string {
	sel := backends.Selection{Keys: keys, Prefix: m.cfg.Prefix}
	sel.Skipped = func(key string, why error) { m.ui.Warn("left out %q: %v", key, why) }

	found := map[string]bool{}
	m.eachStore(func(b backends.Backend) error {
		for e, err := range b.(backends.Surveyor).Survey(context.Background(), sel) {
			if err != nil {
				return err
			}
			if match(e) {
				found[e.Key] = true
			}
		}
		return nil
	})

	return slices.Sorted(maps.Keys(found))
}

// change calls do for each key and store. It returns the keys for which there was something to do, in order.
func (m *maintenance) change(keys []string, do func(context.Context, backends.Backend, string) error) []string {
	const atOnce = 8

	changed := map[string]bool{}
	m.eachStore(func(b backends.Backend) error {
		for some := range slices.Chunk(keys, atOnce) {
			errs := make([]error, len(some))
			var all sync.WaitGroup
			for i, key := range some {
				all.Go(func() { errs[i] = m.request(func(ctx context.Context) error { return do(ctx, b, key) }) })
			}
			all.Wait()

			for i, err := range errs {
				if err == nil {
					changed[some[i]] = true
				} else if !errors.Is(err, backends.ErrNotHeld) {
					return err
				}
			}
		}
		return nil
	})

	return slices.Sorted(maps.Keys(changed))
}

// drain waits until no job of these keys runs.
func (m *maintenance) drain(keys []string) int {
	ctx, cancel := context.WithTimeout(context.Background(), m.cfg.Wait)
	defer cancel()

	poll, announced := backends.Backoff{First: 50 * time.Millisecond, Most: time.Second}, 0
	for {
		keys = m.find(keys, func(e *backends.Entry) bool { return len(e.Running()) > 0 })

		switch {
		case m.err != nil:
			return exitAs(m.cfg, codeOf(m.err))
		case len(keys) == 0:
			return codeOK
		case ctx.Err() != nil:
			m.ui.Err("paused, but still running after %s: %s; wait longer, or use lockrun stop", ui.Duration(m.cfg.Wait), someKeys(keys))
			return codeNo
		case len(keys) != announced:
			m.ui.Notice("waiting for %s to end", someKeys(keys))
			announced = len(keys)
		}

		backends.Sleep(ctx, poll.Next())
	}
}
