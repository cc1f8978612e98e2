package sim

import "testing"

func TestAStandbyOutwaitsAStoreErrorBeforeItFallsBack(t *testing.T) {
	plan := func(says StoreError) Plan {
		return Plan{Stores: withFallback, Steps: []Step{
			Run{RunID: "r", TTL: 60 * s, Job: 20 * s},
			Run{At: 1 * s, Host: "b", RunID: "r", Standby: 600 * s},
			Outage{At: 2 * s, For: 200 * s, Says: says},
		}}
	}

	runScenarios(t, []scenario{{"an expired certificate", "", plan(Certificate)}, {"a rejected password", "", plan(Login)}})
}
