package lease

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// TickTime implements full.TickKeeper.
//
// Hosts normally use the store's clock so that they agree on the current tick. With SQLite there is only one host, and
// the store's clock ignores system clock changes while a job is running. Cron follows those changes, so the host's
// clock is used instead.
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
