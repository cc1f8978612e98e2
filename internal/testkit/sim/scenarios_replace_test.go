package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

var (
	watching         = Store{Watches: true}
	watchingTwice    = []Store{watching, watching}
	watchingFallback = []Store{watching, {Role: storeset.Fallback, Watches: true}}
)

// sweepArrivals starts line on a far host, and then on a near host. It tries arrival times that
// fall between all of the far host's requests, and passes each result to check.
func sweepArrivals(t *testing.T, stores []Store, line Run, check func(near Run, result Result)) {
	far, near := line, line
	far.Far, near.Host = 60*ms, "b"

	for near.At = 50 * ms; near.At < 2*s; near.At += 100 * ms {
		result := Play(t, Plan{Stores: stores, Steps: []Step{far, near}})
		if len(result.Violations) > 0 {
			t.Fatalf("%s%v", result.Trace, result.Violations)
		}
		check(near, result)
	}
}

// withProvisionalLeases runs test for each way in which line can need more than one lease.
func withProvisionalLeases(t *testing.T, line Run, test func(t *testing.T, stores []Store, line Run)) {
	line.Replace, line.TTL, line.Job = true, time.Minute, 5*s

	for name, c := range map[string]struct {
		stores []Store
		with   string
	}{
		"--with":      {[]Store{watching}, "shop"},
		"--with-slot": {[]Store{watching}, "shop=2"},
		"two stores":  {watchingTwice, ""},
		"a fallback":  {watchingFallback, ""},
	} {
		if line.With = c.with; line.Attempts == 0 || name != "a fallback" { // a fallback excludes --attempts
			t.Run(fmt.Sprint(name, " ", literal(line)), func(t *testing.T) { test(t, c.stores, line) })
		}
	}
}

func TestHostsThatStartOneTickRunItOnce(t *testing.T) {
	for _, line := range []Run{{Schedule: nightlyAtOne}, {RunID: "id", Attempts: 1}} {
		withProvisionalLeases(t, line, func(t *testing.T, stores []Store, line Run) {
			sweepArrivals(t, stores, line, func(near Run, result Result) {
				if !slices.Equal(slices.Sorted(slices.Values(result.Outcomes)), []string{"skipped", "succeeded"}) {
					t.Errorf("arrival at %v: got %v", near.At, result.Outcomes)
				}
			})
		})
	}
}

func TestNewerReplacerFinishesWheneverItArrives(t *testing.T) {
	for _, line := range []Run{{}, {RunID: "id"}, {RunID: "id", Attempts: 2}, {Schedule: nightlyAtOne, Rerun: true}} {
		withProvisionalLeases(t, line, func(t *testing.T, stores []Store, line Run) {
			sweepArrivals(t, stores, line, func(near Run, result Result) {
				farWasGranted := strings.Index(result.Trace, "(acquired by run1)")
				isNewer := 0 <= farWasGranted && farWasGranted < strings.Index(result.Trace, "run2    Run{")

				if isNewer && (result.Outcomes[0] == "succeeded" || result.Outcomes[1] != "succeeded") {
					t.Errorf("arrival at %v: got %v", near.At, result.Outcomes)
				}
			})
		})
	}
}

func TestReplacerWaitsOnlyForTheProvisionalLeaseOfADeadHost(t *testing.T) {
	const provisionalTTL = requestTimeout + s

	line := Run{With: "shop", Schedule: nightlyAtOne, Replace: true, TTL: time.Hour}
	dies, survives := line, line
	dies.Far, dies.Mishap = 60*ms, Mishap{Harm: Kill, After: 310 * ms}
	survives.At, survives.Host = 310*ms, "b"

	result := Play(t, Plan{Stores: []Store{watching}, Steps: []Step{dies, survives}})
	if len(result.Violations) > 0 || !slices.Equal(result.Outcomes, []string{"killed", "succeeded"}) {
		t.Fatalf("%sgot %v", result.Trace, result.Outcomes)
	}

	for _, r := range result.Histories[defaultKey] {
		if r.Holder == "run2" && provisionalTTL-s < r.Waited && r.Waited < provisionalTTL+100*ms {
			return
		}
	}
	t.Errorf("%sthe replacer did not wait until the provisional lease expired: %v", result.Trace, result.Histories[defaultKey])
}

func TestScenariosOfReplacersThatMeet(t *testing.T) {
	stubborn := Run{TTL: 120 * s, Grace: 20 * s, Job: 600 * s, Stubborn: true}

	runScenarios(t, []scenario{
		{"a replacer outlasts the provisional lease of a script that gives up", "succeeded skipped succeeded",
			Plan{Seed: 1486, Stores: []Store{{Latency: 30 * ms}}, Steps: []Step{
				Run{At: 980 * ms, Key: "cdn", Job: 4570 * ms},
				Run{At: 2720 * ms, With: "web cdn", Script: true},
				Run{At: 2767 * ms, Replace: true},
			}}},

		{"a replacer gives up once a script's provisional lease is confirmed", "succeeded skipped",
			Plan{Seed: 1486, Stores: []Store{{Latency: 30 * ms}}, Steps: []Step{
				Run{At: 2720 * ms, With: "web cdn", Script: true, Job: 5 * s},
				Run{At: 2767 * ms, Replace: true},
			}}},

		{"a replacer of an additional key does not finish the job that it stops", "stopped skipped succeeded",
			Plan{Steps: []Step{
				Run{At: 10 * ms, With: "cdn", Job: 5 * s},
				Run{At: 500 * ms},
				Run{At: 600 * ms, Key: "cdn", Replace: true},
			}}},

		{"the newest replacer wins if the first store goes down while it waits", "stopped skipped succeeded",
			Plan{Stores: watchingFallback, Steps: []Step{
				stubborn,
				Run{At: 2 * s, Host: "b", Replace: true, Wait: 600 * s, Job: 5 * s, Mishap: Mishap{Harm: Freeze, After: 500 * ms, For: 10 * s}},
				Run{At: 3 * s, Host: "c", Replace: true, Wait: 600 * s, Job: 5 * s},
				Outage{At: 4 * s, For: 600 * s},
			}}},

		{"a replacer yields in the second store to a newer one that is running without the first", "stopped skipped succeeded",
			Plan{Stores: watchingFallback, Steps: []Step{
				stubborn,
				Run{At: 2 * s, Host: "b", Replace: true, Job: 5 * s, Mishap: Mishap{Harm: Freeze, After: 19 * s, For: 3 * s}},
				Run{At: 3 * s, Host: "c", Replace: true, Job: 10 * s, Mishap: Mishap{Harm: Cut, For: 600 * s}},
			}}},

		{"a replacer yields in the second store to a newer one that has finished without the first", "stopped skipped succeeded",
			Plan{Stores: watchingFallback, Steps: []Step{
				stubborn,
				Run{At: 2 * s, Host: "b", Replace: true, Job: 5 * s, Mishap: Mishap{Harm: Freeze, After: 19 * s, For: 3 * s}},
				Run{At: 3 * s, Host: "c", Replace: true, Mishap: Mishap{Harm: Cut, For: 600 * s}},
			}}},

		{"a replacer does not start ahead of a newer one that waits without the first store", "stopped skipped succeeded",
			Plan{Stores: watchingFallback, Steps: []Step{
				stubborn,
				Run{At: 2 * s, Host: "b", Replace: true, Job: 5 * s},
				Run{At: 3 * s, Host: "c", Far: 60 * ms, Replace: true, Job: 10 * s, Mishap: Mishap{Harm: Cut, For: 600 * s}},
			}}},

		{"a replacer that waits for an additional key does not return as the newest", "stopped skipped succeeded",
			Plan{Steps: []Step{
				Run{With: "shop", Slots: 2, Job: 20 * s},
				Run{At: 2024 * ms, With: "shop", Slots: 2, Replace: true},
				Run{At: 2082 * ms, With: "shop", Replace: true},
			}}},

		{"a replacer that must leave its run id alone overtakes nobody", "stopped succeeded skipped",
			Plan{Stores: []Store{watching}, Steps: []Step{
				Run{Far: 60 * ms, With: "shop=2", RunID: "a", Attempts: 1, Replace: true, Job: 5 * s},
				Run{At: 200 * ms, With: "shop=2", RunID: "b", Attempts: 1, Replace: true},
				Run{At: 250 * ms, With: "shop=2", RunID: "a", Attempts: 1, Replace: true},
			}}},

		{"a replacer outwaits a lock delay that an imprecise clock ends later on an additional key", "stopped skipped skipped succeeded",
			Plan{Seed: 205, Stores: []Store{{Blur: 1 * s}}, Steps: []Step{
				Run{With: "shop cdn", TTL: 60 * s, Delay: 4603 * ms, Job: 20 * s},
				Run{At: 2 * s, Far: 34 * ms, With: "shop cdn", Replace: true},
				Run{At: 2518 * ms, With: "shop cdn", Replace: true},
				Run{At: 2521 * ms, With: "shop cdn", Replace: true},
			}}},

		{"a replacer outwaits a long lock delay on an additional key", "stopped succeeded succeeded",
			Plan{Stores: []Store{watching}, Steps: []Step{
				Run{With: "shop", Slots: 2, Delay: 120 * s, Job: 20 * s},
				Run{At: 2 * s, Slots: 2, Job: 500 * ms},
				Run{At: 2200 * ms, With: "shop", Slots: 2, Replace: true},
			}}},
	})
}

// The two runs may each get one of the keys. The replacer must not then send its final request,
// because the plain run can have both keys by the time that request arrives.
func TestReplacerOutlastsAPlainRunThatContendsForItsKeys(t *testing.T) {
	for seed := range uint64(100) {
		result := Play(t, Plan{Seed: seed, Stores: []Store{{Watches: true, Latency: 5 * ms}}, Steps: []Step{
			Run{Far: 60 * ms, With: "shop", Replace: true},
			Run{At: 177 * ms, Host: "b", With: "shop", Wait: 60 * s, Job: 30 * s},
		}})
		if len(result.Violations) > 0 || result.Outcomes[0] != "succeeded" {
			t.Fatalf("%sgot %v", result.Trace, result.Outcomes)
		}
	}
}
