package web

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/unresolved"
)

// maxUnresolvedShown limits the list on the page of a group, which can have any number of keys.
const maxUnresolvedShown = 40

func newestUnresolved(a, b unresolved.Run) int { return b.StartedAt.Compare(a.StartedAt) }

// UnresolvedRun is an unresolved run together with the evidence for resolving it.
type UnresolvedRun struct {
	unresolved.Run
	Record *backends.Record // of the interrupted attempt; nil if the page no longer has it
	Output *Output          // nil for all but the newest runs

	job *Job
}

// selectUnresolved lists the job's unresolved runs, newest first.
func (p *Page) selectUnresolved() {
	runs := slices.SortedStableFunc(slices.Values(p.Job.unresolved), newestUnresolved)

	for i, r := range runs[:min(len(runs), maxUnresolvedShown)] {
		shown := UnresolvedRun{Run: r, Record: p.Job.recordOf(r), job: p.Job}
		if i < maxShownSnapshots {
			// A snapshot can outlive its run's record.
			placeholder := &backends.Record{Key: r.Key, Token: r.Token, Holder: r.Holder, StartedAt: r.StartedAt, Outcome: backends.Crashed}
			shown.Output = p.outputOf(cmp.Or(shown.Record, placeholder))
		}
		p.Unresolved = append(p.Unresolved, shown)
	}
}

func (j *Job) recordOf(run unresolved.Run) *backends.Record {
	for _, r := range j.Runs {
		if r.Key == run.Key && r.RunID == run.RunID && r.StartedAt.Equal(run.StartedAt) {
			return r
		}
	}
	return nil
}

// isFailure reports whether r is the run that caused the job's failing state.
func (r UnresolvedRun) isFailure() bool { return r.Record != nil && r.Record == r.job.Failure() }

// OutputIsKnown reports whether r.Output either has the run's output or proves that none is stored.
// It proves nothing if the output could be in a record that the cache has dropped or shortened.
func (r UnresolvedRun) OutputIsKnown() bool {
	if r.Output == nil {
		return false
	}

	outputs := 0
	for _, run := range r.job.Runs {
		if run.Output != "" {
			outputs++
		}
	}

	recordIsComplete := r.Record != nil && outputs < maxOutputs
	return r.Output.Found() || !r.Reported || recordIsComplete
}

// UnresolvedRemark summarizes the job's unresolved runs, or returns "" if there are none.
func (j *Job) UnresolvedRemark(now time.Time) string {
	if len(j.unresolved) == 0 {
		return ""
	}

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
