package cleanup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/storekit/jitter"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// sweepStep is the maximum number of documents of each kind that one run cleans.
const sweepStep = 64

// sweeper removes the obsolete data of one key. It handles a limited number of documents when
// cleaning up after a run, and all of them during Prune.
type sweeper struct {
	*Cleaner
	d         *state.Document
	at        state.Moment
	retention backends.Keep
	limit     int           // maximum number of documents of each kind to process
	dry       bool          // count changes without making them
	settle    time.Duration // minimum age at which records of refused runs are combined into one document
	changed   int           // number of documents deleted or shortened
}

func (c *Cleaner) sweeper(d *state.Document, at state.Moment) *sweeper {
	return &sweeper{Cleaner: c, d: d, at: at, retention: d.Retention(c.store.Settings), limit: sweepStep}
}

// recordsSince is the time before which no record is kept.
func (s *sweeper) recordsSince() time.Time {
	return schedule.Latest(s.at.Early.Add(-s.retention.Age), s.d.Forgot.At)
}

func (s *sweeper) runStatesSince() time.Time { return s.at.Early.Add(-s.retention.DoneAge) }

// unexpired returns data, which has one record per line, without the expired records.
func (s *sweeper) unexpired(data []byte) []byte {
	lines := slices.DeleteFunc(strings.Split(string(data), "\n"), func(l string) bool { return state.Expired(state.ParseRecord(l), s.retention, s.at) })
	return []byte(strings.Join(lines, "\n"))
}

// change applies edit to the key's document and writes it. It does nothing if the key has been
// removed in the meantime.
func (s *sweeper) change(ctx context.Context, edit func(*state.Document)) error {
	ctx, cancel := context.WithTimeout(ctx, s.store.Timeouts.Request)
	defer cancel()

	written := s.d
	err := s.store.ChangeCached(ctx, s.d.Key, func(d *state.Document, _ state.Moment) error {
		if d.Gone() {
			return storage.ErrUnchanged
		}

		edit(d)
		written = d
		return nil
	})
	if err == nil {
		s.d = written
	}
	return err
}

// shorten replaces a document's contents with the shorter data, or deletes the document if data is
// empty. A document that was modified concurrently is left unchanged.
func (s *sweeper) shorten(ctx context.Context, it backends.Item, data []byte) error {
	switch {
	case it.Version == "":
		return nil
	case len(data) == 0:
		return s.remove(ctx, []backends.Item{it})
	case len(data) == len(it.Data):
		return nil
	}

	s.changed++
	if s.dry {
		return nil
	}
	return storage.IgnoreConflict(s.store.Replace(ctx, it, data))
}

// delete deletes documents unconditionally, which is safe only for names that are never reused.
func (s *sweeper) delete(ctx context.Context, names []string) error {
	if len(names) > s.limit { // pick a random range, because other runs may be cleaning concurrently
		from := jitter.N(len(names) - s.limit + 1)
		names = names[from : from+s.limit]
	}

	s.changed += len(names)
	if s.dry {
		return nil
	}
	return s.store.DeleteAll(ctx, names...)
}

// remove deletes each document unless it has changed since it was read. Use it for names that can
// be reused, where a delayed unconditional delete could destroy newer data.
//
// If the store has no conditional delete, remove clears the document with a conditional write
// instead:
//   - A document of archived ticks is overwritten with a newline and kept. Each covers 100 days, so
//     there are few.
//   - Documents of archived run ids are too numerous to keep. Each is overwritten with an empty
//     tombstone and, if that succeeds, deleted unconditionally.
//
// The unconditional delete is safe even if it is delayed, because the tombstone prevents reuse of
// the name. Other processes never overwrite a tombstone, and delete it only when no host can write
// to that name any more (see closed). If the delete request is lost, cleanRunStates removes the
// tombstone at that point.
func (s *sweeper) remove(ctx context.Context, items []backends.Item) error {
	s.changed += len(items)
	if s.dry {
		return nil
	}

	return parallel.Each(len(items), func(i int) error {
		err := s.store.Remove(ctx, items[i])
		if !errors.Is(err, errors.ErrUnsupported) {
			return storage.IgnoreConflict(err)
		}

		if storage.Ticks.Has(items[i].Name) {
			return storage.IgnoreConflict(s.store.Replace(ctx, items[i], []byte("\n")))
		}

		if err := s.store.Replace(ctx, items[i], []byte{}); err != nil {
			return storage.IgnoreConflict(err)
		}
		return s.store.DeleteAll(ctx, items[i].Name)
	})
}
