package sim

import "testing"

// The failure of one store must not change what a run concludes about a healthy store.
func TestScenariosOfOneFailingStore(t *testing.T) {
	runScenarios(t, []scenario{
		{"a healthy store is not dropped because the other store used up the timeout", "succeeded succeeded skipped",
			Plan{Seed: 39502350, Stores: []Store{{Piecemeal: true, Latency: 30 * ms}, {}}, Steps: []Step{
				Run{At: 5 * ms, With: "web cdn", Wait: 60 * s},
				Run{At: 11 * ms, Key: "web"},
				Run{At: 12 * ms, Key: "job1", With: "db web cdn", Wait: 411 * ms, Anyway: true},
				Outage{At: 14 * ms, Store: 1, For: 211 * ms, Silent: true},
			}}},

		{"a repeated report does not mistake the successor for a duplicate", "lost succeeded",
			Plan{Seed: 39501233, Stores: []Store{{Watches: true, Blur: 1 * s}, {}}, Steps: []Step{
				Run{Job: 5 * s},
				Run{At: 257 * ms, Wait: 60 * s, Anyway: true},
				Outage{At: 503 * ms, Store: 1, For: 14934 * ms, Says: "starting"},
			}}},
	})
}
