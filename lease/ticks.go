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
// Hosts agree on a tick because they share the store's clock. But the embedded store has only one host, and its clock does not
// follow a correction while any job runs. The scheduler does, so there the host's clock decides.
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
	return b.store.Explain("note ticks that have run", b.store.Change(ctx, key, "", func(d *state.Document, _ state.Moment) error {
		if !d.CloseTicks(ticks) {
			return storage.ErrUnchanged
		}
		return nil
	}))
}
