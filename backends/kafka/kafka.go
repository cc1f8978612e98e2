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
)

// Store is a backends.Store. It remembers what it has read.
type Store struct {
	*link
	log      log
	readOnly bool
	guess    backends.Guess
	busy     chan struct{} // full while somebody uses the fields below
	view     view
	looked   time.Time // when the end of the log was last read
	clock    time.Time // the leader's, at our last write
	wrote    time.Time // this host's, at the same moment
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
type span struct{ from, to int64 }

type answer struct {
	now        time.Time // the leader's clock; zero if nothing was written
	start, end int64     // of the log
	found      []*record
}

// exclusive calls do with exclusive use of the store. If the log has lost records, it drops the view and calls do again.
func (s *Store) exclusive(ctx context.Context, do func() error) error {
	select {
	case s.busy <- struct{}{}:
		defer func() { <-s.busy }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if ctx.Err() != nil { // both cases were ready
		return ctx.Err()
	}
	if len(s.view.have) > 20_000 {
		s.forget()
	}
	err := do()
	for try := 0; errors.Is(err, outOfRange) && try < 3; try++ {
		s.forget()
		err = do()
	}
	return err
}

func (s *Store) forget() { s.view, s.looked = view{have: map[int64]*record{}}, time.Time{} }

// sync appends a record, if there is one, and reads the newest ones.
func (s *Store) sync(ctx context.Context, write *record) (now time.Time, err error) {
	v := &s.view
	last := v.have[v.end-1]                // shows whether this is still the same log
	if write != nil && !s.clock.IsZero() { // kafka-go shows readers the writer's time, not the one that the broker added
		write.time = s.clock.Add(time.Since(s.wrote))
	}
	a, err := s.log.exchange(ctx, write, span{v.end - 1, v.end + 64})
	if err != nil {
		return now, err
	}
	if last != nil && !slices.ContainsFunc(a.found, func(r *record) bool { return r.at == last.at && r.ID == last.ID }) {
		v.have = map[int64]*record{}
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
		v.missing = nil
		if f(v); len(v.missing) == 0 {
			return nil
		}
		slices.Sort(v.missing)
		var spans []span
		for _, at := range v.missing {
			if n := len(spans); n > 0 && at <= spans[n-1].to+4 {
				spans[n-1].to = at
			} else {
				spans = append(spans, span{at, at})
			}
		}
		a, err := s.log.exchange(ctx, nil, spans[:min(len(spans), 64)]...)
		if err != nil {
			return err
		}
		if v.keep(a); v.have[v.missing[0]] == nil && v.missing[0] >= a.start || len(v.have) > 100_000 {
			return s.explain(ctx, errForeign)
		}
	}
}

// look writes a record that changes nothing, to learn the leader's clock and the end of the log. Reading is not enough: a leader
// that was replaced, and does not know it yet, still answers readers.
func (s *Store) look(ctx context.Context) (now time.Time, err error) {
	now, err = s.sync(ctx, &record{mark: mark{ID: newID()}, data: []byte(`{"lockrun":1,"did":"looked"}`)})
	if s.readOnly && errors.Is(err, noRight) {
		if _, err = s.sync(ctx, nil); err == nil {
			err = s.find(ctx, func(v *view) {
				if root := v.root(); root != nil {
					now = root.time.UTC()
				}
			})
		}
		now = s.guess.After(now)
	}
	return now, err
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
		if now, err = s.look(ctx); err != nil {
			return err
		}
		var upkeep *record
		err := s.find(ctx, func(v *view) {
			items, upkeep = nil, nil
			if root := v.root(); root == nil || v.end-root.at > 32 { // nobody should have to search long for the last change
				upkeep = v.change("x/signpost", []byte(`{"lockrun":1,"did":"went on"}`))
			}
			for _, name := range names {
				last := v.last(name)
				if items = append(items, last.item(name)); last != nil && last.data != nil && now.Sub(last.time) > 200*24*time.Hour {
					upkeep = v.change(name, last.data) // before the topic forgets it
				}
			}
		})
		if err == nil && upkeep != nil {
			_, err = s.sync(ctx, upkeep)
		}
		if s.readOnly && errors.Is(err, noRight) {
			return nil
		}
		return err
	})
	return items, now, err
}

// List implements backends.Store. A Load after it finds the documents in memory.
func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	err = s.exclusive(ctx, func() error {
		if _, err := s.sync(ctx, nil); err != nil {
			return err
		}
		return s.find(ctx, func(v *view) { names = v.list(prefix) })
	})
	return names, err
}

func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (is backends.Item, now time.Time, err error) {
	data = append([]byte{}, data...)
	err = s.exclusive(ctx, func() error { is, now, err = s.swap(ctx, name, version, data); return err })
	return is, now, err
}

// Delete implements backends.Store. A deletion only counts if no other record came in between, so it may take several tries.
func (s *Store) Delete(ctx context.Context, names ...string) error {
	return s.exclusive(ctx, func() error {
		for _, name := range names {
			if _, _, err := s.swap(ctx, name, "", nil); err != nil && !errors.Is(err, backends.ErrConflict) {
				return err
			}
		}
		return nil
	})
}

// swap writes data if the document has this version, or deletes a document of any version if data is nil.
func (s *Store) swap(ctx context.Context, name, version string, data []byte) (is backends.Item, now time.Time, err error) {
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
			return is, now, nil
		case data != nil && is.Version == version, data == nil && is.Version != "": // perhaps again, if the last try came too late to count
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

// Watch implements backends.Watcher. It waits on its own connection, so that it blocks no other call.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	l := &link{target: s.target, wait: 2 * time.Second}
	defer l.hangUp()
	for {
		var is backends.Item
		var end int64
		err := s.exclusive(ctx, func() error {
			if _, err := s.sync(ctx, nil); err != nil {
				return err
			}
			return s.find(ctx, func(v *view) { is, end = v.last(name).item(name), v.end })
		})
		if err != nil || is.Version != version {
			return err
		}
		if _, err = l.exchange(ctx, nil, span{end, end}); err != nil {
			return err
		}
	}
}

func (s *Store) Close() error {
	return s.exclusive(context.Background(), func() error { s.hangUp(); return nil })
}
