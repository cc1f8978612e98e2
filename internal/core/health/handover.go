package health

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
)

const (
	handoverTime = time.Minute // a run that starts later is not a successor
	// provenAfter is how long a successor must run before a failed service counts as recovered.
	provenAfter = time.Hour
)

// handedOver reports whether another run has taken over from last, or is about to. That counts as a
// recovery, because a service never records a success.
func handedOver(e *core.Entry, last *backends.Record) bool {
	askedToEnd := AskedToEnd(last)
	// A killed waiter that is dated in the future stays queued until that date.
	if askedToEnd && slices.ContainsFunc(e.States[0].Queue, func(q backends.Queued) bool { return !InFuture(q.Since, e.At) }) {
		return true
	}

	cutOff := last.Outcome.Kind() == backends.KindCutOff

	return slices.ContainsFunc(OwnRuns(e), func(s backends.State) bool {
		prompt := s.AcquiredAt.Sub(last.EndedAt) < handoverTime
		proven := (last.Schedule == "" || s.Schedule == "") && e.At.Sub(last.EndedAt) > provenAfter
		tookOver := prompt && (cutOff || proven)
		return s.Token > last.Token && (askedToEnd || tookOver)
	})
}

// unfinishedTwice returns the newest unfinished run if two runs that were invoked at different ticks
// have ended unfinished, as when a scheduler ends the job at each tick. It considers only the runs
// since the last success or run without a schedule.
func unfinishedTwice(e *core.Entry) (newest *backends.Record) {
	for _, r := range e.Recent {
		switch {
		case r.Outcome == backends.Succeeded, r.Schedule == "" && r.Outcome.Started():
			return nil
		case InFuture(r.EndedAt, e.At): // future runs would hide a later success
			return nil
		case r.Schedule == "", r.Outcome.Refusal(), !r.Outcome.Bad() && !reason.IsReplaced(r.Reason):
		case newest == nil:
			newest = &r
		case !invokedAt(&r).Equal(invokedAt(newest)):
			return newest
		}
	}
	return nil
}

// invokedAt returns the tick that was current when the scheduled run r was invoked. For a catch-up
// run, that is not the tick that it executes.
func invokedAt(r *backends.Record) time.Time {
	tick, cron := tickOf(r), parsed(r.Schedule, r.Zone)
	if cron != nil && (tick.IsZero() || IsBackfill(r)) {
		return cron.Tick(r.StartedAt.Add(-r.Waited))
	}
	return tick
}

// runsUnscheduled reports whether a run without a schedule is in progress. The job may then have
// become a service, of which no success is expected.
func runsUnscheduled(e *core.Entry) bool {
	return slices.ContainsFunc(OwnRuns(e), func(s backends.State) bool { return s.Schedule == "" })
}
