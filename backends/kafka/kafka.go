// Package kafka keeps documents in one partition of a topic. Each change is a record, with the name as its key and the document
// as its value. So the topic can be read as a trail of all that lockrun did.
//
// Kafka cannot compare and swap. But all readers see the records in the same order, so the order decides. Each change says up to
// which offset its writer had read the log. It counts only if no other change of the same name came after that offset. A request
// that is sent twice, or arrives late, does no harm.
//
// Nobody reads the whole log. Each change also says where the last changes of other names are. So a document is found
// in a few steps, however long the log is: see index.go, which knows no network.
package kafka

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/poll"
	"github.com/lockrun/lockrun/internal/layout0"
)

// Store is a backends.Store. It remembers what it has read.
type Store struct {
	*link
	log      log
	readOnly bool
	guess    backends.Guess
	end      context.CancelFunc
	watches  poll.Watches
	busy     backends.Turns // taken by whoever uses the fields below
	view     view
	looked   time.Time // when the end of the log was last read
	clock    time.Time // the leader's, at our last write
	wrote    time.Time // this host's, at the same moment
	denied   time.Time // when a report last found that it may not write
}

// Blur implements backends.Blurred. If another broker may become the leader, NTP has to keep their clocks within 0.5 s.
func (s *Store) Blur() time.Duration {
	if s.several.Load() {
		return max(500*time.Millisecond, s.guess.Blur())
	}
	return s.guess.Blur()
}

// log is the partition. The tests have one in memory.
type log interface {
	// exchange appends a record, if there is one, and then reads these spans. It returns whole batches, at least one for a span
	// that has records, and not always all of it. A first span from below zero means the newest records.
	exchange(ctx context.Context, write *record, read ...span) (answer, error)
}

// span is the records from one offset to another.
type span struct {
	from, to int64
	wait     time.Duration // how long the broker may wait for the first one
}

// maxSpans is how many spans one exchange reads.
const maxSpans = 64

type answer struct {
	now        time.Time // the leader's clock; zero if nothing was written
	start, end int64     // of the log
	found      []*record
}

// exclusive calls do with exclusive use of the store. If the log has lost records, it drops the view and calls do again.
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

func (s *Store) forget() { s.view, s.looked = view{have: map[int64]*record{}}, time.Time{} }

// sync appends a record, if there is one, and reads the newest ones.
func (s *Store) sync(ctx context.Context, write *record) (now time.Time, err error) {
	v := &s.view
	last := v.have[v.end-1]                // shows whether this is still the same log
	if write != nil && !s.clock.IsZero() { // kafka-go shows readers the writer's time, not the one that the broker added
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
	v.end, s.looked = a.end, time.Now()
	v.keep(a)
	return a.now, nil
}

// find calls f, and fetches the records that f missed, until it misses none.
func (s *Store) find(ctx context.Context, f func(v *view)) error {
	for v := &s.view; ; {
		v.missing, v.buried = nil, false
		f(v)
		if v.buried {
			return layout0.ErrUnmigrated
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
		if err := s.insist(ctx, v.missing[0]); err != nil {
			return err
		}
	}
}

// insist fetches a record that an answer has left out. A broker sends nothing while it gets old records from tiered storage.
// Only if it sends later ones instead is the record gone.
func (s *Store) insist(ctx context.Context, at int64) error {
	v := &s.view
	for pause := 10 * time.Millisecond; v.have[at] == nil && at >= v.start; pause *= 2 {
		if pause > 2*time.Second || !backends.Sleep(ctx, pause) {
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
	return &record{mark: mark{ID: newID()}, data: []byte(`{"lockrun":1,"did":"looked"}`)}
}

// look writes a record that changes nothing, to learn the leader's clock and the end of the log. Reading is not enough: a leader
// that was replaced, and does not know it yet, still answers readers.
//
// A topic that compacts refuses that record, and only a renewal may get around that; see checkVital.
func (s *Store) look(ctx context.Context) (time.Time, error) {
	r := clockRecord()

	now, err := s.sync(ctx, r)
	if errors.Is(err, badRecord) && backends.IsRenewal(ctx) {
		r.filler = true
		return s.sync(ctx, r)
	}

	return now, err
}

// glance is look for a report, which decides nothing. It writes at most once a minute, and not at all without the right.
func (s *Store) glance(ctx context.Context) (now time.Time, wrote bool, err error) {
	hasClock := time.Since(s.wrote) < time.Minute
	if !hasClock && time.Since(s.denied) > time.Minute {
		now, err = s.look(ctx)
		if !errors.Is(err, noRight) {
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

// item is the document after a change.
func (r *record) item(name string) backends.Item {
	if r == nil || r.data == nil {
		return backends.Item{Name: name}
	}
	return backends.Item{Name: name, Version: fmt.Sprintf("%d-%s", r.at, r.ID), Data: r.data}
}

func (s *Store) Load(ctx context.Context, names ...string) (items []backends.Item, now time.Time, err error) {
	err = s.exclusive(ctx, func() error {
		wrote := true
		if s.readOnly {
			now, wrote, err = s.glance(ctx)
		} else {
			now, err = s.look(ctx)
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

// upkeep writes at most one change: the first of these documents that the topic would soon forget, or else a signpost, so
// that nobody has to search long for the last change.
func (s *Store) upkeep(ctx context.Context, names []string, now time.Time) error {
	var change *record
	err := s.find(ctx, func(v *view) {
		change = nil
		for _, name := range names {
			if last := v.last(name); change == nil && s.fading(last, now) {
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

func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (is backends.Item, now time.Time, err error) {
	data = append([]byte{}, data...)
	err = s.exclusive(ctx, func() error {
		is, now, err = s.swap(ctx, name, data, func(found string) bool { return found == version })
		return err
	})

	return is, now, err
}

// Delete implements backends.Store. A deletion only counts if no other record came in between, so it may take several tries.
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

// swap writes data if the document's version fits. Nil data deletes it.
func (s *Store) swap(ctx context.Context, name string, data []byte, fits func(string) bool) (is backends.Item, now time.Time, err error) {
	if s.clock.IsZero() { // a change has to carry the leader's time
		_, err = s.look(ctx)
	} else if time.Since(s.looked) > 50*time.Millisecond { // all readers have to look at what came between this exchange and the change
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
		case fits(is.Version): // perhaps again, if the last try came too late to count
			id = next.ID
			now, err = s.sync(ctx, next)
		case now.IsZero(): // what is known here may be old, so it proves no conflict
			now, err = s.look(ctx)
		default:
			return is, now, backends.ErrConflict
		}
	}
	return is, now, err
}

func (s *Store) Close() error {
	s.end()

	return s.exclusive(context.Background(), func() error { s.hangUp(); return nil })
}
