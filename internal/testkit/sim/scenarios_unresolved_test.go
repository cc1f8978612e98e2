package sim

import (
	"fmt"
	"testing"
	"time"
)

func TestUnresolvedRunsStayListedAfterLaterRuns(t *testing.T) {
	for name, sc := range map[string]struct {
		next   Step
		listed int
	}{
		"a refusal":          {Run{At: 20 * s, RunID: "pay", Attempts: 1}, 1},
		"a failed retry":     {Run{At: 20 * s, RunID: "pay", Attempts: 2, Fails: true}, 1},
		"a successful retry": {Run{At: 20 * s, RunID: "pay", Attempts: 2}, 0},
		"lockrun done":       {Command{At: 20 * s, Verb: Done, RunID: "pay"}, 0},
	} {
		steps := []Step{Run{RunID: "pay", Attempts: 1, Job: 20 * s, Mishap: Mishap{Harm: Kill, After: s}}, sc.next}
		for i := range 50 {
			steps = append(steps, Run{At: time.Duration(40+i) * s, RunID: fmt.Sprint(i), Attempts: 1})
		}

		result := Play(t, Plan{Steps: steps})
		if listed := result.Reached["a run is unresolved"]; listed != sc.listed || len(result.Violations) > 0 {
			t.Errorf("after %s, %d runs are listed, want %d; violations: %v", name, listed, sc.listed, result.Violations)
		}
	}
}
