package sim

import (
	"testing"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

func TestDeadlineScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a job survives a password that is rejected for 15 seconds", "succeeded",
			Plan{Steps: []Step{
				Run{TTL: 60 * s, Job: 90 * s},
				Outage{At: 19 * s, For: 15 * s, Says: Login},
			}}},

		{"a job that ends while its password is rejected is not repeated", "succeeded done",
			Plan{Steps: []Step{
				Run{RunID: "x", TTL: 60 * s, Standby: 3600 * s, Job: 5 * s},
				Outage{At: 4 * s, For: 15 * s, Says: Login},
				Run{At: 30 * s, RunID: "x", TTL: 60 * s, Standby: 3600 * s},
			}}},

		{"a rejected password is retried before the next tick", "succeeded",
			Plan{Steps: []Step{
				Outage{At: 59 * s, For: 15 * s, Says: Login},
				Run{At: 60 * s, Schedule: everyMinute, Wait: 30 * s, Standby: 7200 * s},
			}}},

		{"a report is delivered although its attempt before the expiry was rejected", "succeeded done",
			Plan{Steps: []Step{
				Run{RunID: "x", TTL: 60 * s, Job: 500 * ms},
				Outage{At: 400 * ms, For: 90 * s, Says: Login},
				Run{At: 200 * s, RunID: "x"},
			}}},

		{"a standby waits for a holder whose attempt before the expiry was rejected", "succeeded done",
			Plan{Stores: []Store{{Watches: true}}, Steps: []Step{
				Run{RunID: "x", TTL: 60 * s, Standby: 3600 * s, Job: 5 * s},
				Run{At: 1 * s, RunID: "x", TTL: 60 * s, Standby: 3600 * s},
				Outage{At: 4 * s, For: 90 * s, Says: Login},
			}}},

		{"a standby whose password is accepted after its limit takes over", "lost succeeded",
			Plan{Stores: []Store{{Watches: true}}, Steps: []Step{
				Run{RunID: "x", TTL: 60 * s, Wait: 30 * s, Standby: 30 * s, Job: 100 * s},
				Run{At: 1 * s, RunID: "x", TTL: 60 * s, Wait: 30 * s, Standby: 30 * s},
				Outage{At: 4 * s, For: 66 * s, Says: Login},
			}}},

		{"a run that authenticates early to meet its limit does not repeat a finished job", "succeeded unavailable",
			Plan{Stores: []Store{{Watches: true}}, Steps: []Step{
				Run{RunID: "x", TTL: 60 * s, Wait: 90 * s, Job: 5 * s},
				Run{At: 1 * s, RunID: "x", TTL: 60 * s, Wait: 90 * s},
				Outage{At: 4 * s, For: 70 * s, Says: Login},
			}}},

		{"a run past its limit allows for a holder that was rejected a second later", "succeeded done",
			Plan{Steps: []Step{
				Run{RunID: "x", TTL: 60 * s, Wait: 112 * s, Job: 5 * s},
				Run{At: 1 * s, RunID: "x", TTL: 60 * s, Wait: 112 * s},
				Outage{At: 4 * s, For: 100 * s, Says: Login},
			}}},

		{"a standby past its limit allows for a holder that was rejected much later", "succeeded done",
			Plan{Stores: []Store{{Billed: true}}, Steps: []Step{
				Run{RunID: "x", TTL: 60 * s, Wait: 30 * s, Standby: 30 * s, Job: 112 * s},
				Run{At: 101 * s, RunID: "x", TTL: 60 * s, Wait: 30 * s, Standby: 30 * s},
				Outage{At: 102 * s, For: 76 * s, Says: Login},
			}}},

		{"a run that waits for the holder to authenticate blocks no other run", "lost succeeded succeeded",
			Plan{Steps: []Step{
				Run{RunID: "x", TTL: 60 * s, Wait: 120 * s, Job: 100 * s},
				Run{At: 1 * s, RunID: "x", TTL: 60 * s, Wait: 120 * s},
				Outage{At: 4 * s, For: 66 * s, Says: Login},
				Run{At: 130 * s, RunID: "y"},
			}}},

		{"an unresponsive store recovers shortly before a waiting run gives up", "succeeded",
			Plan{Steps: []Step{
				Outage{For: 28500 * ms, Silent: true},
				Run{At: 10 * ms, Wait: 30 * s},
			}}},

		{"a run that may start without its store hangs until its limit", "lost unavailable",
			Plan{Seed: 83902209, Steps: []Step{
				Run{TTL: 60 * s, Job: 80 * s},
				Run{At: 13 * ms, Wait: 60 * s, Anyway: true},
				Outage{At: 3 * s, For: 180 * s, Silent: true},
			}}},

		{"a run that may start without its store is refused a connection and then hangs", " unavailable",
			Plan{Seed: 83905841, Steps: []Step{
				Run{Job: 25 * s},
				Run{At: 1874 * ms, Wait: 7969 * ms, Anyway: true},
				Outage{At: 3 * s, For: 60 * s},
				Outage{At: 4695 * ms, For: 4925 * ms, Silent: true},
			}}},

		{"a lost release is retried for a run without a run id", "succeeded succeeded",
			Plan{Steps: []Step{
				Run{TTL: 2700 * s, Job: 2 * s, Mishap: Mishap{Harm: Cut, After: 1900 * ms, For: 500 * ms}},
				Run{At: 10 * s},
			}}},
	})
}

// The first run holds only the fallback's lease. The main store responds to the second run shortly
// before that run's timeout.
func TestASlowMainStoreLeavesTheFallbackItsOwnTime(t *testing.T) {
	for back := 4 * s; back < 5*s; back += 100 * ms {
		runScenarios(t, []scenario{{back.String(), "succeeded skipped",
			Plan{Stores: []Store{{}, {Role: storeset.Fallback, Piecemeal: true, Latency: 90 * ms}}, Steps: []Step{
				Outage{For: 10*s + back},
				Run{At: 1 * s, TTL: 60 * s, Job: 30 * s},
				Run{At: 10 * s, TTL: 60 * s},
			}}}})
	}
}

// The second run has its own fallback store, so only the main store's lease can exclude it.
func TestASlowFallbackDoesNotCostTheMainLease(t *testing.T) {
	for _, with := range []string{"", "web"} {
		for back := 4 * s; back < 4500*ms; back += 100 * ms {
			runScenarios(t, []scenario{{with + back.String(), "succeeded skipped",
				Plan{Stores: []Store{{}, {Role: storeset.Fallback, Local: true, Piecemeal: true, Latency: 150 * ms}}, Steps: []Step{
					Outage{For: s + back},
					Run{At: 1 * s, With: with, TTL: 60 * s, Job: 60 * s},
					Run{At: 30 * s, Host: "b"},
				}}}})
		}
	}
}
