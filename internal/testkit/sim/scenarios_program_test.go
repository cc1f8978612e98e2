package sim

import (
	"testing"
	"time"
)

func TestWriteWithoutReadScenarios(t *testing.T) {
	store := []Store{{Creates: true, Removes: true}}

	runScenarios(t, []scenario{
		{"pause --all covers a key that has never been used", "skipped",
			Plan{Stores: store, Steps: []Step{
				Program{},
				Command{At: 100 * ms, Verb: Pause, All: true},
				Run{At: 200 * ms},
			}}},
		{"a pause that the program has cached has been lifted", "succeeded",
			Plan{Stores: store, Steps: []Step{
				Command{Verb: Pause, All: true, Prefix: "d"},
				Program{At: 100 * ms},
				Command{At: 200 * ms, Verb: Resume, All: true, Prefix: "d"},
				Run{At: 300 * ms},
			}}},
		{"the key is not new, and the run id is done", "succeeded done",
			Plan{Stores: store, Steps: []Step{
				Run{RunID: "a"},
				Program{At: 100 * ms},
				Run{At: 200 * ms, RunID: "a"},
			}}},
		{"the key is held, and its waiter has not seen the lease vanish", "succeeded succeeded",
			Plan{Stores: store, Steps: []Step{
				Run{Job: 500 * ms, TTL: time.Minute},
				Program{At: 100 * ms},
				Run{At: 200 * ms, Wait: 2 * s},
			}}},
		{"the clock is set forward after it was read", "succeeded skipped",
			Plan{Stores: store, Steps: []Step{
				Program{},
				ClockStep{At: 100 * ms, By: 10 * s},
				Run{At: 200 * ms, Job: s},
				Run{At: 400 * ms, Host: "b"},
			}}},
	})
}
