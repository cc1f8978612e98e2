package sim

import (
	"testing"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

func TestStoriesOfGuards(t *testing.T) {
	killed := Run{TTL: 2700 * s, Job: 100 * s, Mishap: Mishap{Harm: KillLockrun, After: 3 * s}}
	waiter := Run{At: 1 * s, Wait: 3 * s}

	held, early, named, delayed := killed, killed, killed, killed
	delayed.RunID, delayed.Delay = "1", 20*s
	held.Hold = 60 * s
	early.Mishap = Mishap{Harm: KillLockrun, Request: 2}
	named.RunID = "1"

	tell(t, []story{
		{"a waiter starts at once, on a clock of whole seconds too", "succeeded",
			Plan{Stores: []Store{{Notifies: true, Blur: 1 * s}}, Steps: []Step{killed, waiter}}},

		{"a host of 388f6f7 finds the key free", "succeeded",
			Plan{Steps: []Step{killed, Run{At: 4 * s, Old: true}}}},

		{"and so it does where the store knows who lives, and the guard writes nothing", "succeeded",
			Plan{Stores: []Store{{Witnesses: true}}, Steps: []Step{killed, Run{At: 4 * s, Old: true}}}},

		{"a standby takes over", "succeeded",
			Plan{Steps: []Step{named, Run{At: 1 * s, RunID: "1", Standby: 5 * s}}}},

		{"the minimum hold stays", "skipped succeeded",
			Plan{Steps: []Step{held, Run{At: 10 * s}, Run{At: 61 * s}}}},

		{"a lock delay holds its run id, although the minimum hold lasts longer", "stopped skipped",
			Plan{Steps: []Step{
				Run{RunID: "1", Slots: 2, Hold: 20 * s, Delay: 10 * s, Job: 9 * s},
				Command{At: 1 * s, Verb: Stop},
				Run{At: 6 * s, RunID: "1", Slots: 2},
			}}},

		{"a job that fails by itself has no lock delay for its run id", "failed succeeded",
			Plan{Steps: []Step{
				Run{RunID: "1", Slots: 2, Hold: 20 * s, Delay: 10 * s, Fails: true},
				Run{At: 4 * s, RunID: "1", Slots: 2},
			}}},

		{"a lock delay holds an old host off too, and a standby outwaits it", "skipped succeeded",
			Plan{Stores: []Store{{Witnesses: true}}, Steps: []Step{delayed, Run{At: 22 * s, Old: true}, Run{At: 22 * s, RunID: "1", Standby: 9 * s}}}},

		{"a lease ends whose answer lockrun did not live to see", "succeeded",
			Plan{Steps: []Step{early, Run{At: 1 * s}}}},

		{"all stores are freed", "succeeded",
			Plan{Stores: []Store{{}, {}, {Role: storeset.Fallback}}, Steps: []Step{killed, Run{At: 4 * s}}}},

		{"a store that is down for a moment is tried again", "succeeded",
			Plan{Steps: []Step{killed, Outage{At: 2 * s, For: 3 * s}, Run{At: 7 * s}}}},
	})
}
