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

// TwinCause is the reason why two ticks are twins.
type TwinCause int

const (
	OtherTzdata TwinCause = iota // one local time, computed with different rules for the zone
	OtherZone                    // one line without CRON_TZ, on hosts in different zones
	Moved                        // two remembered schedules
)

// TwinError wraps a refusal that is due to the twin of the run's tick.
type TwinError struct {
	Refusal  error
	Cause    TwinCause
	Tick     string // a run id
	Schedule ZonedSchedule
	Twin     Twin
}

// OtherScheduleSucceeded reports whether the twin belongs to another schedule or zone, and has
// succeeded.
func (e *TwinError) OtherScheduleSucceeded() bool {
	return e.Cause != OtherTzdata && errors.As(e.Refusal, new(*backends.DoneError))
}

func (e *TwinError) Unwrap() error { return e.Refusal }

func (e *TwinError) Error() string {
	holder := cmp.Or(e.Twin.Holder, "an unknown host")

	switch e.Cause {
	case Moved:
		return fmt.Sprintf("the job has moved, and tick %s of the schedule %s repeats the tick %s of the schedule %s, which started on %s: %v",
			e.Tick, e.Schedule, e.Twin.RunID, e.Twin.ZonedSchedule, holder, e.Refusal)
	case OtherZone:
		return fmt.Sprintf("tick %s in the time zone %s repeats the tick %s in the time zone %s, which started on %s: %v",
			e.Tick, e.Schedule.Zone, e.Twin.RunID, e.Twin.Zone, holder, e.Refusal)
	}
	return fmt.Sprintf("tick %s repeats the tick %s, which was computed with different tzdata for %s: %v",
		e.Tick, e.Twin.RunID, e.Schedule.Zone, e.Refusal)
}

// RefusedZone is a time zone whose latest tick was refused, because its twin in another zone had
// succeeded.
type RefusedZone struct {
	Zone, TwinZone string
	Holder         string // the first that was refused
	Tick           time.Time
}
