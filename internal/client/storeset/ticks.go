package storeset

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/full"
)

// ShareTicks tells each backend which of the ticks that it misses have ended in another store. Call it after a scheduled run.
//
// While a job moves to another store, some hosts have only the old one. The new store takes their ticks for missed. Once
// the old store is gone, nothing else would keep --catch-up from running those again.
func (s *Set) ShareTicks(ctx context.Context, key string) error {
	if len(s.Members) == 1 {
		return nil
	}

	quiet := *s
	quiet.LeftOut = nil // a store that is down is asked again after the next run

	v := quiet.Visit(Backend)
	v.Each(Backend, func(m *Member, b full.Backend) error {
		entries, err := survey.Collect(b.Survey(ctx, backends.Selection{Keys: []string{key}}))
		if err != nil {
			return err
		}

		ended := v.endedElsewhere(ctx, m, entries[0])
		if len(ended) == 0 {
			return nil
		}
		return s.request(ctx, func(ctx context.Context) error { return b.CloseTicks(ctx, key, ended) })
	})

	return v.Err()
}

// endedElsewhere returns the ticks that are open in the entry of one member, and have ended in any other.
func (v *Visit) endedElsewhere(ctx context.Context, own *Member, e *backends.Entry) (ended []time.Time) {
	open := slices.DeleteFunc(slices.Clone(e.Ticks), func(s backends.Stretch) bool {
		return s.Fate == backends.TickPaused || s.Fate == backends.TickRunning
	})
	if len(open) == 0 {
		return nil
	}

	v.Each(Any, func(m *Member, b full.Backend) error {
		if m == own {
			return nil
		}

		ticks, err := b.EndedTicks(ctx, e.Key, open)
		ended = append(ended, ticks...)
		return err
	})

	return ended
}

func (f *fallback) TickTime(shown time.Time) time.Time { return f.store.TickTime(shown) }

func (f *fallback) EndedTicks(ctx context.Context, key string, within []backends.Stretch) (ticks []time.Time, err error) {
	err = f.with(ctx, key, func(name string) (err error) {
		ticks, err = f.store.EndedTicks(ctx, name, within)
		return err
	})
	return ticks, err
}

func (f *fallback) CloseTicks(ctx context.Context, key string, ticks []time.Time) error {
	return f.with(ctx, key, func(name string) error { return f.store.CloseTicks(ctx, name, ticks) })
}
