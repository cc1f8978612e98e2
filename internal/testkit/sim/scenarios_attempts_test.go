package sim

import "testing"

func TestOverlappingAttemptScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a run warns of an attempt that was interrupted after a later attempt had failed", "lost failed succeeded",
			Plan{Seed: 57902504, Stores: []Store{{}}, Steps: []Step{
				Run{At: 7133 * ms, RunID: "x", TTL: 240 * s, Job: 89222 * ms},
				Outage{At: 21103 * ms, Loses: 21103 * ms},
				Run{At: 23312 * ms, RunID: "x", Fails: true},
				Run{At: 153320 * ms, RunID: "x"},
			}}},
	})
}

func TestOutageAtStartScenarios(t *testing.T) {
	scheduled := func(host string) Run {
		return Run{At: 60 * s, Host: host, Schedule: everyMinute, Standby: 3600 * s, Job: 1 * s}
	}

	runScenarios(t, []scenario{
		{"an unacknowledged grant reuses the attempt number of a start that the store lost", "lost unavailable succeeded",
			Plan{Seed: 10201946, Stores: []Store{{}}, Steps: []Step{
				Run{At: 1 * ms, Schedule: "*/10 * * * * *", TTL: 12 * s, Job: 6628 * ms},
				Run{At: 2 * ms, Schedule: "*/10 * * * * *", Mishap: Mishap{Flaky: 20}},
				Run{At: 17 * ms, Schedule: "*/10 * * * * *", Standby: 3600 * s},
				Outage{At: 19 * ms, For: 247 * ms, Silent: true, Loses: 1959 * ms},
			}}},

		{"only a run with a wait time survives the outage", "unavailable succeeded",
			Plan{Steps: []Step{
				Outage{For: 15 * s},
				Run{At: 1 * s},
				Run{At: 2 * s, Wait: 60 * s},
			}}},

		{"a run waits for the store no longer than its wait time", "unavailable",
			Plan{Steps: []Step{
				Outage{For: 30 * s, Silent: true},
				Run{At: 1 * s, Wait: 20 * s},
			}}},

		{"a standby keeps the tick at which it started, and the next tick runs too", "succeeded succeeded",
			Plan{Steps: []Step{
				Outage{At: 55 * s, For: 51 * s},
				scheduled("a"),
				Run{At: 120 * s, Schedule: everyMinute},
			}}},

		{"a scheduled run gives up at its next tick", "unavailable unavailable",
			Plan{Steps: []Step{
				Outage{At: 55 * s, For: 70 * s},
				scheduled("a"),
				scheduled("b"),
			}}},

		{"a scheduled run gives up at its next tick if only its second store is down", "unavailable unavailable",
			Plan{Stores: twoStores, Steps: []Step{
				Outage{At: 55 * s, Store: 1, For: 90 * s},
				scheduled("a"),
				scheduled("b"),
			}}},

		{"a standby is not skipped for a job that has ended during the outage", "succeeded succeeded",
			Plan{Seed: 2, Steps: []Step{
				Run{At: 40 * s, Schedule: everyMinute, TTL: 60 * s, Job: 15 * s, Mishap: Mishap{Harm: Cut, After: 10 * s, For: 22 * s}},
				Outage{At: 50 * s, For: 20 * s},
				scheduled("b"),
			}}},

		{"a standby that was refused after an outage survives a lost response", "succeeded",
			Plan{Seed: 1828, Stores: []Store{{Latency: 5 * ms}}, Steps: []Step{
				Run{At: 62087 * ms, Hold: 9250 * ms},
				Run{At: 69502 * ms, Replace: true, Mishap: Mishap{Harm: "kill-lockrun", After: 1829 * ms}},
				Run{At: 76303 * ms, RunID: "1999-12-31T22:50:00Z", Standby: 3600 * s, Mishap: Mishap{Flaky: 20}},
				ClockStep{At: 77151 * ms, By: -3301 * ms},
				Run{At: 77643 * ms, Schedule: everyMinute, Hold: 6111 * ms},
			}}},

		{"a run with --on-unavailable does not wait for the store", "succeeded",
			Plan{Steps: []Step{
				Outage{For: 600 * s},
				Run{At: 1 * s, Wait: 60 * s, Anyway: true},
			}}},
	})
}

func TestAttemptScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a standby does not rerun a crashed last attempt", "killed skipped succeeded",
			Plan{Steps: []Step{
				Run{RunID: "r", Attempts: 1, Job: 5 * s, Mishap: killed},
				Run{At: 500 * ms, RunID: "r", Attempts: 1, Standby: 60 * s},
				Run{At: 20 * s, RunID: "r", Attempts: 2},
			}}},

		{"a lease in only one of two stores uses no attempt", "killed succeeded",
			Plan{Stores: twoStores, Steps: []Step{
				Outage{Store: 1, For: 10 * s},
				Run{At: 1 * s, RunID: "r", Attempts: 1, Mishap: Mishap{Harm: Kill, After: 4 * s}},
				Run{At: 20 * s, RunID: "r", Attempts: 1},
			}}},
	})
}
