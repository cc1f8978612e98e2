package health

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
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
// nil. runs must be sorted newest first.
func OpenDuplicate(runs []backends.Record) *backends.Record {
	for i := range runs {
		d := &runs[i]
		closes := func(r backends.Record) bool { return r.Outcome == backends.Succeeded && JobRan(&r) && follows(&r, d) }

		if HadDuplicate(d) && !slices.ContainsFunc(runs[:i], closes) {
			return d
		}
	}
	return nil
}

// recentDuplicate returns the duplicated run that makes the job unhealthy, or nil.
func recentDuplicate(e *backends.Entry) *backends.Record {
	if d := OpenDuplicate(e.Recent); d != nil && e.At.Sub(d.EndedAt) < duplicatePeriod {
		return d
	}
	return nil
}

// FailedByDuplicate reports whether the job's failure is a run that had a duplicate.
func (v Verdict) FailedByDuplicate() bool { return v.Health == Failed && HadDuplicate(v.Last) }
