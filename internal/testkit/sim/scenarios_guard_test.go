package sim

import (
	"testing"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

func TestGuardScenarios(t *testing.T) {
	killed := Run{TTL: 2700 * s, Job: 100 * s, Mishap: Mishap{Harm: KillLockrun, After: 3 * s}}
	waiter := Run{At: 1 * s, Wait: 3 * s}

	held, early, named, delayed := killed, killed, killed, killed
	delayed.RunID, delayed.Delay = "1", 20*s
	held.Hold = 60 * s
	early.Mishap = Mishap{Harm: KillLockrun, Request: 2}
	named.RunID = "1"

	runScenarios(t, []scenario{
		{"a waiter starts immediately, even with a clock of one-second precision", "succeeded",
			Plan{Stores: []Store{{Notifies: true, Blur: 1 * s}}, Steps: []Step{killed, waiter}}},

		{"the next run finds the key free", "succeeded",
			Plan{Steps: []Step{killed, Run{At: 4 * s}}}},

		{"the next run finds the key free without a write by the guard, if the store detects dead holders", "succeeded",
			Plan{Stores: []Store{{Witnesses: true}}, Steps: []Step{killed, Run{At: 4 * s}}}},

		{"a standby takes over", "succeeded",
			Plan{Steps: []Step{named, Run{At: 1 * s, RunID: "1", Standby: 5 * s}}}},

		{"the minimum hold still applies", "skipped succeeded",
			Plan{Steps: []Step{held, Run{At: 10 * s}, Run{At: 61 * s}}}},

		{"a lock delay blocks its run id, although the minimum hold lasts longer", "stopped skipped",
			Plan{Steps: []Step{
				Run{RunID: "1", Slots: 2, Hold: 20 * s, Delay: 10 * s, Job: 9 * s},
				Command{At: 1 * s, Verb: Stop},
				Run{At: 6 * s, RunID: "1", Slots: 2},
			}}},

		{"an ordinary failure starts no lock delay for its run id", "failed succeeded",
			Plan{Steps: []Step{
				Run{RunID: "1", Slots: 2, Hold: 20 * s, Delay: 10 * s, Fails: true},
				Run{At: 4 * s, RunID: "1", Slots: 2},
			}}},

		{"a lock delay blocks the next run, and a standby waits for its end", "skipped succeeded",
			Plan{Stores: []Store{{Witnesses: true}}, Steps: []Step{delayed, Run{At: 22 * s}, Run{At: 22 * s, RunID: "1", Standby: 9 * s}}}},

		{"a lease is released even if lockrun died before receiving the grant", "succeeded",
			Plan{Steps: []Step{early, Run{At: 1 * s}}}},

		{"the lease is released in every store", "succeeded",
			Plan{Stores: []Store{{}, {}, {Role: storeset.Fallback}}, Steps: []Step{killed, Run{At: 4 * s}}}},

		{"the release is retried after a brief outage", "succeeded",
			Plan{Steps: []Step{killed, Outage{At: 2 * s, For: 3 * s}, Run{At: 7 * s}}}},
	})
}
