package web

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/unresolved"
)

// maxUnresolvedShown limits the list on the page of a group, which can have any number of keys.
const maxUnresolvedShown = 40

func newestUnresolved(a, b unresolved.Run) int { return b.StartedAt.Compare(a.StartedAt) }

// UnresolvedRuns returns the runs to list on the job's page, newest first. It omits a run that is shown as the job's failure.
func (j *Job) UnresolvedRuns() []unresolved.Run {
	if j.keys == 0 {
		return j.facts(j.Key).OtherUnresolved()
	}

	runs := slices.SortedFunc(slices.Values(j.unresolved), newestUnresolved)
	return runs[:min(len(runs), maxUnresolvedShown)]
}

// RecordOf returns the record of the interrupted attempt, or nil if the page no longer has it.
func (j *Job) RecordOf(run unresolved.Run) *backends.Record {
	for _, r := range j.Runs {
		if r.Key == run.Key && r.RunID == run.RunID && r.StartedAt.Equal(run.StartedAt) {
			return r
		}
	}
	return nil
}

// unresolvedRemark summarizes the job's unresolved runs, of which there must be at least one.
func (j *Job) unresolvedRemark(now time.Time) string {
	when := moment(slices.MinFunc(j.unresolved, newestUnresolved).StartedAt, now)
	if len(j.unresolved) == 1 {
		return "1 unresolved run, started " + when
	}
	return fmt.Sprintf("%d unresolved runs, of which the most recent started %s", len(j.unresolved), when)
}

func (p *Page) countUnresolved() (n int) {
	for _, j := range p.Jobs {
		n += len(j.unresolved)
	}
	return n
}
