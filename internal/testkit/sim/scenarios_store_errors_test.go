package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

func TestStoreErrorScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"a permanent error during an outage does not extend the wait", "unavailable",
			Plan{Seed: 10307077, Stores: []Store{{}, {Role: storeset.Record}}, Strict: true, Steps: []Step{
				Outage{At: 92290 * ms, Store: 1, For: 300 * s},
				Outage{At: 160097 * ms, For: 180 * s},
				Run{At: 300344 * ms, Standby: 30 * s},
				Outage{At: 325837 * ms, For: 166 * ms, Says: Rights},
			}}},

		{"a waiting run survives the store's startup, but a run that begins during it needs --standby", "succeeded unavailable succeeded",
			Plan{Steps: []Step{
				Outage{For: 10 * s},
				Outage{At: 10 * s, For: 10 * s, Says: Starting},
				Run{At: 1 * s, Wait: 60 * s},
				Run{At: 12 * s, Wait: 60 * s},
				Run{At: 13 * s, RunID: "x", Standby: 60 * s},
			}}},

		{"a persistent error ends a wait after two minutes", "succeeded unavailable unavailable",
			Plan{Steps: []Step{
				Run{TTL: 1200 * s, Job: 200 * s},
				Run{At: 1 * s, Wait: 3600 * s},
				Outage{At: 2 * s, For: 180 * s, Says: Certificate},
				Run{At: 3 * s, RunID: "x", Standby: 3600 * s},
			}}},

		{"an exceeded quota counts as an outage, however long it lasts", "succeeded",
			Plan{Steps: []Step{
				Outage{For: 150 * s, Says: Quota},
				Run{At: 1 * s, Wait: 3600 * s},
			}}},

		{"a standby finds that the store rejects writes only after a dead waiter has expired", "succeeded killed unavailable",
			Plan{Steps: []Step{
				Run{Job: 1 * s},
				Run{At: 100 * ms, Wait: 60 * s, Mishap: Mishap{Harm: Kill, After: 500 * ms}},
				Outage{At: 1200 * ms, For: 90 * s, ReadOnly: true},
				Run{At: 1300 * ms, RunID: "x", Standby: 1 * s},
			}}},

		{"a release is retried while the quota is exceeded", "succeeded",
			Plan{Steps: []Step{
				Run{TTL: 180 * s, Job: 50 * s},
				Outage{At: 17 * ms, For: 180 * s, Says: Quota},
			}}},

		{"a run whose first requests meet an outage and a rejected password is not yet waiting", "unavailable",
			Plan{Seed: 9407950, Stores: []Store{{Latency: 5 * ms}}, Steps: []Step{
				Run{At: 11 * ms, Key: "cdn", With: "db", Wait: 3600 * s},
				Outage{At: 11 * ms, For: 322 * ms},
				Outage{At: 13 * ms, For: 180 * s, Says: Login},
			}}},

		{"a job that ends while write permission is revoked is not repeated", "succeeded done",
			Plan{Steps: []Step{
				Run{RunID: "x", Standby: 3600 * s, Job: 2 * s},
				Run{At: 500 * ms, RunID: "x", Standby: 3600 * s},
				Outage{At: 1 * s, For: 20 * s, Says: Rights, ReadOnly: true},
			}}},
	})
}

// The key is held when the waiters start, but the store rejects writes, so they get no queue
// entries. They must not race when the store recovers.
func TestRunsWithoutQueueEntriesKeepTheirOrder(t *testing.T) {
	for _, length := range []time.Duration{8200 * ms, 8500 * ms, 8800 * ms, 30 * s, 30300 * ms, 30600 * ms} {
		runScenarios(t, []scenario{{fmt.Sprint(length), "lost succeeded succeeded",
			Plan{Steps: []Step{
				Run{Job: 5 * s},
				Outage{At: 20 * ms, For: length, ReadOnly: true},
				Run{At: 1 * s, Wait: 3600 * s},
				Run{At: 2 * s, Wait: 3600 * s},
			}}}})
	}
}

func TestRunsThatWereThrottledKeepTheirOrder(t *testing.T) {
	for length := 60 * s; length < 62*s; length += 300 * ms {
		runScenarios(t, []scenario{{fmt.Sprint(length), "succeeded succeeded",
			Plan{Steps: []Step{
				Outage{For: length, ReadOnly: true, Says: Quota},
				Run{At: 1 * s, Wait: 3600 * s},
				Run{At: 2 * s, Wait: 3600 * s},
			}}}})
	}
}
