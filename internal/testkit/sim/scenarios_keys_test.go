package sim

import (
	"fmt"
	"strings"
	"testing"
)

func TestAdditionalKeyScenarios(t *testing.T) {
	var everyOrder []Step
	for _, keys := range []string{"a b c", "a c b", "b a c", "b c a", "c a b", "c b a"} {
		everyOrder = append(everyOrder, Run{Key: keys[:1], With: keys[2:], Wait: 60 * s, Job: 1 * s})
	}

	runScenarios(t, []scenario{
		{"a waiter that moves to another key forgets the lease that the store has lost", "lost succeeded succeeded",
			Plan{Seed: 10307198, Stores: []Store{{Blur: 250 * ms}}, Steps: []Step{
				Run{At: 37 * ms, Key: "cdn", With: "web", Job: 3066 * ms},
				Run{At: 198 * ms, Key: "web", With: "db cdn", Wait: 60 * s},
				Outage{At: 412 * ms, Loses: 412 * ms},
				Run{At: 467 * ms, Job: 114 * ms},
			}}},

		{"runs that name their keys in every order all finish", strings.TrimSpace(strings.Repeat("succeeded ", 6)), Plan{Steps: everyOrder}},

		{"a refusal uses no attempt", "succeeded skipped succeeded",
			Plan{Steps: []Step{
				Run{Key: "cdn", Job: 2 * s},
				Run{At: 1 * s, With: "cdn", RunID: "r", Attempts: 1},
				Run{At: 3 * s, With: "cdn", RunID: "r", Attempts: 1},
			}}},

		{"a key is unlocked while its run still lacks the others", "succeeded succeeded succeeded",
			Plan{Seed: 20086, Stores: []Store{{Piecemeal: true, Latency: 30 * ms}}, Steps: []Step{
				Run{At: 2 * ms, Key: "cdn", With: "web db", Wait: 4373 * ms, Hooks: true},
				Run{At: 17 * ms},
				Run{At: 17 * ms, Key: "cdn", With: "web db"},
				Command{At: 19 * ms, Verb: Unlock, Key: "cdn"},
			}}},

		{"a run on an additional key is skipped", "succeeded skipped",
			Plan{Steps: []Step{
				Run{With: "cdn", Job: 2 * s},
				Run{At: 1 * s, Key: "cdn"},
			}}},

		{"the guard releases all keys", "killed succeeded",
			Plan{Steps: []Step{
				Run{With: "cdn", TTL: 600 * s, Job: 9 * s, Mishap: Mishap{Harm: KillLockrun, After: 1 * s}},
				Run{At: 2 * s, Key: "cdn"},
			}}},
	})
}

func TestAdditionalKeyFaultScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a script releases an additional key in the second store, although it was unlocked in the first", "lost succeeded",
			Plan{Stores: withLocal, Steps: []Step{
				Run{Host: "c", Key: "job", With: "cdn", TTL: 60 * s, Script: true, Job: 3 * s},
				Command{At: 1 * s, Verb: Unlock, Key: "cdn"},
				Run{At: 6 * s, Host: "c", Key: "cdn"},
			}}},

		{"a crash is reported although another job has held the key since", "killed succeeded succeeded succeeded",
			Plan{Steps: []Step{
				Run{Job: 9 * s, Mishap: killed},
				Run{At: 10 * s, Key: "deploy", With: "db"},
				Run{At: 11 * s},
				Run{At: 12 * s},
			}}},
	})
}

func TestAdditionalKeyReplaceScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a run that is stopped before its job starts leaves no record under an additional key", "skipped unavailable",
			Plan{Seed: 9306214, Steps: []Step{
				Run{At: 1092 * ms, Key: "job", With: "cdn web db", Wait: 60 * s, Replace: true, Mishap: Mishap{Harm: Freeze, Request: 8, For: 18 * s}},
				Run{At: 2441 * ms, Replace: true},
				Outage{At: 6502 * ms, For: 8 * s},
			}}},

		{"a replacer keeps its position when it moves to the queue of an additional key", "stopped succeeded succeeded succeeded",
			Plan{Stores: []Store{{Notifies: true}}, Steps: []Step{
				Run{Key: "job", Job: 60 * s, Stubborn: true},
				Run{At: 100 * ms, Key: "job", With: "cdn", Wait: 60 * s, Replace: true},
				Run{At: 200 * ms, Key: "job", With: "cdn", Wait: 60 * s, Job: 5 * s},
				Run{At: 300 * ms, Key: "cdn", Job: 20 * s},
			}}},

		{"a replacer that waits for an additional key does not block its own key", "succeeded succeeded stopped",
			Plan{Stores: []Store{{Notifies: true}}, Steps: []Step{
				Run{Key: "cdn", Job: 5 * s},
				Run{At: 1 * s, Key: "job", With: "cdn", Wait: 60 * s, Replace: true},
				Run{At: 2 * s, Key: "job", Job: 60 * s},
			}}},
	})
}

// An additional key stores no record of a release, so nothing corrects a waiter that wrongly
// concludes that the store lost a renewal. The seed determines the clock's errors.
func TestAnImpreciseClockIsNotMistakenForALostRenewal(t *testing.T) {
	for seed := range uint64(10) {
		runScenarios(t, []scenario{{fmt.Sprint("seed ", seed), "succeeded succeeded",
			Plan{Seed: seed, Stores: []Store{{Notifies: true, Latency: 5 * ms, Blur: 1 * s}}, Steps: []Step{
				Run{Key: "job", With: "cdn", Job: 1 * s},
				Run{At: 500 * ms, Key: "cdn", Wait: 3 * s},
			}}}})
	}
}

func TestAdditionalKeyClockScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a waiter does not mistake a clock that was set back for a lost renewal", "succeeded succeeded",
			Plan{Stores: []Store{{Notifies: true}}, Steps: []Step{
				Run{Key: "job", With: "cdn", Job: 1500 * ms},
				ClockStep{At: 100 * ms, By: -8 * s},
				Run{At: 300 * ms, Key: "cdn", Wait: 4 * s},
			}}},
	})
}

func TestAdditionalKeyLimitationScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a run that failed to release a key overtakes a waiter", "succeeded succeeded succeeded",
			Plan{Seed: 9404150, Steps: []Step{
				Run{At: 2317 * ms, Job: 1845 * ms},
				Run{At: 2416 * ms, With: "web", Wait: 60 * s},
				Run{At: 4126 * ms, With: "web cdn", Wait: 3600 * s, Mishap: Mishap{Flaky: 20}},
			}}},
	})
}
