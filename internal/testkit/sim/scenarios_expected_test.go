package sim

import (
	"testing"
	"time"
)

// These scenarios resemble a lost run and a false warning, but are correct behaviour that the
// checker must accept.
func TestScenariosThatResembleViolations(t *testing.T) {
	catchUp := func(at time.Duration) Run { return Run{At: at, Schedule: everyMinute, CatchUp: time.Hour} }

	runScenarios(t, []scenario{
		{"a tick that was due during a pause is not caught up", "succeeded skipped succeeded",
			Plan{Strict: true, Steps: []Step{
				catchUp(60 * s),
				Command{At: 90 * s, Verb: Pause, All: true, For: 60 * s},
				catchUp(120 * s),
				catchUp(180 * s),
			}}},

		{"a frozen host's expired lease counts as interrupted, even if that host later runs without a lock", "failed succeeded",
			Plan{Steps: []Step{
				Run{RunID: "x", Rerun: true, Anyway: true, Job: 1 * s, Fails: true, Mishap: Mishap{Harm: FreezeHost, Request: 2, For: 17 * s}},
				Run{At: 1 * s, Host: "b", RunID: "x", Wait: 60 * s},
			}}},
	})
}
