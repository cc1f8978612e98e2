package health

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/schedule"
)

const (
	handoverTime = time.Minute // a run that starts later is not a successor
	// provenAfter is how long a successor must run before a failed service counts as recovered.
	provenAfter = time.Hour
)

// handedOver reports whether the job has recovered from last through a handover. A handover usually
// counts as a recovery, because a service never records a success.
func handedOver(e *backends.Entry, last *backends.Record) bool {
	return hasSuccessor(e, last) && !failsEachTick(e)
}

// hasSuccessor reports whether another run has taken over from last, or is about to.
func hasSuccessor(e *backends.Entry, last *backends.Record) bool {
	askedToEnd := AskedToEnd(last)
	// A killed waiter that is dated in the future stays queued until that date.
	if askedToEnd && slices.ContainsFunc(e.States[0].Queue, func(q backends.Queued) bool { return !InFuture(q.Since, e.At) }) {
		return true
	}

	cutOff := last.Outcome.Kind() == backends.KindCutOff

	return slices.ContainsFunc(OwnRuns(e), func(s backends.State) bool {
		prompt := s.AcquiredAt.Sub(last.EndedAt) < handoverTime
		proven := last.Schedule == "" && e.At.Sub(last.EndedAt) > provenAfter
		tookOver := prompt && (cutOff || proven)
		return s.Token > last.Token && (askedToEnd || tookOver)
	})
}

// failsEachTick reports whether the runs of two consecutive ticks have ended unsuccessfully since
// the last success, as when a scheduler ends the job at each tick. Such a pair stops counting two
// ticks after the later run ended, so that a service that cron keeps alive recovers by running.
func failsEachTick(e *backends.Entry) bool {
	b := baselineOf(e)
	if b.cron == nil || InFuture(e.Recent[0].EndedAt, e.At) { // future runs would hide a later success
		return false
	}

	runs := unsuccessfulTicks(e.Recent, b)

	return slices.ContainsFunc(runs, func(later backends.Record) bool {
		precedes := func(r backends.Record) bool { return b.cron.After(tickOf(&r)).Equal(tickOf(&later)) }
		lapsesAt := b.cron.After(b.cron.After(later.EndedAt))

		return e.At.Before(lapsesAt) && slices.ContainsFunc(runs, precedes)
	})
}

// unsuccessfulTicks returns the runs since the last success that failed or were replaced at a tick
// of the job's current schedule. It omits repeats of a tick that has succeeded.
func unsuccessfulTicks(runs []backends.Record, b baseline) (all []backends.Record) {
	for _, r := range runs {
		if r.Outcome == backends.Succeeded {
			break
		}

		isTick := b.cron.Has(tickOf(&r)) && schedule.SameTicks(r.Schedule, r.Zone, b.schedule, b.zone)
		failed := r.Outcome.Bad() && !r.Outcome.Refusal()
		completes := func(other backends.Record) bool { return other.RunID == r.RunID && other.Outcome == backends.Succeeded }

		if isTick && (failed || reason.IsReplaced(r.Reason)) && !slices.ContainsFunc(runs, completes) {
			all = append(all, r)
		}
	}

	return all
}
