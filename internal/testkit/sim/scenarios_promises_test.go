package sim

import (
	"fmt"
	"testing"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

var withSharedFallback = []Store{{}, {Role: storeset.Fallback}}

// promiseScenarios exercise the promises that few seeds or none reach. Each mutant plays them before
// the fixed seeds.
var promiseScenarios = []scenario{
	{"two slots admit two jobs", "succeeded succeeded skipped",
		Plan{Steps: []Step{Run{Slots: 2, Job: 5 * s}, Run{At: 1 * s, Slots: 2, Job: 5 * s}, Run{At: 2 * s, Slots: 2}}}},

	{"a job that is cut off ends within its lease", "lost",
		Plan{Steps: []Step{Run{Job: 60 * s, Mishap: Mishap{Harm: Cut, After: 1 * s, For: 60 * s}}}}},

	{"the job of a frozen lockrun ends within its lease", "lost",
		Plan{Steps: []Step{Run{Job: 60 * s, Mishap: Mishap{Harm: Freeze, After: 1 * s, For: 30 * s}}}}},

	{"a rival stops a job whose lease the store has lost", "lost succeeded",
		Plan{Steps: []Step{Run{TTL: 600 * s, Job: 150 * s}, Outage{At: 1 * s, Loses: 2 * s}, Run{At: 2 * s, TTL: 600 * s, Job: 90 * s}}}},

	{"a job outlasts a short rival", "succeeded succeeded",
		Plan{Steps: []Step{Run{TTL: 600 * s, Job: 5 * s}, Outage{At: 1 * s, Loses: 2 * s}, Run{At: 2 * s}}}},

	{"a job without a rival outlasts the loss of its lease", "succeeded",
		Plan{Steps: []Step{Run{TTL: 600 * s, Job: 70 * s}, Outage{At: 1 * s, Loses: 2 * s}}}},

	{"a repeated release waits after the fallback store has rejected the password", "succeeded",
		Plan{Stores: []Store{{}, {Role: storeset.Fallback}}, Steps: []Step{
			Run{Job: 120 * s}, Outage{At: 17 * s, Store: 1, For: 180 * s, Says: "login"}}}},

	{"a short lease is released although a repetition is lost", "succeeded succeeded",
		Plan{Steps: []Step{Run{TTL: 60 * s, Job: 2 * s}, Outage{At: 1 * s, For: 10 * s, Silent: true}, Run{At: 33 * s}}}},

	{"a repeated release doubles its timeout during a long stall", "succeeded succeeded",
		Plan{Steps: []Step{Run{TTL: 2700 * s, Job: 2 * s}, Outage{At: 1 * s, For: 200 * s, Silent: true}, Run{At: 250 * s}}}},

	{"the last repetition ends with the lease", "succeeded succeeded",
		Plan{Steps: []Step{Run{TTL: 120 * s, Job: 2 * s}, Outage{At: 1 * s, For: 200 * s, Silent: true}, Run{At: 210 * s}}}},

	{"a run gives up during an outage", "unavailable",
		Plan{Steps: []Step{Outage{For: 60 * s}, Run{At: 1 * s}}}},

	{"a run id is done even if its key is paused", "succeeded done",
		Plan{Steps: []Step{Run{RunID: "r"}, Command{At: 1 * s, Verb: Pause}, Run{At: 2 * s, RunID: "r"}}}},

	{"a crash uses up the only attempt", "killed skipped",
		Plan{Steps: []Step{Run{RunID: "r", Attempts: 1, Job: 5 * s, Mishap: killed}, Run{At: 12 * s, RunID: "r", Attempts: 1}}}},

	{"a standby restarts a run that a shutdown interrupted", "failed succeeded",
		Plan{Steps: []Step{Run{RunID: "r", Job: 5 * s, Mishap: Mishap{Harm: Term, After: 1 * s}}, Run{At: 500 * ms, RunID: "r", Standby: 60 * s}}}},

	{"a standby leaves a failed run", "failed skipped",
		Plan{Steps: []Step{Run{RunID: "r", Job: 1 * s, Fails: true}, Run{At: 500 * ms, RunID: "r", Standby: 60 * s}}}},

	{"an interrupted tick and the missed ticks are caught up", "succeeded killed succeeded succeeded succeeded succeeded",
		Plan{Steps: []Step{
			Run{Schedule: everyTenSeconds},
			Run{At: 10 * s, Schedule: everyTenSeconds, Job: 5 * s, Mishap: killed},
			Run{At: 40 * s, Schedule: everyTenSeconds, CatchUp: 35 * s},
		}}},

	{"a token increases after the clock was set back", "succeeded succeeded",
		Plan{Steps: []Step{Run{}, ClockStep{At: 1 * s, By: -60 * s}, Run{At: 2 * s}}}},

	{"a token increases after data loss", "succeeded succeeded",
		Plan{Steps: []Step{Run{}, Outage{At: 1 * s, Loses: 2 * s}, Run{At: 2 * s}}}},

	{"the store's clock determines the lease and the tick", "succeeded",
		Plan{Stores: []Store{{Offset: 3600 * s}}, Steps: []Step{Run{Schedule: everyMinute}}}},

	{"waiters start in arrival order", "succeeded succeeded succeeded succeeded succeeded succeeded",
		Plan{Steps: []Step{
			Run{Job: 6 * s},
			Run{At: 1 * s, Wait: 60 * s, Job: 1 * s},
			Run{At: 2 * s, Wait: 60 * s, Job: 1 * s},
			Run{At: 3 * s, Wait: 60 * s, Job: 1 * s},
			Run{At: 4 * s, Wait: 60 * s, Job: 1 * s},
			Run{At: 6010 * ms, Wait: 60 * s, Job: 1 * s},
		}}},

	{"waiters for the same keys in opposite order both start", "succeeded succeeded succeeded succeeded",
		Plan{Steps: []Step{
			Run{Key: "left", Job: 5 * s},
			Run{At: 1 * s, Key: "left", With: "right", Wait: 600 * s},
			Run{At: 2 * s, Key: "right", Job: 8 * s},
			Run{At: 3 * s, Key: "right", With: "left", Wait: 600 * s},
		}}},

	{"a run that is refused one key leaves the other free", "succeeded skipped succeeded",
		Plan{Steps: []Step{Run{Key: "cdn", Job: 5 * s}, Run{At: 1 * s, With: "cdn"}, Run{At: 2 * s}}}},

	{"a run without a lock does not wait for recovery", "succeeded",
		Plan{Steps: []Step{Outage{For: 60 * s}, Run{At: 1 * s, Wait: 30 * s, Anyway: true}}}},

	{"a rejected password leads to the fallback store", "succeeded",
		Plan{Stores: withFallback, Steps: []Step{Outage{For: 60 * s, Says: Login}, Run{At: 1 * s, Wait: 30 * s}}}},

	{"a store that needs migration does not lead to the fallback store", "unavailable",
		Plan{Stores: withFallback, Steps: []Step{Outage{For: 60 * s, Says: Outdated}, Run{At: 1 * s}}}},

	{"a misconfigured host does not use the fallback store", "unavailable",
		Plan{Stores: withFallback, Steps: []Step{Outage{For: 60 * s, Says: Misconfigured}, Run{At: 1 * s}}}},

	{"a job that has fallen back excludes a run that reaches the main store, even if it crashes later", "killed skipped",
		Plan{Stores: withSharedFallback, Steps: []Step{
			Outage{For: 10 * s},
			Run{At: 1 * s, Job: 60 * s, Mishap: Mishap{Harm: Kill, After: 30 * s}},
			Run{At: 15 * s, Host: "b"},
		}}},

	{"an unresponsive fallback store delays runs briefly", "succeeded succeeded",
		Plan{Stores: withFallback, Steps: []Step{
			Outage{Store: 1, For: 600 * s, Silent: true},
			Run{At: 1 * s, TTL: 600 * s},
			Run{At: 2 * s, Key: "web", TTL: 2 * s},
		}}},

	{"a pause in the record store holds during an outage", "skipped",
		Plan{Stores: withRecord, Steps: []Step{Command{Verb: Pause}, Outage{At: 2 * s, For: 60 * s}, Run{At: 3 * s, Anyway: true}}}},

	{"a waiter outwaits the pause that it saw", "succeeded",
		Plan{Stores: withFallback, Steps: []Step{
			Command{Verb: Pause, For: 30 * s},
			Run{At: 1 * s, Host: "b", Wait: 60 * s},
			Outage{At: 2 * s, For: 60 * s},
		}}},

	{"a waiter outwaits the lease that it saw in its fallback store", "succeeded unavailable",
		Plan{Stores: withFallback, Steps: []Step{
			Outage{For: 10 * s},
			Run{At: 1 * s, TTL: 600 * s, Job: 100 * s},
			Run{At: 12 * s, Wait: 30 * s},
			Outage{At: 15 * s, Store: 1, For: 60 * s},
		}}},

	{"a standby outwaits the lease of its own run", "lost succeeded",
		Plan{Stores: withFallback, Steps: []Step{
			Run{RunID: "r", Job: 20 * s},
			Run{At: 1 * s, Host: "b", RunID: "r", Standby: 40 * s},
			Outage{At: 2 * s, For: 60 * s},
		}}},

	{"missed ticks are not caught up while the main store is down", "succeeded succeeded",
		Plan{Stores: withFallback, Steps: []Step{
			Run{Schedule: everyMinute},
			Outage{At: 170 * s, For: 50 * s},
			Run{At: 180 * s, Schedule: everyMinute, CatchUp: 600 * s},
		}}},
}

func TestPromiseScenarios(t *testing.T) { runScenarios(t, promiseScenarios) }

// violatedInScenario reports whether one of promiseScenarios violates rule, and prints the first
// violation.
func violatedInScenario(t *testing.T, rule Rule) bool {
	for _, sc := range promiseScenarios {
		for _, v := range Play(t, sc.plan).Violations {
			if v.Rule == rule {
				fmt.Printf("scenario %q: %v\n", sc.name, v)
				return true
			}
		}
	}
	return false
}
