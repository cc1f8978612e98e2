package lease

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// TickTime implements full.TickKeeper. Given the time shown by the store's clock, it returns the time to use for
// determining the current tick.
//
// Normally it returns the store's time, so that all hosts agree on the tick. For SQLite, which serves only one host, it
// returns the system time in order to agree with cron. The two can differ, because the SQLite store ignores changes to
// the system clock while a job is running.
func (b *backend) TickTime(shown time.Time) time.Time {
	if b.store.Can.Witness != nil {
		return state.Micros(time.Now())
	}
	return shown
}

// EndedTicks implements full.TickKeeper.
func (b *backend) EndedTicks(ctx context.Context, key string, within []backends.Stretch) ([]time.Time, error) {
	return b.reports.EndedTicks(ctx, key, within)
}

// CloseTicks implements full.TickKeeper.
func (b *backend) CloseTicks(ctx context.Context, key string, ticks []time.Time) error {
	return b.store.Explain("record completed ticks", b.store.Change(ctx, key, "", func(d *state.Document, _ state.Moment) error {
		if !d.CloseTicks(ticks) {
			return storage.ErrUnchanged
		}
		return nil
	}))
}
