package core

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Fate is the state of a tick that has not run to completion. Completed ticks have their run's
// [backends.Outcome] instead.
type Fate string

// The possible fates. Each can still change if the tick is run later.
const (
	TickDue         Fate = "due"         // just became due, so a host may be about to start it
	TickRunning     Fate = "running"     // its run holds the lease
	TickInterrupted Fate = "interrupted" // its run crashed or lost its lease, or lockrun got a signal
	TickSkipped     Fate = "skipped"     // due while an earlier run held the key
	TickPaused      Fate = "paused"      // due during a pause
	TickMissed      Fate = "missed"      // the key was free, but no host started the tick
)

// Stretch is a range of consecutive ticks that have the same fate.
type Stretch struct {
	Fate           Fate
	Schedule, Zone string // see Request
	First, Last    time.Time
	Ticks          int
}

// SeenSchedule is a schedule with which a key has been used.
type SeenSchedule struct {
	Schedule, Zone string    // see Request
	Since          time.Time // when the store first saw the schedule; only later ticks are caught up
}

// Has reports whether t is between s.First and s.Last, inclusive.
func (s Stretch) Has(t time.Time) bool { return !t.Before(s.First) && !t.After(s.Last) }

// Missed returns a record with the outcome Missed for each range of missed ticks, newest first. The
// record starts at the range's first tick and ends at its last. Unlike the record of a run, it can
// change between surveys: the range grows as more ticks are missed, and shrinks or disappears as
// they are caught up.
func (e *Entry) Missed() (all []backends.Record) {
	about := e.States[0].About
	if len(e.Recent) == 0 && len(e.Expected) > 0 {
		about = e.Expected[len(e.Expected)-1].About
	}

	for _, s := range slices.Backward(e.Ticks) {
		if s.Fate != TickMissed {
			continue
		}

		reason := missedTick
		if s.Ticks > 1 {
			reason = fmt.Sprintf("no host started %d ticks, the last at %s", s.Ticks, s.Last.Format(time.RFC3339))
		}

		all = append(all, backends.Record{Key: e.Key, RunID: s.First.Format(time.RFC3339), Schedule: s.Schedule, Zone: s.Zone, Ticks: s.Ticks,
			Outcome: backends.Missed, Reason: reason, StartedAt: s.First, EndedAt: s.Last, About: about, Backend: e.Store})
	}

	return all
}

const missedTick = "no host started this tick"

// OnlyTick returns the record of tick alone if r is a record of [Entry.Missed] that includes tick.
// Otherwise it returns r.
func OnlyTick(r backends.Record, tick time.Time) backends.Record {
	if r.Outcome != backends.Missed || tick.Before(r.StartedAt) || tick.After(r.EndedAt) {
		return r
	}

	if cron := schedule.Recorded(r.Schedule, r.Zone); cron != nil && cron.Has(tick) {
		r.RunID, r.StartedAt, r.EndedAt = schedule.RunID(tick), tick.UTC(), tick.UTC()
		r.Ticks, r.Reason = 1, missedTick
	}
	return r
}
