package storeset

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
)

// ShareTicks synchronises finished ticks between a job's stores. If one store shows that a tick has
// finished, the tick is marked as finished in every store given with --backend. Call it after a
// scheduled run.
//
// While a job is being migrated between stores, some hosts still use only the old store, so the new
// store considers their ticks missed. Without ShareTicks, --catch-up would run those ticks again
// once the old store is removed.
func (s *Set) ShareTicks(ctx context.Context, key string) error {
	if len(s.Members) == 1 {
		return nil
	}

	quiet := *s
	quiet.LeftOut = nil // do not warn about an unavailable store, because the next run tries again

	v := quiet.Visit(Backend)
	v.Each(Backend, func(m *Member, b core.Backend) error {
		entries, err := survey.Collect(b.Survey(ctx, core.Selection{Keys: []string{key}}))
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

// CloseTwin records in every store given with --backend that r's tick need not run, if the refusal
// of r is due to the tick's twin. It ignores a store that fails, because the twin still refuses the
// tick there. The job's other stores cannot recognise the twins of a move, so they get the mark too.
func (s *Set) CloseTwin(ctx context.Context, r backends.Request, refusal error) {
	twin, isTwin := errors.AsType[*core.TwinError](refusal)
	if !isTwin {
		return
	}

	roles := Backend
	if twin.OtherScheduleSucceeded() {
		roles = Any
	}
	s.Visit(Backend).Each(roles, func(_ *Member, b core.Backend) error {
		return s.retry(ctx, func(ctx context.Context) error { return b.CloseTwin(ctx, r, twin) })
	})
}

// endedElsewhere returns the ticks that are missed or unfinished according to the store `own`, but
// have finished according to another store. e is the key's entry in `own`.
func (v *Visit) endedElsewhere(ctx context.Context, own *Member, e *core.Entry) (ended []time.Time) {
	open := slices.DeleteFunc(slices.Clone(e.Ledger), func(s core.Stretch) bool {
		return s.Fate == core.TickPaused || s.Fate == core.TickRunning
	})
	if len(open) == 0 {
		return nil
	}

	v.Each(Any, func(m *Member, b core.Backend) error {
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

func (f *fallback) EndedTicks(ctx context.Context, key string, within []core.Stretch) (ticks []time.Time, err error) {
	err = f.with(ctx, key, func(name string) (err error) {
		ticks, err = f.store.EndedTicks(ctx, name, within)
		return err
	})
	return ticks, err
}

func (f *fallback) CloseTicks(ctx context.Context, key string, ticks []time.Time) error {
	return f.with(ctx, key, func(name string) error { return f.store.CloseTicks(ctx, name, ticks) })
}

// Expect does nothing, because only a job's first store expects its schedule.
func (f *fallback) Expect(context.Context, []core.InstalledJob) error { return nil }

func (f *fallback) PreviewMoves(context.Context, []core.InstalledJob, time.Time) (map[string]core.Move, error) {
	return nil, nil
}

func (f *fallback) CloseTwin(ctx context.Context, r backends.Request, seen *core.TwinError) (err error) {
	if r.Key, err = f.keys.claim(ctx, r.Key); err != nil {
		return err
	}
	return f.store.CloseTwin(ctx, r, seen)
}
