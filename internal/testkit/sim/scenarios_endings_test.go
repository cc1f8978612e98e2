package sim

import (
	"testing"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

func TestCancelledJobScenarios(t *testing.T) {
	job := Run{RunID: "1", Job: 5 * s, Obliging: true, Mishap: Mishap{Harm: Term, After: 2 * s}}
	standby := Run{At: 1 * s, RunID: "1", Standby: 60 * s}

	trusted, unnamed, payment, last := job, job, job, standby
	trusted.Trusts, unnamed.RunID, payment.Attempts, last.Attempts = true, "", 1, 1

	runScenarios(t, []scenario{
		{"a standby restarts a job that exits 0 after SIGTERM", "failed succeeded", Plan{Steps: []Step{job, standby}}},
		{"it does not if no attempt is left", "failed skipped", Plan{Steps: []Step{payment, last}}},
		{"--trust-exit-code counts the exit code", "succeeded done", Plan{Steps: []Step{trusted, standby}}},
		{"so does a run without a run id", "succeeded", Plan{Steps: []Step{unnamed}}},
	})
}

func TestUnansweredReleaseScenarios(t *testing.T) {
	job := Run{TTL: 600 * s, Job: 2 * s}
	next := Run{At: 30 * s}

	withKey := job
	withKey.With = "web"

	runScenarios(t, []scenario{
		{"the key is free soon after the outage", "succeeded succeeded",
			Plan{Steps: []Step{job, Outage{At: 1 * s, For: 10 * s}, next}}},
		{"so is an additional key", "succeeded succeeded",
			Plan{Steps: []Step{withKey, Outage{At: 1 * s, For: 10 * s, Silent: true}, Run{At: 75 * s, Key: "web"}}}},
		{"so is the key in a second store", "succeeded succeeded",
			Plan{Stores: []Store{{}, {}}, Steps: []Step{job, Outage{At: 1 * s, Store: 1, For: 10 * s}, next}}},
		{"so is the key in a fallback store", "succeeded succeeded",
			Plan{Stores: []Store{{}, {Role: storeset.Fallback}}, Steps: []Step{job, Outage{At: 1 * s, Store: 1, For: 10 * s}, next}}},
	})
}
