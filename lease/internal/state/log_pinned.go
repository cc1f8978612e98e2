package state

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// Health checks see only the last few records of a key. If a job fails and several old ticks are
// then backfilled, the failure is no longer among those records, and the job would look healthy.
// "lockrun done" commands, runs that never started, old crashes and late results have the same
// effect. While the last records are of these kinds, Log.Pinned keeps copies of the earlier records
// that health checks need. It also keeps a run that had a duplicate, until a later run succeeds.
//
// If a stored document lacks Log.Pinned, health checks fall back to the recent records.

// pin recomputes l.Pinned after r has been added to the log. l.Pinned keeps copies of the records
// that health checks need, in case newer records push them out of l.Recent.
func (l *Log) pin(r backends.Record, at Moment) {
	hasDuplicate := slices.ContainsFunc(l.Recent, reason.IsDuplicate) // searches the encoded records
	if len(l.Pinned) == 0 && health.JobRan(&r) && !health.IsBackfill(&r) && !hasDuplicate && !l.isOutOfOrder(r, at) {
		return
	}

	var runs []backends.Record
	for _, line := range slices.Backward(l.Recent) {
		runs = append(runs, ParseRecord(line))
	}
	runs = append(runs, l.PinnedOnly()...)
	runs = slices.DeleteFunc(runs, func(r backends.Record) bool { return health.IsUndoneMark(&r) })
	slices.SortStableFunc(runs, core.NewestFirst)

	l.Pinned = nil
	for _, needed := range health.Decisive(runs) {
		line := EncodeRecord(needed)
		// l.Pinned preserves records that may drop out of l.Recent. The new record r cannot drop
		// out before the next call, so it does not need to be pinned yet.
		if !sameRecord(needed, r) && !slices.Contains(l.Pinned, line) {
			l.Pinned = append(l.Pinned, line)
		}
	}
}

// isOutOfOrder reports whether r ended before the newest recorded run. It returns false if that run
// is dated in the future, because the run would then stay pinned until its date.
func (l *Log) isOutOfOrder(r backends.Record, at Moment) bool {
	if !r.EndedAt.Before(at.Now) { // avoid parsing the records for a result that is on time
		return false
	}

	last := l.lastEnd()
	return r.EndedAt.Before(last) && !health.InFuture(last, at.Now)
}

// PinnedOnly returns the records that are in l.Pinned but no longer in l.Recent. Health checks
// still need them.
func (l *Log) PinnedOnly() (all []backends.Record) {
	for _, line := range l.Pinned {
		r := ParseRecord(line)
		identifiable := r.Token != 0 || health.IsMark(&r)
		if identifiable && l.Newest(func(recent backends.Record) bool { return sameRecord(recent, r) }) == nil {
			all = append(all, r)
		}
	}
	return all
}

// sameRecord reports whether a and b describe the same event. Records written by "lockrun done"
// have no token, so they are compared by owner and time.
func sameRecord(a, b backends.Record) bool {
	return a.Token == b.Token && (a.Token != 0 || (a.Owner == b.Owner && a.EndedAt.Equal(b.EndedAt)))
}
