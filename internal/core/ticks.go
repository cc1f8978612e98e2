package core

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// TickKeeper determines a job's ticks (scheduled times), and lets their outcomes be shared between
// the job's stores.
type TickKeeper interface {
	// TickTime returns the time from which a run computes its tick, given the time just shown by
	// the store's clock.
	TickTime(shown time.Time) time.Time

	// EndedTicks returns, in order, the ticks within the given intervals that are done or have
	// failed permanently.
	EndedTicks(ctx context.Context, key string, within []backends.Stretch) ([]time.Time, error)

	// CloseTicks records that the given ticks have ended in another store, so that they no longer
	// count as missed or as owed to --catch-up. It does not mark them as done.
	CloseTicks(ctx context.Context, key string, ticks []time.Time) error
}
