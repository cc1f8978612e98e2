package storeset

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/full"
)

// ShareTicks marks a tick (a scheduled run) as finished in each store that grants the job's leases, if another of the
// job's stores shows that the tick has finished. Call it after a scheduled run.
//
// This matters while a job is being migrated between stores. Some hosts still use only the old store, so the new store
// considers their ticks missed. Without ShareTicks, --catch-up would run those ticks again once the old store is removed.
func (s *Set) ShareTicks(ctx context.Context, key string) error {
	if len(s.Members) == 1 {
		return nil
	}

	quiet := *s
	quiet.LeftOut = nil // do not warn about an unavailable store, because the next run tries again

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

// endedElsewhere returns the ticks that e lists as missed or unfinished, but that have finished according to another
// store. The parameter own is the store that e was read from.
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
