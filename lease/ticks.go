package lease

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// TickTime implements full.TickKeeper. It returns the time that determines the current tick. Normally that is the
// argument, a reading of the store's clock, so that all hosts agree on the tick.
//
// A SQLite store serves only one host, and its clock ignores changes to the system clock while a job is running. For
// SQLite, TickTime therefore returns the system time, which is what cron uses.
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
