package cleanup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/jitter"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// sweepStep is how many documents of one kind a run cleans at most.
const sweepStep = 64

// sweeper removes what one key no longer needs. Runs do so in steps, and prune all at once.
type sweeper struct {
	*Cleaner
	d         *state.Document
	at        state.Moment
	retention backends.Keep
	limit     int           // of the documents of one kind
	dry       bool          // only count
	settle    time.Duration // how old a refusal must be to be packed
	changed   int           // documents removed or shortened
}

func (c *Cleaner) sweeper(d *state.Document, at state.Moment) *sweeper {
	return &sweeper{Cleaner: c, d: d, at: at, retention: d.Retention(c.store.Settings), limit: sweepStep}
}

// recordsSince is the time before which no record is kept.
func (s *sweeper) recordsSince() time.Time {
	return schedule.Latest(s.at.Early.Add(-s.retention.Age), s.d.Forgot.At)
}

func (s *sweeper) runStatesSince() time.Time { return s.at.Early.Add(-s.retention.DoneAge) }

// unexpired returns the lines of a page or a pack that are not too old.
func (s *sweeper) unexpired(data []byte) []byte {
	lines := slices.DeleteFunc(strings.Split(string(data), "\n"), func(l string) bool { return state.Expired(state.ParseRecord(l), s.retention, s.at) })
	return []byte(strings.Join(lines, "\n"))
}

// change writes the key's document, unless the key was forgotten meanwhile.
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

// shorten replaces a document with a part of it, or removes it if nothing is left. One that has changed stays as it is.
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

// delete deletes documents whose names are never used again.
func (s *sweeper) delete(ctx context.Context, names []string) error {
	if len(names) > s.limit { // other runs may be cleaning too
		from := jitter.N(len(names) - s.limit + 1)
		names = names[from : from+s.limit]
	}

	s.changed += len(names)
	if s.dry {
		return nil
	}
	return s.store.DeleteAll(ctx, names...)
}

// remove deletes documents that may be written again, unless they were.
//
// Without a conditional delete, that is hard: a plain one may arrive at any later time, and takes whatever has the name
// by then. So ranges of ticks are never deleted there. They are replaced with a blank line, which later ticks can be added
// to. That leaves one byte for each 100 days.
//
// Run ids are too many to leave anything of each. Such a document is replaced with an empty one, if it is unchanged, and
// then deleted by the one cleaner that has emptied it. Nobody archives into this tombstone, and no other cleaner touches
// it, so it guards the name until that delete has arrived. If the delete never comes, the tombstone stays until nobody
// writes its name any more, see cleanRunStates.
func (s *sweeper) remove(ctx context.Context, items []backends.Item) error {
	s.changed += len(items)
	if s.dry {
		return nil
	}

	return backends.Each(len(items), func(i int) error {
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
