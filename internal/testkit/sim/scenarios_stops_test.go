package sim

import "testing"

func TestStopScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"stop ignores a run that holds only one of its keys", "succeeded succeeded",
			Plan{Seed: 7108366, Stores: []Store{{Latency: 5 * ms}}, Steps: []Step{
				Run{At: 93 * ms, With: "cdn", Job: 125 * ms},
				Run{At: 193 * ms, Key: "web", With: "cdn", Wait: 3600 * s, Job: 8039 * ms},
				Command{At: 212 * ms, Verb: Stop, Key: "web"},
			}}},

		{"a run that is stopped before it learns of its lease does not acquire another", "skipped",
			Plan{Steps: []Step{
				Run{Job: 60 * s, Wait: 60 * s, Mishap: Mishap{Harm: Freeze, Request: 2, For: 6100 * ms}},
				Command{At: 1 * s, Verb: Stop},
			}}},
	})
}
