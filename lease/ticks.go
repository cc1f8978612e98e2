package lease

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// TickTime implements core.TickKeeper. It returns the time from which to compute the current tick.
// Normally it returns `shown`, the time on the store's clock, so that all hosts agree on the tick.
//
// For SQLite, which serves only one host, it returns the system time, because cron uses that. The
// two can differ: while a job is running, a SQLite store's clock does not follow changes to the
// system clock.
func (b *backend) TickTime(shown time.Time) time.Time {
	if b.store.Can.Witness != nil {
		return state.Micros(time.Now())
	}
	return shown
}

// EndedTicks implements core.TickKeeper.
func (b *backend) EndedTicks(ctx context.Context, key string, within []core.Stretch) ([]time.Time, error) {
	return b.reports.EndedTicks(ctx, key, within)
}

// CloseTwin implements core.TickKeeper.
func (b *backend) CloseTwin(ctx context.Context, r backends.Request, seen *core.TwinError) error {
	return b.store.Explain("record a repeated tick", b.store.Change(ctx, r.Key, r.RunID, func(d *state.Document, at state.Moment) error {
		if !d.CloseTwin(r, seen, at) {
			return storage.ErrUnchanged
		}
		return nil
	}))
}

// CloseTicks implements core.TickKeeper.
func (b *backend) CloseTicks(ctx context.Context, key string, ticks []time.Time) error {
	return b.store.Explain("record completed ticks", b.store.Change(ctx, key, "", func(d *state.Document, _ state.Moment) error {
		if !d.CloseTicks(ticks) {
			return storage.ErrUnchanged
		}
		return nil
	}))
}
