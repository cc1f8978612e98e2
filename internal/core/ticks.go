package core

import (
	"context"
	"fmt"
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
	EndedTicks(ctx context.Context, key string, within []Stretch) ([]time.Time, error)

	// CloseTicks records that the given ticks have ended in another store, so that they no longer
	// count as missed or as owed to --catch-up. It does not mark them as done.
	CloseTicks(ctx context.Context, key string, ticks []time.Time) error

	// CloseTwin records that r's tick need not run, if r would be refused for good with a
	// [*TwinError]. If the twin has succeeded, it marks r's tick as done.
	CloseTwin(ctx context.Context, r backends.Request) error
}

// TwinError wraps a refusal that is due to the twin of the run's tick: the same scheduled time,
// computed with other rules for the time zone.
type TwinError struct {
	Refusal    error
	Tick, Twin string // run ids
	Zone       string
}

func (e *TwinError) Unwrap() error { return e.Refusal }

func (e *TwinError) Error() string {
	return fmt.Sprintf("tick %s repeats the tick %s, which was computed with different tzdata for %s: %v", e.Tick, e.Twin, e.Zone, e.Refusal)
}
