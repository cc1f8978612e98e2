package sim

import (
	"fmt"
	"testing"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// Whether the waiter's last request hangs until its limit depends on that limit.
func TestAWaiterNeverStartsBesideTheHolderThatItSaw(t *testing.T) {
	for name, stores := range map[string][]Store{"one store": nil, "fallback": withFallback, "record": withRecord, "two stores": {{}, {Local: true}}} {
		for wait := 9 * s; wait <= 20*s; wait += s {
			runScenarios(t, []scenario{{fmt.Sprint(name, " ", wait), "succeeded unavailable",
				Plan{Stores: stores, Steps: []Step{
					Run{TTL: 600 * s, Job: 60 * s},
					Run{At: 1 * s, Host: "b", Wait: wait, Anyway: true},
					Outage{At: 3 * s, For: 40 * s, Silent: true},
				}}}})
		}
	}
}

func TestSeenLeaseScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a waiter remembers the lease on a key for which it is not queued", "succeeded lost unavailable",
			Plan{Steps: []Step{
				Run{Key: "web", TTL: 600 * s, Job: 100 * s},
				Run{At: 1 * s, Job: 100 * s},
				Run{At: 2 * s, With: "web", Wait: 60 * s, Anyway: true},
				Outage{At: 3 * s, For: 90 * s},
			}}},

		{"a waiter remembers a lease after a pause in another store took it out of the queue", "succeeded unavailable",
			Plan{Stores: withRecord, Steps: []Step{
				Run{TTL: 600 * s, Job: 100 * s},
				Run{At: 1 * s, Wait: 60 * s, Anyway: true},
				Outage{At: 3 * s, For: 90 * s},
				Command{At: 4 * s, Verb: Pause, For: 20 * s},
			}}},

		{"a waiter remembers a minimum hold", "succeeded unavailable",
			Plan{Steps: []Step{
				Run{Hold: 120 * s},
				Run{At: 1 * s, Wait: 60 * s, Anyway: true},
				Outage{At: 3 * s, For: 90 * s},
			}}},

		{"a waiter remembers a lock delay", "killed unavailable",
			Plan{Steps: []Step{
				Run{Delay: 120 * s, Job: 60 * s, Mishap: Mishap{Harm: Kill, After: 1 * s}},
				Run{At: 10 * s, Wait: 60 * s, Anyway: true},
				Outage{At: 12 * s, For: 90 * s},
			}}},

		{"a waiter remembers a lease that is about to be confirmed", "succeeded unavailable",
			Plan{Stores: []Store{{Billed: true}, {Role: storeset.Fallback, Local: true, Latency: 100 * ms}}, Steps: []Step{
				Run{TTL: 600 * s, Job: 100 * s},
				Run{At: 1 * ms, Host: "b", TTL: 600 * s, Wait: 30 * s, Mishap: Mishap{Harm: Cut, After: 500 * ms, For: 90 * s}},
			}}},

		{"a minimum hold that ends during the outage no longer holds a waiter back", "succeeded succeeded",
			Plan{Steps: []Step{
				Run{Hold: 25 * s},
				Run{At: 1 * s, Wait: 28 * s, Anyway: true},
				Outage{At: 5 * s, For: 90 * s, Silent: true},
			}}},

		{"a waiter notices that a key for which it is not queued has been released", "succeeded lost succeeded",
			Plan{Steps: []Step{
				Run{Key: "web", TTL: 600 * s, Job: 6 * s},
				Run{At: 1 * s, Job: 100 * s},
				Run{At: 2 * s, With: "web", Wait: 60 * s, Anyway: true},
				Outage{At: 20 * s, For: 90 * s},
			}}},

		{"a waiter in its fallback store's queue keeps a main store that has recovered", "succeeded skipped succeeded",
			Plan{Stores: withFallback, Steps: []Step{
				Outage{For: 10 * s},
				Run{At: 1 * s, Key: "web", Job: 60 * s},
				Run{At: 12 * s, With: "web", Wait: 80 * s},
				Outage{At: 15 * s, For: 25 * s},
				Run{At: 50 * s, Host: "b", Job: 60 * s},
			}}},

		{"such a waiter does not use up its login attempts before its turn", "succeeded skipped succeeded",
			Plan{Stores: withFallback, Steps: []Step{
				Outage{For: 10 * s},
				Run{At: 1 * s, Key: "web", Job: 60 * s},
				Run{At: 12 * s, With: "web", Wait: 80 * s},
				Outage{At: 15 * s, For: 30 * s, Says: Login},
				Run{At: 50 * s, Host: "b", Job: 60 * s},
			}}},

		{"such a waiter logs in when its turn comes just after its password works again", "succeeded skipped succeeded",
			Plan{Stores: withFallback, Steps: []Step{
				Outage{For: 10 * s},
				Run{At: 1 * s, Key: "web", Job: 22 * s},
				Run{At: 12 * s, With: "web", Wait: 40 * s},
				Outage{At: 15 * s, For: 9 * s, Says: Login},
				Run{At: 25 * s, Host: "b", Job: 60 * s},
			}}},

		{"a waiter keeps its last login attempt for the end of the lease that it saw", "succeeded succeeded skipped",
			Plan{Stores: withFallback, Steps: []Step{
				Outage{For: 10 * s},
				Run{At: 1 * s, Job: 20 * s},
				Run{At: 11 * s, Host: "b", Key: "web", TTL: 60 * s, Job: 90 * s},
				Run{At: 12 * s, With: "web", Wait: 82 * s},
				Outage{At: 15 * s, For: 21 * s, Says: Login},
			}}},

		{"a waiter also keeps that attempt for a lease in its fallback store", "skipped",
			Plan{Stores: withFallback, Steps: []Step{
				Outage{For: 10 * s},
				Run{At: 1 * s, TTL: 8 * s, Job: 60 * s},
				Run{At: 12 * s, Wait: 30 * s},
				Outage{At: 15 * s, Store: 1, For: 2 * s, Says: Login},
			}}},

		{"a waiter does not log in to a fallback store in which it has seen nothing", "succeeded succeeded",
			Plan{Stores: []Store{{}, {}, {Role: storeset.Fallback, Local: true}}, Steps: []Step{
				Outage{For: 200 * s},
				Run{At: 1 * s, With: "web", TTL: 600 * s, Job: 26 * s},
				Run{At: 12 * s, With: "web", Wait: 60 * s},
				Outage{At: 20 * s, Store: 2, For: 10 * s, Says: Login},
			}}},

		{"a waiter's progress reports use up no login attempt", "succeeded skipped succeeded",
			Plan{Stores: withFallback, Steps: []Step{
				Outage{For: 10 * s},
				Run{At: 1 * s, Key: "web", Job: 150 * s},
				Run{At: 12 * s, With: "web", Wait: 170 * s},
				Outage{At: 15 * s, For: 125 * s, Says: Login},
				Run{At: 145 * s, Host: "b", Job: 60 * s},
			}}},

		{"a waiter is not skipped because of an additional key's lease in a dead fallback store", "succeeded unavailable",
			Plan{Stores: withFallback, Steps: []Step{
				Outage{For: 10 * s},
				Run{At: 1 * s, Key: "web", TTL: 600 * s, Job: 100 * s},
				Run{At: 12 * s, With: "web", Wait: 30 * s},
				Outage{At: 15 * s, Store: 1, For: 60 * s},
			}}},

		{"waiters remember a lease in their fallback store", "succeeded unavailable unavailable unavailable",
			Plan{Stores: withFallback, Steps: []Step{
				Outage{For: 10 * s},
				Run{At: 1 * s, TTL: 600 * s, Job: 100 * s},
				Run{At: 12 * s, Wait: 30 * s},
				Run{At: 13 * s, Wait: 35 * s},
				Run{At: 14 * s, Wait: 40 * s},
				Outage{At: 15 * s, Store: 1, For: 60 * s},
			}}},

		{"a run that has left the queue remembers a lease that the store then loses", "succeeded skipped",
			Plan{Stores: withRecord, Steps: []Step{
				Run{TTL: 600 * s, Job: 120 * s},
				Run{At: 1 * s, RunID: "x", Wait: 10 * s, Standby: 3600 * s},
				Outage{At: 3 * s, For: 30 * s, Loses: 60 * s},
			}}},

		{"a run that waits for one key remembers a lost lease on another", "succeeded succeeded skipped",
			Plan{Steps: []Step{
				Run{Key: "web", TTL: 600 * s, Job: 120 * s},
				Run{At: 20 * s, TTL: 60 * s, Job: 10 * s},
				Run{At: 21 * s, With: "web", Wait: 60 * s},
				Outage{At: 23 * s, For: 1 * s, Loses: 60 * s},
			}}},
	})
}

func TestAWaiterStartsWithoutItsStoreOnceThatIsSafe(t *testing.T) {
	runScenarios(t, []scenario{
		{"the lease that it saw has expired", "lost succeeded",
			Plan{Stores: withFallback, Steps: []Step{
				Run{TTL: 12 * s, Job: 100 * s},
				Run{At: 1 * s, Host: "b", Wait: 40 * s},
				Outage{At: 3 * s, For: 90 * s, Silent: true},
			}}},

		{"it saw the release, but cannot write", "succeeded succeeded",
			Plan{Stores: withFallback, Steps: []Step{
				Run{TTL: 600 * s, Job: 5 * s},
				Run{At: 1 * s, Host: "b", Wait: 40 * s},
				Outage{At: 5*s + 15*ms, For: 90 * s, ReadOnly: true},
			}}},

		{"the lease on one key was released, and the lease on the other has expired", "succeeded lost succeeded",
			Plan{Steps: []Step{
				Run{TTL: 600 * s, Job: 5 * s},
				Run{At: 1 * ms, Key: "web", Job: 100 * s},
				Run{At: 1 * s, With: "web", Wait: 60 * s, Anyway: true},
				Outage{At: 10 * s, For: 90 * s},
			}}},

		{"a key with a free slot did not block it", "succeeded lost succeeded",
			Plan{Steps: []Step{
				Run{Key: "web", Slots: 2, TTL: 600 * s, Job: 120 * s},
				Run{At: 1 * ms, Job: 100 * s},
				Run{At: 1 * s, With: "web=2", Wait: 60 * s, Anyway: true},
				Outage{At: 10 * s, For: 90 * s},
			}}},

		{"it has a free slot, but cannot write", "succeeded succeeded",
			Plan{Steps: []Step{
				Run{Slots: 2, TTL: 600 * s, Job: 120 * s},
				Outage{At: 1 * s, For: 90 * s, ReadOnly: true},
				Run{At: 2 * s, Slots: 2, Anyway: true},
			}}},

		{"the lease that it saw in its fallback store has expired", "lost succeeded",
			Plan{Stores: withFallback, Steps: []Step{
				Outage{For: 10 * s},
				Run{At: 1 * s, TTL: 12 * s, Job: 100 * s},
				Run{At: 12 * s, Wait: 40 * s},
				Outage{At: 15 * s, Store: 1, For: 60 * s},
			}}},

		{"in its fallback store, the lease on one key was released, and the lease on the other has expired", "succeeded lost succeeded",
			Plan{Stores: withFallback, Steps: []Step{
				Outage{For: 10 * s},
				Run{At: 1 * s, Key: "web", TTL: 600 * s, Job: 15 * s},
				Run{At: 2 * s, TTL: 12 * s, Job: 100 * s},
				Run{At: 12 * s, With: "web", Wait: 70 * s},
				Outage{At: 38 * s, Store: 1, For: 90 * s},
			}}},

		{"it saw the lease in its fallback store before it queued in the main store", "succeeded succeeded succeeded",
			Plan{Stores: withFallback, Steps: []Step{
				Outage{For: 10 * s},
				Run{At: 1 * s, TTL: 600 * s, Job: 30 * s},
				Run{At: 12 * s, Wait: 90 * s},
				Run{At: 20 * s, Host: "b", Job: 60 * s},
				Outage{At: 25 * s, Store: 1, For: 1 * s},
				Outage{At: 50 * s, Store: 1, For: 90 * s},
			}}},

		{"it saw one key held in its fallback store, but queued for another in the main store", "succeeded succeeded succeeded",
			Plan{Stores: withFallback, Steps: []Step{
				Outage{For: 10 * s},
				Run{At: 1 * s, Key: "web", TTL: 600 * s, Job: 30 * s},
				Run{At: 11 * s, Host: "b", Job: 60 * s},
				Run{At: 12 * s, With: "web", Wait: 90 * s},
				Outage{At: 50 * s, Store: 1, For: 90 * s},
			}}},

		{"it saw an additional key's lease in its fallback store before it queued in the main store", "succeeded succeeded succeeded",
			Plan{Stores: withFallback, Steps: []Step{
				Outage{For: 10 * s},
				Run{At: 1 * s, Key: "web", TTL: 600 * s, Job: 30 * s},
				Run{At: 12 * s, With: "web", Wait: 90 * s},
				Run{At: 20 * s, Host: "b", Job: 60 * s},
				Outage{At: 25 * s, Store: 1, For: 1 * s},
				Outage{At: 50 * s, Store: 1, For: 90 * s},
			}}},
	})
}

func TestSeenAttemptScenarios(t *testing.T) {
	dies := Mishap{Harm: Kill, After: 11 * s}
	loss := Outage{At: 10 * s, For: 5 * s, Loses: 60 * s}

	runScenarios(t, []scenario{
		{"standbys and a late host do not repeat a payment whose lease the store lost", "killed skipped skipped skipped",
			Plan{Steps: []Step{
				Run{RunID: "x", Attempts: 1, TTL: 60 * s, Job: 60 * s, Mishap: dies},
				Run{At: 1 * s, Host: "b", RunID: "x", Attempts: 1, Standby: 3600 * s},
				Run{At: 2 * s, Host: "c", RunID: "x", Attempts: 1, Standby: 3600 * s},
				loss,
				Run{At: 200 * s, RunID: "x", Attempts: 1},
			}}},

		{"a waiter with a limit does not repeat the attempt of a holder without one", "killed skipped",
			Plan{Steps: []Step{
				Run{RunID: "x", TTL: 60 * s, Job: 60 * s, Mishap: dies},
				Run{At: 1 * s, Host: "b", RunID: "x", Attempts: 1, Wait: 3600 * s},
				loss,
			}}},

		{"a standby without a limit takes over", "killed succeeded",
			Plan{Steps: []Step{
				Run{RunID: "x", TTL: 60 * s, Job: 60 * s, Mishap: dies},
				Run{At: 1 * s, Host: "b", RunID: "x", Standby: 3600 * s},
				loss,
			}}},

		{"a standby with an attempt left takes over", "killed succeeded",
			Plan{Steps: []Step{
				Run{RunID: "x", Attempts: 2, TTL: 60 * s, Job: 60 * s, Mishap: dies},
				Run{At: 1 * s, Host: "b", RunID: "x", Attempts: 2, Standby: 3600 * s},
				loss,
			}}},

		{"a waiter for another run id starts", "killed succeeded",
			Plan{Steps: []Step{
				Run{RunID: "x", Attempts: 1, TTL: 60 * s, Job: 60 * s, Mishap: dies},
				Run{At: 1 * s, Host: "b", RunID: "y", Attempts: 1, Wait: 3600 * s},
				loss,
			}}},

		{"a waiter does not overlap the holder of an additional key that the store lost", "succeeded succeeded succeeded",
			Plan{Steps: []Step{
				Run{TTL: 600 * s, Job: 40 * s},
				Run{At: 1 * s, Key: "web", TTL: 600 * s, Job: 20 * s},
				Run{At: 2 * s, Host: "b", Key: "web", With: "db", Wait: 3600 * s},
				loss,
			}}},

		{"a late success ends the wait", "succeeded done",
			Plan{Steps: []Step{
				Run{RunID: "x", Attempts: 1, TTL: 600 * s, Job: 40 * s},
				Run{At: 1 * s, Host: "b", RunID: "x", Attempts: 1, Standby: 3600 * s},
				loss,
			}}},

		{"a mark ends the wait", "killed done",
			Plan{Steps: []Step{
				Run{RunID: "x", Attempts: 1, TTL: 60 * s, Job: 60 * s, Mishap: dies},
				Run{At: 1 * s, Host: "b", RunID: "x", Attempts: 1, Standby: 3600 * s},
				loss,
				Command{At: 30 * s, Verb: Done, RunID: "x"},
			}}},

		{"a lost success does not pause the job", "succeeded skipped succeeded",
			Plan{Steps: []Step{
				Run{RunID: "w", Attempts: 1, PauseAfter: 1},
				Run{At: 100 * s, RunID: "x", Attempts: 1, PauseAfter: 1, TTL: 60 * s, Job: 5 * s},
				Run{At: 101 * s, Host: "b", RunID: "x", Attempts: 1, PauseAfter: 1, Standby: 3600 * s, Mishap: Mishap{Harm: Freeze, After: 2 * s, For: 20 * s}},
				Outage{At: 110 * s, For: 5 * s, Loses: 60 * s},
				Run{At: 400 * s, RunID: "y", Attempts: 1, PauseAfter: 1},
			}}},

		{"an operator who unlocks and forgets the run id lets it start again", "skipped succeeded",
			Plan{Steps: []Step{
				Run{RunID: "x", Attempts: 1, TTL: 60 * s, Job: 60 * s, Mishap: Mishap{Harm: FreezeHost, After: 5 * s, For: 3600 * s}},
				Run{At: 1 * s, Host: "b", RunID: "x", Attempts: 1, Standby: 3600 * s},
				Command{At: 10 * s, Verb: Unlock},
				Command{At: 40 * s, Verb: Forget},
				Run{At: 50 * s, Host: "b", RunID: "x", Attempts: 1},
			}}},
	})
}
