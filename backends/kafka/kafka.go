// Package kafka stores documents in one partition of a Kafka topic. Each change is a record whose
// key is the document's name and whose value is its contents, so the topic also serves as an audit
// trail.
//
// Kafka has no compare-and-swap, but all readers see the records in the same order, and that order
// resolves conflicts. Each change states the offset up to which its writer had read the log, and
// takes effect only if the document was not changed between that offset and the change itself.
// Duplicate and delayed requests are therefore harmless.
//
// No client reads the whole log. Each change also carries an index, a node of a prefix tree that
// points to the latest changes of other names, so a lookup takes a few steps however long the log
// is. index.go implements the index without doing any I/O.
package kafka

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/poll"
	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// Store is a [backends.Store] that uses a Kafka topic. It caches the records that it has read.
type Store struct {
	*link
	log      log
	readOnly bool
	guess    documents.Guess
	end      context.CancelFunc
	watches  poll.Watches

	initWarning atomic.Value // a string; see InitWarning

	busy     limiter.Turns // guards the fields below
	view     view
	syncedAt time.Time // when the end of the log was last read
	clock    time.Time // the leader's clock at the last write
	wrote    time.Time // the local clock at the last write
	denied   time.Time // when a read-only store was last denied permission to write
}

// Blur implements backends.Blurred. If the partition is replicated, another broker may become the
// leader, so NTP must keep the brokers' clocks within 0.5 s.
func (s *Store) Blur() time.Duration {
	if s.replicated.Load() {
		return max(500*time.Millisecond, s.guess.Blur())
	}
	return s.guess.Blur()
}

// log is the partition. Tests use an in-memory implementation.
type log interface {
	// exchange appends write, unless it is nil, and then reads the spans. It returns whole batches:
	// at least one for each span that has records, but not necessarily the entire span. If the
	// first span starts at a negative offset, it stands for the newest records.
	exchange(ctx context.Context, write *record, read ...span) (exchangeResult, error)
}

// span is a range of offsets.
type span struct {
	from, to int64
	wait     time.Duration // how long the broker may wait for the first record
}

// maxSpans is the maximum number of spans in one exchange.
const maxSpans = 64

type exchangeResult struct {
	now        time.Time // the leader's clock; zero if nothing was written
	start, end int64     // the log's start and end offsets
	found      []*record
}

// exclusive calls do with exclusive use of the store. If the log has lost records, it drops the
// view and calls do again.
func (s *Store) exclusive(ctx context.Context, do func() error) error {
	return s.busy.Do(ctx, func() error {
		s.view.trim()

		err := do()
		for try := 0; errors.Is(err, outOfRange) && try < 3; try++ {
			s.forget()
			err = do()
		}

		return err
	})
}

func (s *Store) forget() { s.view, s.syncedAt = view{have: map[int64]*record{}}, time.Time{} }

// sync appends write, unless it is nil, and reads the newest records. now is zero if nothing was
// appended.
func (s *Store) sync(ctx context.Context, write *record) (now time.Time, err error) {
	v := &s.view
	last := v.have[v.end-1] // detects a truncated or replaced log
	// Set the timestamp to an estimate of the leader's clock, because kafka-go gives readers the
	// producer's timestamp instead of the broker's.
	if write != nil && !s.clock.IsZero() {
		write.time = s.clock.Add(time.Since(s.wrote))
	}
	a, err := s.log.exchange(ctx, write, span{from: v.end - 1, to: v.end + 64})
	if err != nil {
		return now, err
	}
	if last != nil && !slices.ContainsFunc(a.found, func(r *record) bool { return r.at == last.at && r.ID == last.ID }) {
		v.have, v.gap = map[int64]*record{}, span{}
	}
	if write != nil {
		s.clock, s.wrote = a.now, time.Now()
	}
	v.end, s.syncedAt = a.end, time.Now()
	v.keep(a)
	return a.now, nil
}

// find calls f repeatedly, fetching the records that f was missing, until none is missing.
func (s *Store) find(ctx context.Context, f func(v *view)) error {
	for v := &s.view; ; {
		v.missing, v.needsMigration, v.isCopy = nil, false, false
		f(v)
		if v.needsMigration {
			return layout0.ErrUnmigrated
		}
		if v.isCopy {
			return s.explain(ctx, errCopy)
		}
		if len(v.missing) == 0 {
			return nil
		}
		slices.Sort(v.missing)
		var spans []span
		for _, at := range v.missing {
			if n := len(spans); n > 0 && at <= spans[n-1].to+4 {
				spans[n-1].to = at
			} else {
				spans = append(spans, span{from: at, to: at})
			}
		}
		a, err := s.log.exchange(ctx, nil, spans[:min(len(spans), maxSpans)]...)
		if err != nil {
			return err
		}
		v.keep(a)
		if len(v.have) > 100_000 {
			return s.explain(ctx, errForeign)
		}
		if err := s.refetch(ctx, v.missing[0]); err != nil {
			return err
		}
	}
}

// refetch retries the fetch of a record that a response omitted. A broker returns nothing while it
// loads old records from tiered storage, so the record counts as gone only if the broker returns
// later records instead.
func (s *Store) refetch(ctx context.Context, at int64) error {
	v := &s.view
	for pause := 10 * time.Millisecond; v.have[at] == nil && at >= v.start; pause *= 2 {
		if pause > 2*time.Second || !retry.Sleep(ctx, pause) {
			return s.explain(ctx, errEmpty)
		}

		a, err := s.log.exchange(ctx, nil, span{from: at, to: at, wait: time.Second})
		if err != nil {
			return err
		}

		v.keep(a)
		if v.have[at] == nil && at >= v.start && len(a.found) > 0 {
			return s.explain(ctx, errForeign)
		}
	}

	return nil
}

func clockRecord() *record {
	return &record{recordHeader: recordHeader{ID: newID()}, data: []byte(`{"lockrun":1,"did":"looked"}`)}
}

// readClock appends a record that changes nothing, to get the leader's clock and the end of the
// log. A fetch is not enough, because a deposed leader serves fetches until it learns that it has
// been replaced.
//
// A compacted topic rejects this record because it has no key. Only a renewal may work around that;
// see checkVital.
func (s *Store) readClock(ctx context.Context) (time.Time, error) {
	r := clockRecord()

	now, err := s.sync(ctx, r)
	if errors.Is(err, badRecord) && limiter.IsRenewal(ctx) {
		r.filler = true
		return s.sync(ctx, r)
	}

	return now, err
}

// estimateClock is readClock for a read-only store, which grants no leases and so can use an
// estimate. It writes at most once a minute, and also works without write permission.
func (s *Store) estimateClock(ctx context.Context) (now time.Time, wrote bool, err error) {
	hasClock := time.Since(s.wrote) < time.Minute
	if !hasClock && time.Since(s.denied) > time.Minute {
		now, err = s.readClock(ctx)
		if !errors.Is(err, notAuthorized) {
			return now, true, err
		}

		s.denied = time.Now()
	}

	if _, err := s.sync(ctx, nil); err != nil || hasClock {
		return s.clock.Add(time.Since(s.wrote)), false, err
	}

	err = s.find(ctx, func(v *view) {
		if root := v.root(); root != nil {
			now = root.time.UTC()
		}
	})

	return s.guess.After(now), false, err
}

func newID() string { return rand.Text()[:8] }

// item returns the document as of change r, which may be nil.
func (r *record) item(name string) backends.Item {
	if r == nil || r.data == nil {
		return backends.Item{Name: name}
	}
	return backends.Item{Name: name, Version: fmt.Sprintf("%d-%s", r.at, r.ID), Data: r.data}
}

// Load implements backends.Store.
func (s *Store) Load(ctx context.Context, names ...string) (items []backends.Item, now time.Time, err error) {
	err = s.exclusive(ctx, func() error {
		wrote := true
		if s.readOnly {
			now, wrote, err = s.estimateClock(ctx)
		} else {
			now, err = s.readClock(ctx)
		}

		if err == nil && wrote {
			err = s.upkeep(ctx, names, now)
		}

		if err != nil {
			return err
		}

		items = make([]backends.Item, len(names))

		return s.find(ctx, func(v *view) {
			for i, name := range names {
				items[i] = v.last(name).item(name)
			}
		})
	})

	return items, now, err
}

// upkeep appends at most one change. It rewrites the first named document that retention would soon
// delete. Otherwise, if the last change is far from the end of the log, it writes a dummy document
// so that readers need not scan far back for the root.
func (s *Store) upkeep(ctx context.Context, names []string, now time.Time) error {
	var change *record
	err := s.find(ctx, func(v *view) {
		change = nil
		for _, name := range names {
			if last := v.last(name); change == nil && s.needsRewrite(last, now) {
				change = v.change(name, last.data)
			}
		}

		if root := v.root(); change == nil && (root == nil || v.end-root.at > 32) {
			change = v.change("x/signpost", []byte(`{"lockrun":1,"did":"went on"}`))
		}
	})
	if err == nil && change != nil {
		_, err = s.sync(ctx, change)
	}

	return err
}

// Swap implements backends.Store.
func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (is backends.Item, now time.Time, err error) {
	data = append([]byte{}, data...)
	err = s.exclusive(ctx, func() error {
		is, now, err = s.swap(ctx, name, data, func(found string) bool { return found == version })
		return err
	})

	return is, now, err
}

// Delete implements backends.Store. It may need several attempts, because a deletion takes effect
// only if its writer had read every preceding record.
func (s *Store) Delete(ctx context.Context, names ...string) error {
	return s.exclusive(ctx, func() error {
		for _, name := range names {
			_, _, err := s.swap(ctx, name, nil, func(found string) bool { return found != "" })
			if err != nil && !errors.Is(err, backends.ErrConflict) {
				return err
			}
		}

		return nil
	})
}

// Remove implements backends.Remover.
func (s *Store) Remove(ctx context.Context, name, version string) error {
	return s.exclusive(ctx, func() error {
		is, _, err := s.swap(ctx, name, nil, func(found string) bool { return found != "" && found == version })
		if errors.Is(err, backends.ErrConflict) && is.Version == "" {
			return nil
		}

		return err
	})
}

// swap writes data if fits accepts the document's current version. Nil data deletes the document.
func (s *Store) swap(ctx context.Context, name string, data []byte, fits func(string) bool) (is backends.Item, now time.Time, err error) {
	if s.clock.IsZero() { // a change must carry the leader's time
		_, err = s.readClock(ctx)
	} else if time.Since(s.syncedAt) > 50*time.Millisecond {
		// Refresh the view, because readers must check each record that the writer missed.
		_, err = s.sync(ctx, nil)
	}
	for id := ""; err == nil; {
		var last, next *record
		if err = s.find(ctx, func(v *view) { last, next = v.last(name), v.change(name, data) }); err != nil {
			break
		}
		is = last.item(name)
		switch {
		case last != nil && last.ID == id:
			s.inUse.Store(true)
			return is, now, nil
		case fits(is.Version): // also retries a change that lagged too far to take effect
			id = next.ID
			now, err = s.sync(ctx, next)
		case now.IsZero(): // the view may be stale, so it does not prove a conflict
			now, err = s.readClock(ctx)
		default:
			return is, now, backends.ErrConflict
		}
	}
	return is, now, err
}

// Close implements backends.Store.
func (s *Store) Close() error {
	s.end()

	return s.exclusive(context.Background(), func() error { s.hangUp(); return nil })
}
