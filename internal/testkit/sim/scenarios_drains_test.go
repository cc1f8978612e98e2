package sim

import (
	"testing"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

func TestDrainScenarios(t *testing.T) {
	runScenarios(t, []scenario{
		{"the lease skips a drained waiter and goes to the next", "succeeded drained succeeded",
			Plan{Stores: []Store{{Notifies: true}}, Steps: []Step{
				Run{Job: 1800 * ms},
				Run{At: 500 * ms, Holder: "web", Wait: 60 * s},
				Run{At: 700 * ms, Wait: 60 * s},
				Drain{At: 1500 * ms, Holder: "web", Wait: 5 * s},
			}}},

		{"a drain in the fallback applies while the main store is down", "drained succeeded",
			Plan{Stores: []Store{{}, {Role: storeset.Fallback, Local: true}}, Steps: []Step{
				Drain{Holder: "web"},
				Outage{At: 1 * s, For: 60 * s},
				Run{At: 2 * s, Holder: "web"},
				Run{At: 3 * s},
			}}},
	})
}
