package sim

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

var (
	twoStores    = []Store{{}, {}}
	withLocal    = []Store{{Latency: 20 * ms}, {Local: true, Latency: 20 * ms}}
	withRecord   = []Store{{}, {Role: storeset.Record}}
	withFallback = []Store{{}, {Role: storeset.Fallback, Local: true}}

	killed = Mishap{Harm: Kill, After: 1 * s}
)

func TestMultipleStoreScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"after data loss, no store has the leases of all jobs that use the slots", "lost succeeded succeeded",
			Plan{Seed: 10303468, Stores: []Store{{Piecemeal: true}, {Local: true, Piecemeal: true}}, Steps: []Step{
				Run{At: 180002 * ms},
				Run{At: 180002 * ms, Host: "c", Slots: 2, Job: 2 * s},
				Run{At: 180008 * ms, Host: "c", Slots: 3},
				Run{At: 180008 * ms, Slots: 3, Job: 6452 * ms},
				Outage{At: 180011 * ms, For: 180 * ms, Loses: 180011 * ms},
			}}},

		{"a manual run that waits for its second store does not end the key's schedule", "succeeded succeeded",
			Plan{Stores: []Store{{}, {}}, Steps: []Step{
				Run{Schedule: everyTenSeconds},
				Outage{At: 3 * s, Store: 1, For: 90 * s},
				Run{At: 16 * s, Wait: 3600 * s},
			}}},

		{"a standby skips a run id that is done only in the record store", "succeeded done",
			Plan{Stores: withRecord, Steps: []Step{
				Run{RunID: "r", TTL: 20 * s, Job: 2 * s, Mishap: Mishap{Harm: Cut, After: 1 * s, For: 100 * s}},
				Run{At: 500 * ms, RunID: "r", Standby: 60 * s},
			}}},

		{"a script that gives up after an unlock keeps its other lease for the TTL", "lost skipped succeeded",
			Plan{Stores: []Store{{}, {Local: true}}, Steps: []Step{
				Run{Host: "b", Script: true, Job: 8 * s},
				Command{At: 3800 * ms, Verb: Unlock},
				Run{At: 5 * s, Host: "b"},
				Run{At: 11 * s, Host: "b"},
			}}},

		{"a lease that the store has lost blocks all slots", "succeeded skipped",
			Plan{Seed: 9301020, Stores: []Store{{Latency: 30 * ms}}, Steps: []Step{
				Run{At: 104 * ms, Slots: 2, Job: 129 * ms},
				Run{At: 195 * ms, Slots: 3},
				Outage{At: 221 * ms, Loses: 221 * ms},
			}}},

		{"an unresponsive store leaves time for the final request to the other store", "unavailable succeeded succeeded",
			Plan{Seed: 35249, Stores: []Store{{}, {Latency: 30 * ms}}, Steps: []Step{
				Run{RunID: "id0"},
				Run{At: 3 * ms, RunID: "id4", Standby: 6259 * ms, Anyway: true},
				Outage{At: 18 * ms, Store: 1, For: 11367 * ms, Silent: true},
				Run{At: 1003 * ms, RunID: "id0", Standby: 3600 * s, Job: 61 * s},
			}}},

		{"a store that responds at the last moment does not make the other count as down", "",
			Plan{Seed: 36587, Stores: []Store{{}, {Local: true}, {Role: storeset.Fallback, Local: true}}, Steps: []Step{
				Run{At: 10771 * ms, Schedule: everyTenSeconds, Job: 521 * ms, Mishap: Mishap{Flaky: 40}},
				Run{At: 10964 * ms, Host: "b"},
			}}},

		{"a waiter that has queued in the fallback is ordered by the fallback's clock", "succeeded succeeded succeeded succeeded",
			Plan{Seed: 34294, Stores: []Store{{}, {Role: storeset.Fallback, Latency: 5 * ms, Offset: 3 * s}}, Steps: []Step{
				Run{At: 1 * ms, Key: "left"},
				Outage{At: 18 * ms, For: 473 * ms, Silent: true, Loses: 680 * ms},
				Run{At: 1001 * ms, Key: "left", With: "right", Wait: 3600 * s},
				Run{At: 2001 * ms, Key: "right", Job: 9538 * ms},
				Run{At: 3001 * ms, Key: "right", With: "left", Wait: 3600 * s},
			}}},

		{"a host whose local store is paused does not make other hosts skip", "skipped succeeded",
			Plan{Stores: withLocal, Steps: []Step{
				Command{Verb: Pause},
				Command{At: 1 * s, Host: "b", Verb: Resume},
				Run{At: 5 * s, RunID: "r"},
				Run{At: 5050 * ms, Host: "b", RunID: "r"},
			}}},

		{"a host that dies with one of its two leases does not make other runs skip", "killed succeeded",
			Plan{Stores: twoStores, Steps: []Step{
				Outage{Store: 1, For: 3 * s},
				Run{At: 1 * ms, TTL: 600 * s, Mishap: killed},
				Run{At: 4 * s},
			}}},

		{"a done-mark in the second store counts while the first is down", "succeeded done",
			Plan{Stores: twoStores, Steps: []Step{
				Run{RunID: "r"},
				Outage{At: 1 * s, For: 60 * s},
				Run{At: 2 * s, RunID: "r", Anyway: true},
			}}},

		{"the first store provides mutual exclusion while the second is down", "succeeded skipped",
			Plan{Stores: twoStores, Steps: []Step{
				Outage{Store: 1, For: 60 * s},
				Run{At: 1 * s, Job: 30 * s, Anyway: true},
				Run{At: 10 * s, Anyway: true},
			}}},

		{"a pause still applies when the main store goes down for maintenance", "succeeded skipped",
			Plan{Stores: withFallback, Steps: []Step{
				Run{},
				Command{At: 1 * s, Verb: Pause, All: true},
				Outage{At: 2 * s, For: 60 * s},
				Run{At: 3 * s},
			}}},

		{"a run without a lock skips a run id that is done in the record store", "succeeded done",
			Plan{Stores: withRecord, Steps: []Step{
				Outage{For: 60 * s},
				Run{At: 1 * s, RunID: "r", Anyway: true},
				Run{At: 3 * s, RunID: "r", Anyway: true},
			}}},

		{"a pause in the record store also applies", "skipped",
			Plan{Stores: withRecord, Steps: []Step{
				Command{Verb: Pause},
				Outage{At: 2 * s, For: 60 * s},
				Run{At: 3 * s, Anyway: true},
			}}},
	})
}

// A run that holds a lease in only the first of two stores starts no job, so a tick that passes
// meanwhile counts as missed rather than skipped.
func TestATickIsMissedWhileTheSecondStoreIsDown(t *testing.T) {
	result := Play(t, Plan{Stores: twoStores, Strict: true, Steps: []Step{
		Run{Schedule: everyTenSeconds},
		Outage{At: 1 * s, Store: 1, For: 25 * s, Silent: true},
		Run{At: 16 * s, Schedule: everyTenSeconds},
		Run{At: 40 * s, Schedule: everyTenSeconds},
	}})

	if len(result.Violations) > 0 {
		t.Error(result.Trace)
	}
}

func TestWaiterScenarios(t *testing.T) {
	// The third run's wait time ends while it is behind a dead waiter, whose queue entry was
	// renewed more recently than the third run's.
	overdue := func(standby time.Duration) Plan {
		return Plan{Stores: []Store{{Watches: true}}, Steps: []Step{
			Run{TTL: 60 * s, Job: 12 * s},
			Run{At: 1 * s, Wait: 60 * s, Mishap: Mishap{Harm: Kill, After: 10500 * ms}},
			Run{At: 4 * s, RunID: "r", Wait: 9 * s, Standby: standby, Job: 5 * s},
			Run{At: 15 * s, Wait: 60 * s, Job: 5 * s},
		}}
	}

	runScenarios(t, []scenario{
		{"a standby that meets a waiter in an outage does not wait past its next tick", "unavailable unavailable unavailable",
			Plan{Seed: 9505781, Stores: []Store{{}, {}}, Strict: true, Steps: []Step{
				Outage{At: 644858 * ms, Store: 1, For: 3600 * s},
				Run{At: 3900016 * ms},
				Run{At: 3900023 * ms, Schedule: "*/5 * * * *", Standby: 7200 * s},
				Run{At: 3900639 * ms, Schedule: "*/5 * * * *"},
			}}},

		{"a standby that is blocked by a waiter, and then by its own tick, stands by", "succeeded succeeded succeeded",
			Plan{Seed: 4308, Stores: []Store{{Watches: true, Blur: 1 * s}, {}}, Steps: []Step{
				Run{At: 395 * ms, Schedule: everyTenSeconds, Hold: 4693 * ms, Script: true},
				Run{At: 3413 * ms, Schedule: everyTenSeconds, Standby: 9429 * ms, Rerun: true},
				Run{At: 4423 * ms, Schedule: everyTenSeconds, Standby: 2046 * ms, Rerun: true},
			}}},

		{"a run keeps its queue position until a dead waiter expires", "succeeded killed succeeded succeeded", overdue(0)},
		{"a standby keeps its queue position until a dead waiter expires", "succeeded killed succeeded succeeded", overdue(60 * s)},

		{"a standby waits for the expiry of a lease that the store has lost", "lost succeeded",
			Plan{Steps: []Step{
				Run{RunID: "r", TTL: 60 * s, Job: 100 * s},
				Run{At: 1 * s, RunID: "r", Standby: 600 * s},
				Outage{At: 3 * s, For: 1 * s, Loses: 3 * s},
			}}},

		{"a waiter does not run without a lock while the lease that it saw may be held", "succeeded succeeded",
			Plan{Steps: []Step{
				Run{TTL: 60 * s, Job: 15 * s},
				Run{At: 1 * s, Wait: 600 * s, Anyway: true},
				Outage{At: 2 * s, For: 12 * s},
			}}},

		{"a waiter does not run without a lock if its wait ends before the lease that it saw", "succeeded unavailable",
			Plan{Steps: []Step{
				Run{TTL: 120 * s, Job: 35 * s},
				Run{At: 1 * s, Wait: 10 * s, Anyway: true},
				Outage{At: 2 * s, For: 30 * s},
			}}},

		{"a waiter runs without a lock once the lease that it saw must have expired", "lost succeeded",
			Plan{Steps: []Step{
				Run{Job: 100 * s},
				Run{At: 1 * s, Wait: 600 * s, Anyway: true},
				Outage{At: 2 * s, For: 100 * s},
			}}},

		{"a standby waits for the minimum hold of a crashed run", "killed succeeded",
			Plan{Steps: []Step{
				Run{RunID: "r", Job: 5 * s, Hold: 30 * s, Mishap: killed},
				Run{At: 10 * s, RunID: "r", Standby: 60 * s},
			}}},

		{"a run with a run id waits for a dead waiter to expire", "succeeded killed succeeded",
			Plan{Steps: []Step{
				Run{Job: 3 * s},
				Run{At: 500 * ms, Wait: 60 * s, Mishap: killed},
				Run{At: 4 * s, RunID: "r"},
			}}},
	})
}

func TestReplaceScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a replacer that was frozen does not stop a newer replacer", "stopped skipped succeeded",
			Plan{Steps: []Step{
				Run{Job: 100 * s},
				Run{At: 2 * s, Replace: true, Mishap: Mishap{Harm: Freeze, After: 100 * ms, For: 20 * s}},
				Run{At: 18 * s, Replace: true, Job: 20 * s},
			}}},

		{"a replacer that released its lease during an outage does not overtake itself", "succeeded",
			Plan{Stores: twoStores, Steps: []Step{
				Outage{Store: 1, For: 12 * s},
				Run{At: 100 * ms, Replace: true, Wait: 600 * s},
			}}},

		{"a replacer with a run id does not stop the jobs in other slots", "succeeded stopped succeeded",
			Plan{Steps: []Step{
				Run{Slots: 3, Job: 20 * s},
				Run{At: 1 * s, RunID: "r", Slots: 3, Job: 20 * s},
				Run{At: 2 * s, RunID: "r", Slots: 3, Replace: true},
			}}},

		{"a replacer runs before the waiters instead of stopping each of them", "stopped succeeded succeeded succeeded",
			Plan{Steps: []Step{
				Run{Job: 100 * s},
				Run{At: 1 * s, Wait: 600 * s, Job: 5 * s},
				Run{At: 2 * s, Wait: 600 * s, Job: 5 * s},
				Run{At: 3 * s, Replace: true},
			}}},

		{"a replacer stops the job in one slot, and not the script in an older one", "succeeded stopped succeeded",
			Plan{Steps: []Step{
				Run{Slots: 2, Script: true, Job: 30 * s},
				Run{At: 1 * s, Slots: 2, Job: 30 * s},
				Run{At: 2 * s, Slots: 2, Replace: true},
			}}},

		{"a replacer that gives up does not block other runs", "succeeded interrupted succeeded",
			Plan{Steps: []Step{
				Run{Script: true, Job: 3 * s},
				Run{At: 1 * s, Replace: true, Wait: 60 * s, Mishap: Mishap{Harm: Term, After: 1 * s}},
				Run{At: 4 * s},
			}}},
	})
}
