package sim

import (
	"fmt"
	"testing"
)

func TestLateReportScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a run whose grant response was lost skips a tick that a late report has since marked as done", "succeeded done killed",
			Plan{Seed: 10201675, Stores: []Store{{}}, Steps: []Step{
				Command{At: 36711 * ms, Verb: "pause"},
				Run{At: 40004 * ms, Wait: 60 * s, Job: 2020 * ms},
				Command{At: 51715 * ms, Verb: "pause", For: 28147 * ms},
				Run{At: 70003 * ms, Wait: 60 * s, Job: 865 * ms},
				Run{At: 80001 * ms, Schedule: "*/10 * * * * *", Wait: 60 * s, Job: 571 * ms, Mishap: Mishap{Harm: "cut", After: 3321 * ms, For: 15448 * ms}},
				Run{At: 80002 * ms, Schedule: "*/10 * * * * *", Wait: 60 * s, Mishap: Mishap{Flaky: 40}},
				Run{At: 80372 * ms, Wait: 60 * s, Mishap: Mishap{Harm: "kill-lockrun", After: 278 * ms}},
			}}},

		{"a run with --catch-up keeps waiting if it cannot give an unused lease back", "succeeded done done succeeded",
			Plan{Seed: 47301899, Stores: []Store{{Watches: true}}, Steps: []Step{
				Command{At: 57436 * ms, Verb: "pause", For: 15525 * ms},
				Run{At: 60003 * ms, Schedule: everyTenSeconds, Slots: 2, Wait: 60 * s, Job: 15090 * ms},
				Run{At: 60344 * ms, Schedule: everyTenSeconds, Slots: 2, Wait: 60 * s},
				Run{At: 70584 * ms, Schedule: everyTenSeconds, CatchUp: 10 * s, Slots: 2, Wait: 60 * s, Mishap: Mishap{Flaky: 20}},
			}}},

		{"a run waits for a late report before concluding that no attempt is left", "succeeded done",
			Plan{Steps: []Step{
				Run{RunID: "x", Attempts: 1, Job: 2 * s},
				Run{At: 500 * ms, Host: "b", RunID: "x", Attempts: 1, Standby: 600 * s},
				Outage{At: 1 * s, For: 20 * s},
			}}},

		{"a standby waits for a late report on the embedded store, although another job has taken the slot", "succeeded succeeded done done done",
			Plan{Seed: 7109729, Stores: []Store{{Witnesses: true}}, Steps: []Step{
				Run{RunID: "id0", TTL: 12 * s, Job: 61 * s},
				Run{At: 2 * ms, Wait: 3600 * s},
				Run{At: 1010 * ms, RunID: "id0", Standby: 3600 * s},
				Run{At: 1011 * ms, RunID: "id0", Standby: 3600 * s},
				Run{At: 1012 * ms, RunID: "id0", Standby: 3600 * s},
				Outage{At: 60 * s, For: 14211 * ms, Silent: true},
			}}},

		{"a late report does not count a tick during pause --all as missed", "succeeded skipped",
			Plan{Steps: []Step{
				Run{At: 4 * s, Schedule: everyTenSeconds, TTL: 12 * s, Job: 2 * s, Mishap: Mishap{Harm: Cut, After: 1800 * ms, For: 8 * s}},
				Command{At: 6500 * ms, Verb: Pause, All: true},
				Run{At: 9300 * ms, Schedule: everyTenSeconds},
				Command{At: 12 * s, Verb: Pause},
			}}},
	})
}

// The disk is full when the job ends. Once space is available, the result report races with the
// waiter, so the test tries outages of several lengths.
func TestTheEmbeddedStoreTreatsAReportingHolderAsAlive(t *testing.T) {
	for full := 10 * s; full < 14*s; full += 370 * ms {
		runScenarios(t, []scenario{{fmt.Sprint(full), "succeeded done",
			Plan{Stores: []Store{{Witnesses: true}}, Steps: []Step{
				Run{RunID: "x", Job: 2 * s},
				Outage{At: 1 * s, For: full, ReadOnly: true},
				Run{At: 3 * s, RunID: "x", Wait: 60 * s},
			}}}})
	}
}

func TestReportDeadlineScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a report that hangs is resent before a short lease expires", "done succeeded",
			Plan{Seed: 1230878464, Stores: []Store{{Witnesses: true}}, Steps: []Step{
				Run{At: 5 * ms, RunID: "id0", Replace: true},
				Run{At: 5 * ms, RunID: "id0", TTL: 5 * s, Job: 967 * ms},
				Outage{At: 9 * ms, For: 1762 * ms, Silent: true},
			}}},

		{"a report whose second try hangs too is resent before a short lease expires", "succeeded done",
			Plan{Stores: []Store{{Watches: true}}, Steps: []Step{
				Run{RunID: "x", TTL: 5 * s, Job: 1500 * ms},
				Run{At: 300 * ms, RunID: "x", Standby: 3600 * s, Mishap: Mishap{Harm: Freeze, After: 1 * s, For: 2500 * ms}},
				Outage{At: 1490 * ms, For: 2 * s, Silent: true},
			}}},

		{"a holder whose password is rejected reports for as long as a late standby waits", "succeeded done",
			Plan{Steps: []Step{
				Run{RunID: "x", TTL: 60 * s, Wait: 30 * s, Standby: 30 * s, Job: 5 * s},
				Outage{At: 4 * s, For: 140 * s, Says: Login},
				Run{At: 35 * s, RunID: "x", TTL: 60 * s, Wait: 30 * s, Standby: 30 * s},
			}}},

		{"after a brief rejection, a standby takes over before the next tick", "killed succeeded succeeded",
			Plan{Steps: []Step{
				Run{At: 60 * s, Schedule: everyMinute, TTL: 15 * s, Standby: 7200 * s, Job: 10 * s, Mishap: Mishap{Harm: Kill, After: 3 * s}},
				Run{At: 61 * s, Host: "b", Schedule: everyMinute, TTL: 15 * s, Standby: 7200 * s, Job: 10 * s},
				Outage{At: 62 * s, For: 6 * s, Says: Login},
				Run{At: 120 * s, Schedule: everyMinute, TTL: 15 * s, Standby: 7200 * s, Job: 10 * s},
			}}},

		{"a lease that is unlocked before its grant is confirmed counts as an interrupted attempt", "done succeeded succeeded",
			Plan{Seed: 64200512, Stores: []Store{{Blur: 1 * s}}, Steps: []Step{
				Program{},
				Run{At: 2 * ms, RunID: "id0", Slots: 2},
				Run{At: 3 * ms, Slots: 3},
				Run{At: 3 * ms, RunID: "id0", Standby: 570 * ms},
				Command{At: 4 * ms, Verb: Unlock},
			}}},
	})
}
