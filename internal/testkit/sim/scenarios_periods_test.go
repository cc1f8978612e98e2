package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// Whether two runs collide depends on the delays of their requests, so each plan is played with
// several seeds.
const collisionSeeds = 4

func TestARunGivesUpIfItsTickHasNotStarted(t *testing.T) {
	poll := Run{At: 60 * s, Key: "poll", With: "shop", RunID: "1", Wait: 1 * s, Standby: 600 * s}
	nightly := Run{Key: "nightly", With: "shop", TTL: 60 * s, Job: 200 * s}

	onThreeHosts := func(change func(*Run), others ...Step) []Step {
		line := poll
		change(&line)
		for _, line.Host = range []string{"a", "b", "c"} {
			others = append(others, line)
		}
		return others
	}
	unchanged := func(*Run) {}

	// The simulator lifts a pause once all jobs have ended.
	unrelated := Run{TTL: 60 * s, Job: 200 * s}
	// The interrupted attempt precedes the three runs, so none of them is its standby.
	interrupted := Run{Key: "poll", RunID: "1", Job: 9 * s, Mishap: Mishap{Harm: Term, After: 1 * s}}

	for name, plan := range map[string]Plan{
		"--with":                {Steps: onThreeHosts(unchanged, nightly)},
		"no --wait":             {Steps: onThreeHosts(func(r *Run) { r.Wait = 0 }, nightly)},
		"--with-slot":           {Steps: onThreeHosts(func(r *Run) { r.With = "shop=2" }, nightly)},
		"--catch-up":            {Steps: onThreeHosts(func(r *Run) { r.RunID, r.Schedule, r.CatchUp = "", everyMinute, 600*s }, nightly)},
		"a paused shared key":   {Steps: onThreeHosts(unchanged, Command{Verb: Pause, Key: "shop"}, unrelated)},
		"an earlier attempt":    {Steps: onThreeHosts(unchanged, nightly, interrupted)},
		"a slow store":          {Stores: []Store{{Latency: 200 * ms}}, Steps: onThreeHosts(unchanged, nightly)},
		"--with and two stores": {Stores: []Store{{}, {}}, Steps: onThreeHosts(unchanged, nightly)},
		"a second store holds the key": {Stores: []Store{{}, {Role: storeset.Fallback}},
			Steps: onThreeHosts(func(r *Run) { r.With = "" }, Outage{For: 20 * s}, Run{Key: "poll", TTL: 60 * s, Job: 200 * s})},
	} {
		t.Run(name, func(t *testing.T) {
			for plan.Seed = range uint64(collisionSeeds) {
				result := Play(t, plan)

				last := result.Outcomes[len(result.Outcomes)-3:]
				if len(result.Violations) > 0 || !slices.Equal(last, []string{"skipped", "skipped", "skipped"}) {
					t.Fatalf("seed %d: outcomes %v, violations %v", plan.Seed, result.Outcomes, result.Violations)
				}
			}
		})
	}
}

// In each plan, the standby arrives while the first run's lease is provisional. That run is then
// interrupted, and another job holds the shared key for longer than --wait.
func TestAStandbyTakesOverBehindABusySharedKey(t *testing.T) {
	// After an outage or a slow handover, the standby would be the first to get the shared key.
	pause := func(at time.Duration) Step { return Command{At: at, Verb: Pause, Key: "shop"} }

	for name, c := range map[string]struct {
		stores      []Store
		wait, after time.Duration // after is when the first run receives SIGTERM
		faults      []Step
	}{
		"an interruption within --wait":      {wait: 3 * s, after: 1 * s},
		"an immediate interruption":          {wait: 3 * s, after: 100 * ms},
		"an interruption after --wait":       {wait: 3 * s, after: 5 * s},
		"no --wait":                          {after: 100 * ms},
		"a store with notifications":         {stores: []Store{{Notifies: true}}, wait: 3 * s, after: 100 * ms},
		"a store that is polled":             {stores: []Store{{}}, wait: 3 * s, after: 1 * s},
		"a slow store":                       {stores: []Store{{Watches: true, Latency: 200 * ms}}, wait: 3 * s, after: 2500 * ms, faults: []Step{pause(1200 * ms)}},
		"two stores":                         {stores: []Store{{Watches: true}, {Watches: true}}, wait: 3 * s, after: 100 * ms},
		"an interruption during an outage":   {wait: 3 * s, after: 1 * s, faults: []Step{pause(40 * ms), Outage{At: 80 * ms, For: 20 * s}}},
		"an interruption in a silent outage": {wait: 3 * s, after: 1 * s, faults: []Step{pause(40 * ms), Outage{At: 80 * ms, For: 20 * s, Silent: true}}},
	} {
		t.Run(name, func(t *testing.T) {
			if c.stores == nil {
				c.stores = []Store{{Watches: true}}
			}
			latency := max(ms, c.stores[0].Latency)

			first := Run{Key: "poll", With: "shop", RunID: "1", TTL: 60 * s, Wait: c.wait, Standby: 600 * s, Job: 30 * s}
			standby := first
			first.Mishap = Mishap{Harm: Term, After: c.after}
			standby.At, standby.Host = 2*latency, "b"
			nightly := Run{At: 30*ms + 4*latency, Key: "shop", TTL: 60 * s, Wait: 600 * s, Job: 80 * s}

			takeovers := 0
			for seed := range uint64(collisionSeeds) {
				result := Play(t, Plan{Seed: seed, Stores: c.stores, Steps: append([]Step{first, standby, nightly}, c.faults...)})
				if len(result.Violations) > 0 {
					t.Fatalf("seed %d: %v", seed, result.Violations)
				}
				takeovers += result.Reached["a standby with several keys takes over after --wait"]
			}

			if takeovers < collisionSeeds/2 {
				t.Errorf("only %d of %d seeds reach the takeover", takeovers, collisionSeeds)
			}
		})
	}
}

// While the second store is down, the hosts take provisional leases in the first store in turn. They
// must all remain, because one of them starts the tick when the second store recovers.
func TestStandbysOutwaitAnOutageOfTheSecondStore(t *testing.T) {
	for seed := range uint64(collisionSeeds) {
		plan := Plan{Seed: seed, Stores: []Store{{Watches: true}, {}}, Steps: []Step{Outage{Store: 1, For: 180 * s, Silent: true}}}
		for _, host := range []string{"a", "b", "c", "d", "e"} {
			plan.Steps = append(plan.Steps, Run{At: 1 * s, Host: host, RunID: "1", Wait: 30 * s, Standby: 600 * s, Job: 5 * s})
		}

		result := Play(t, plan)
		if len(result.Violations) > 0 || slices.Contains(result.Outcomes, "skipped") {
			t.Fatalf("seed %d: outcomes %v, violations %v", seed, result.Outcomes, result.Violations)
		}
	}
}

func TestWaitLimitScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a run that met a provisional lease and a pause gives up on the second store at its next tick", "unavailable unavailable",
			Plan{Stores: twoStores, Strict: true, Steps: []Step{
				Outage{At: 30 * s, Store: 1, For: time.Hour, Silent: true},
				Run{At: 60 * s, Schedule: "* * * * *", TTL: 600 * s, Wait: 30 * s, Standby: 7200 * s},
				Run{At: 60900 * ms, Host: "b", Schedule: "* * * * *", TTL: 600 * s, Wait: 30 * s, Standby: 7200 * s},
				Command{At: 66 * s, Verb: Pause, For: 2 * s},
			}}},
	})
}
