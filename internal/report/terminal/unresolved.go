package terminal

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/unresolved"
)

// OtherUnresolved returns the job's unresolved runs, except the one that [Adviser.Choices] already
// covers as its failure.
func (j Job) OtherUnresolved() []unresolved.Run {
	return slices.DeleteFunc(slices.Clone(j.Unresolved), func(r unresolved.Run) bool {
		return j.Health == health.Failed && j.Overdue == nil && j.Last.RunID == r.RunID
	})
}

// ChoicesToResolve returns the ways to resolve a run. There are none while another attempt is
// running.
func (a Adviser) ChoicesToResolve(j Job, r unresolved.Run) []Choice {
	switch {
	case r.RunningOn != "":
		return nil
	case j.FailedByDuplicate() && j.Last.RunID == r.RunID:
		return []Choice{choose(ifWorkIsDone, "", a.MarkDone(j.Key, r.RunID))}
	}
	return []Choice{a.toRun(ifSafeToRepeat, j, r.Schedule, r.RunID, r.Attempts+1), choose(ifWorkIsDone, "", a.MarkDone(j.Key, r.RunID))}
}

// unresolvedReport returns a paragraph for each unresolved run of a key. It does not check whether
// a run has output, because searching the history for each run could make a monitor time out.
func unresolvedReport(e *core.Entry, advise *checkAdviser) (paragraphs []string) {
	v := health.Evaluate(e)
	j := jobOf(e, v)
	for _, r := range j.OtherUnresolved() {
		lines := heading(e.Key, v.About, "has an unresolved run: "+shownKey(r.RunID))
		lines = append(lines, fmt.Sprintf("started on %s %s", r.Holder, ago(r.StartedAt, e.At)),
			"the run was interrupted and has no attempt left, so its work may be incomplete")

		if r.RunningOn != "" {
			lines = append(lines, "the job is running again on "+r.RunningOn)
		}
		lines = append(lines, choose("to see any stored output of this run", "", advise.Logs(e.Key, r.Token)).lines()...)
		for _, c := range advise.ChoicesToResolve(j, r) {
			lines = append(lines, advise.format(c)...)
		}
		paragraphs = append(paragraphs, strings.Join(oneLineEach(lines), "\n"+indent))
	}
	return paragraphs
}
