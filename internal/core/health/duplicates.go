package health

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// duplicatePeriod limits how long a duplicate makes a job unhealthy. A service or a one-off job may
// never have the later success that would end that state.
const duplicatePeriod = 24 * time.Hour

// HadDuplicate reports whether another run overlapped or repeated the job of r.
func HadDuplicate(r *backends.Record) bool { return reason.IsDuplicate(r.Reason) }

// follows reports whether r is later than the duplicated run d. The duplicate itself is not: it
// began before d ended, or has the same run id.
func follows(r, d *backends.Record) bool {
	sameRun := d.RunID != "" && r.RunID == d.RunID
	return r.StartedAt.After(d.EndedAt) && !sameRun
}

// OpenDuplicate returns the newest run that had a duplicate and that no success has followed, or
// nil. runs must be sorted newest first. It disregards acknowledgements, because they fire no hook.
func OpenDuplicate(runs []backends.Record) *backends.Record {
	return openDuplicate(runs, HadDuplicate)
}

// openDuplicate is like [OpenDuplicate], for the runs that counts accepts.
func openDuplicate(runs []backends.Record, counts func(*backends.Record) bool) *backends.Record {
	for i := range runs {
		d := &runs[i]
		closes := func(r backends.Record) bool { return r.Outcome == backends.Succeeded && JobRan(&r) && follows(&r, d) }

		if counts(d) && !slices.ContainsFunc(runs[:i], closes) {
			return d
		}
	}
	return nil
}

// AwaitsAcknowledgement reports whether r had a duplicate that no operator has acknowledged.
func AwaitsAcknowledgement(r *backends.Record) bool {
	return HadDuplicate(r) && !reason.IsAcknowledged(r.Reason)
}

// Completes reports whether r, which may be d itself, has completed the work of the duplicated run
// d.
func Completes(r, d *backends.Record) bool {
	later := r.Token >= d.Token || (IsMark(r) && !IsUndoneMark(r))
	return later && r.RunID == d.RunID && r.Outcome == backends.Succeeded
}

// resolution returns the record that completed the work of d, if d had a duplicate that an operator
// has acknowledged. Otherwise it returns nil.
func resolution(d *backends.Record, runs []backends.Record) *backends.Record {
	if !HadDuplicate(d) || !reason.IsAcknowledged(d.Reason) {
		return nil
	}
	if i := slices.IndexFunc(runs, func(r backends.Record) bool { return Completes(&r, d) }); i >= 0 {
		return &runs[i]
	}
	return nil
}

// unresolvedDuplicate is like [OpenDuplicate], but skips the runs that have a [resolution].
func unresolvedDuplicate(runs []backends.Record) *backends.Record {
	return openDuplicate(runs, func(d *backends.Record) bool { return HadDuplicate(d) && resolution(d, runs) == nil })
}

// withoutResolvedFailures returns e without the failures that a [resolution] covers: the duplicated
// run itself, and a concurrent run of its run id.
func withoutResolvedFailures(e *core.Entry) *core.Entry {
	rest := *e
	for i := range e.Recent {
		d := &e.Recent[i]
		if resolution(d, e.Recent) == nil {
			continue
		}

		rest.Recent = slices.DeleteFunc(slices.Clone(rest.Recent), func(r backends.Record) bool {
			isRival := d.RunID != "" && r.RunID == d.RunID && r.Token > d.Token && r.StartedAt.Before(d.EndedAt)
			return r.Outcome.Bad() && (r.Token == d.Token || isRival)
		})
	}
	return &rest
}

// recentDuplicate returns the duplicated run that makes the job unhealthy, or nil.
func recentDuplicate(e *core.Entry) *backends.Record {
	if d := unresolvedDuplicate(e.Recent); d != nil && e.At.Sub(d.EndedAt) < duplicatePeriod {
		return d
	}
	return nil
}

// FailedByDuplicate reports whether the job's failure is a run that had a duplicate.
func (v Verdict) FailedByDuplicate() bool { return v.Health == Failed && HadDuplicate(v.Last) }
