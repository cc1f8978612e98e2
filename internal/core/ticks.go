package core

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// TickKeeper names the ticks of a job, and lets its stores tell each other what has become of them.
type TickKeeper interface {
	// TickTime returns the time by which a run finds its tick, if the store's clock has just shown this one.
	TickTime(shown time.Time) time.Time

	// EndedTicks returns the ticks in some stretches that are done or have failed for good, in order.
	EndedTicks(ctx context.Context, key string, within []backends.Stretch) ([]time.Time, error)

	// CloseTicks notes that these ticks have ended in another store. They are then neither missed nor owed. It sets no done-mark.
	CloseTicks(ctx context.Context, key string, ticks []time.Time) error
}
