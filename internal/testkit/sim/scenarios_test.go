package sim

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

const (
	s  = time.Second
	ms = time.Millisecond
)

// scenario is a regression test. The checker must find no violation in plan, and the runs'
// space-separated outcomes must end with the string outcomes.
type scenario struct {
	name     string
	outcomes string
	plan     Plan
}

func runScenarios(t *testing.T, scenarios []scenario) {
	for _, sc := range scenarios {
		t.Run(sc.name, func(t *testing.T) {
			result := Play(t, sc.plan)

			got := strings.Join(result.Outcomes, " ")
			if len(result.Violations) > 0 || !strings.HasSuffix(got, sc.outcomes) {
				t.Errorf("%sgot outcomes: %s\nwant: %s", result.Trace, got, sc.outcomes)
			}
		})
	}
}

// ticks returns runs for n consecutive ticks, started one second apart. The first run fails.
func ticks(n int) (all []Step) {
	for i := range n {
		all = append(all, Run{At: time.Duration(i) * s, RunID: tick(i), Schedule: everyMinute, Fails: i == 0})
	}
	return all
}

func tick(minute int) string {
	return epoch.Add(time.Duration(minute-100) * time.Minute).Format(time.RFC3339)
}

func TestClockScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a standby skips an old tick although an imprecise clock dates the newer tick early", "succeeded skipped",
			Plan{Seed: 10208075, Stores: []Store{{Piecemeal: true, Blur: 1 * s, Offset: 43200000 * s}}, Steps: []Step{
				Run{At: 26074 * ms, Schedule: "*/10 * * * * *"},
				ClockStep{At: 32408 * ms, By: 6282 * ms},
				Run{At: 50265 * ms, Schedule: "*/10 * * * * *"},
				Run{At: 60002 * ms, Schedule: "*/10 * * * * *", CatchUp: 4 * s},
				Run{At: 80001 * ms, Schedule: "*/10 * * * * *", Mishap: Mishap{Harm: "kill", Request: 5}},
				Run{At: 80002 * ms, Schedule: "*/10 * * * * *", CatchUp: 3600 * s, Job: 1790 * ms},
				Run{At: 120625 * ms, Schedule: "*/10 * * * * *"},
				Run{At: 121625 * ms, Schedule: "*/10 * * * * *", Standby: 60 * s},
			}}},

		{"a successor is no duplicate although an imprecise clock dates it before the expiry", "succeeded",
			Plan{Seed: 2026132081, Stores: []Store{{Blur: 1 * s}, {Blur: 250 * ms}}, Steps: []Step{
				Run{},
				Run{Key: "web", Job: 20 * s, Mishap: Mishap{Harm: "freeze-host", After: 273 * ms, For: 15 * s}},
				Run{At: 8 * ms, Hooks: true},
				Run{At: 1 * s, Key: "web", Wait: 60 * s},
				Run{At: 7055 * ms},
				Run{At: 7338 * ms},
				Run{At: 7390 * ms},
				Run{At: 7411 * ms},
				Run{At: 7521 * ms},
				Run{At: 7738 * ms},
				Run{At: 7929 * ms},
			}}},

		{"without the main store, the next store's clock determines that a tick is too old", "skipped",
			Plan{Stores: []Store{{}, {Offset: 500 * day}, {Role: storeset.Fallback}}, Steps: []Step{
				Outage{For: 60 * s},
				Run{At: 37 * s, Schedule: everyTenSeconds, CatchUp: 4 * s},
			}}},

		{"a run is not blocked by its own lease that expired unused", "succeeded",
			Plan{Seed: 32034, Steps: []Step{
				Run{Delay: 12791 * ms},
				ClockStep{At: 1 * ms, By: 9566 * ms},
			}}},

		{"a waiter does not take over a live lease after the clock was set back", "succeeded succeeded",
			Plan{Seed: 1993, Stores: []Store{{Notifies: true}}, Steps: []Step{
				Run{At: 1156 * ms, Job: 7696 * ms},
				Run{At: 2254 * ms, Wait: 3600 * s},
				ClockStep{At: 2947 * ms, By: -12185 * ms},
			}}},

		{"a holder writes its lease again if the clock was set forward", "lost succeeded",
			Plan{Steps: []Step{
				Run{TTL: 30 * s, Job: 60 * s, Mishap: Mishap{Harm: Cut, After: 15 * s, For: 60 * s}},
				ClockStep{At: 2 * s, By: 12 * s},
				Run{At: 20 * s, Wait: 60 * s},
			}}},

		{"a run whose key was removed before its write gets a token above the removed ones", "succeeded succeeded succeeded",
			Plan{Stores: []Store{{Removes: true}}, Steps: []Step{
				Run{},
				Run{At: 1 * s, TTL: 60 * s, Mishap: Mishap{Harm: Freeze, Request: 1, For: 4900 * ms}},
				Run{At: 1100 * ms},
				Command{At: 1200 * ms, Verb: Forget},
				ClockStep{At: 5800 * ms, By: -60 * s},
			}}},

		{"a run that has waited for the store is queued by a clock of one-second precision", "succeeded succeeded succeeded",
			Plan{Seed: 7108436, Stores: []Store{{Piecemeal: true, Blur: 1 * s}}, Steps: []Step{
				Run{At: 16 * ms, Key: "web", Delay: 26391 * ms, Job: 8576 * ms, Mishap: Mishap{Harm: Kill, After: 1307 * ms}},
				Run{At: 114 * ms, Key: "web"},
				Run{At: 232 * ms, Key: "web", Wait: 60 * s},
				Run{At: 281 * ms, Key: "web", Wait: 60 * s},
				Run{At: 498 * ms, Key: "web", Standby: 3600 * s, Mishap: Mishap{Flaky: 40}},
			}}},

		{"a job is dead before its lease ends on a clock that runs fast", "lost succeeded",
			Plan{Stores: []Store{{Watches: true, Drift: 900}}, Steps: []Step{
				Run{TTL: 2700 * s, Job: 3000 * s, Stubborn: true, Mishap: Mishap{Harm: Cut, After: 1 * s, For: 3000 * s}},
				Run{At: 2690 * s, Wait: 60 * s, Job: 5 * s},
			}}},
	})
}

func TestArchiveScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a standby does not rerun a failed tick that has been archived", "skipped",
			Plan{Steps: append(ticks(30), Run{At: 60 * s, RunID: tick(0), Schedule: everyMinute, Standby: 60 * s})}},

		{"a run whose write is delayed finds the done-mark that was archived meanwhile", "succeeded", overtakenRun()},
	})
}

func TestAPlanPrintsAsGoCode(t *testing.T) {
	plan := Plan{Seed: 7, Stores: []Store{{Blur: s}}, Sturdy: true, Steps: []Step{Run{At: 5 * ms, Mishap: Mishap{Harm: Kill}}}}

	want := "Plan{Seed: 7, Stores: []Store{{Blur: 1 * s}}, Sturdy: true, Steps: []Step{\n\tRun{At: 5 * ms, Mishap: Mishap{Harm: \"kill\"}},\n}}"
	if got := plan.String(); got != want {
		t.Errorf("got %s", got)
	}
}

// overtakenRun freezes a run after its first read. Meanwhile another run completes the same run id,
// and enough runs follow for the done-mark to be archived.
func overtakenRun() Plan {
	steps := []Step{Run{RunID: "0", Mishap: Mishap{Harm: Freeze, Request: 1, For: 4 * s}}}
	for n := range 30 {
		steps = append(steps, Run{At: time.Duration(n+1) * 100 * ms, RunID: strconv.Itoa(n)})
	}
	return Plan{Steps: steps}
}

func TestShrinkingCreatesNoDuplicateKey(t *testing.T) {
	for _, plan := range simplifications(Plan{Steps: []Step{Run{Key: "job", With: defaultKey}}}) {
		for _, step := range plan.Steps {
			if r := step.(Run); r.Key == "" && r.With != "" {
				t.Errorf("%v holds one key twice", plan)
			}
		}
	}
}
