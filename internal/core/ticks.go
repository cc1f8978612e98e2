package core

import (
	"cmp"
	"context"
	"errors"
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
	// [*TwinError]. If the twin has succeeded, it marks r's tick as done, but writes no record.
	// seen is r's refusal, which may have come from another of the job's stores.
	CloseTwin(ctx context.Context, r backends.Request, seen *TwinError) error
}

// Twin is a started tick that stands for the same run as another tick.
type Twin struct {
	ZonedSchedule
	RunID  string
	Holder string // of its last attempt; "" if that record has been archived
}

// TwinError wraps a refusal that is due to the twin of the run's tick: either the same scheduled
// time, computed with other rules for the time zone, or a tick of another remembered schedule.
type TwinError struct {
	Refusal  error
	Tick     string // a run id
	Schedule ZonedSchedule
	Twin     Twin
}

// Moved reports whether the twin belongs to another schedule.
func (e *TwinError) Moved() bool { return !e.Schedule.Same(e.Twin.ZonedSchedule) }

// MovedTwinSucceeded reports whether the twin belongs to another schedule, and has succeeded.
func (e *TwinError) MovedTwinSucceeded() bool {
	return e.Moved() && errors.As(e.Refusal, new(*backends.DoneError))
}

func (e *TwinError) Unwrap() error { return e.Refusal }

func (e *TwinError) Error() string {
	if e.Moved() {
		return fmt.Sprintf("the job has moved, and tick %s of the schedule %s repeats the tick %s of the schedule %s, which started on %s: %v",
			e.Tick, e.Schedule, e.Twin.RunID, e.Twin.ZonedSchedule, cmp.Or(e.Twin.Holder, "an unknown host"), e.Refusal)
	}
	return fmt.Sprintf("tick %s repeats the tick %s, which was computed with different tzdata for %s: %v",
		e.Tick, e.Twin.RunID, e.Schedule.Zone, e.Refusal)
}
