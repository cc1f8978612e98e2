package sim

import (
	"testing"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

func TestDoneMarkScenarios(t *testing.T) {
	payment := Run{RunID: "pay", Attempts: 1, Job: 20 * s, Mishap: Mishap{Harm: Kill, After: s}}
	again := Run{At: 30 * s, RunID: "pay", Attempts: 1}
	mark := Command{At: 10 * s, Verb: Done, RunID: "pay"}

	runScenarios(t, []scenario{
		{"done is refused while a catch-up briefly holds the tick", "succeeded",
			Plan{Seed: 10200099, Stores: []Store{{Watches: true, Piecemeal: true, Latency: 30 * ms}, {Piecemeal: true, Offset: 43200000 * s}}, Steps: []Step{
				Run{At: 110865 * ms, Schedule: "*/10 * * * * *", Job: 30 * s, Mishap: Mishap{Harm: "kill-lockrun", After: 10804 * ms}},
				Run{At: 120798 * ms, Schedule: "*/10 * * * * *", CatchUp: 10 * s, Wait: 60 * s},
				Command{At: 121589 * ms, Verb: "done", RunID: "2000-01-01T00:02:00Z"},
			}}},

		{"a crashed payment is marked as done", "killed done", Plan{Steps: []Step{payment, mark, again}}},

		{"a payment whose done-mark is removed still has no attempt left", "killed skipped",
			Plan{Steps: []Step{payment, mark, Command{At: 20 * s, Verb: Forget, RunID: "pay"}, again}}},

		{"done does not count as an attempt", "succeeded",
			Plan{Steps: []Step{mark, Command{At: 20 * s, Verb: Forget, RunID: "pay"}, again}}},

		{"a run that holds the key cannot be marked as done", "failed succeeded",
			Plan{Steps: []Step{Run{RunID: "pay", Job: 20 * s, Fails: true}, mark, Run{At: 30 * s, RunID: "pay"}}}},

		{"done also writes to the fallback", "done",
			Plan{Stores: []Store{{}, {Role: storeset.Fallback, Local: true}},
				Steps: []Step{mark, Outage{At: 20 * s, For: 60 * s}, Run{At: 30 * s, RunID: "pay"}}}},

		{"done does not count as a run, so the first catch-up still runs its own tick", "succeeded",
			Plan{Steps: []Step{
				Command{At: 9601 * ms, Verb: Done, RunID: "pay"},
				Run{At: 45310 * ms, Schedule: everyTenSeconds, CatchUp: 10 * s},
			}}},

		{"the done-mark of a tick that never started survives archiving", "done",
			Plan{Steps: append(ticks(30), Command{At: 1500 * ms, Verb: Done, RunID: tick(-5)},
				Run{At: 60 * s, RunID: tick(-5), Schedule: everyMinute})}},
	})
}

func TestCheckerDetectsALostDoneMark(t *testing.T) {
	result := Play(t, Plan{Steps: []Step{Command{Verb: Done, RunID: "r"}, wipeStore{At: s}, Run{At: 2 * s, RunID: "r"}}})
	if !result.Breaks(DoneOnce) {
		t.Error(result.Trace)
	}
}
