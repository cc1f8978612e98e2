package sim

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// Each of these plans reaches a documented limit, and so needs an exemption.
func TestScenariosOfDocumentedLimits(t *testing.T) {
	runScenarios(t, []scenario{
		{"a run with --slots overlaps a 0.2.0 run, which is a duplicate", "succeeded succeeded",
			Plan{Seed: 2026123310, Stores: []Store{{}}, Steps: []Step{
				Run{At: 199 * ms, Old: true, Job: 3611 * ms},
				Run{At: 202 * ms, Slots: 2},
				Outage{At: 483 * ms, For: 8151 * ms},
			}}},

		{"after data loss and a clock step, the later of two overlapping runs has the lower token", "lost lost",
			Plan{Seed: 2026128217, Stores: []Store{{}}, Steps: []Step{
				Run{TTL: 30 * s, Job: 40 * s},
				Outage{At: 1124 * ms, Loses: 1806 * ms},
				ClockStep{At: 1200 * ms, By: -9882 * ms},
				Run{At: 9 * s, Job: 20 * s, Mishap: Mishap{Harm: "freeze", After: 791 * ms, For: 20 * s}},
			}}},

		{"a clock jump makes an unused lease count as an attempt", "skipped succeeded",
			Plan{Seed: 2026124686, Stores: []Store{{Latency: 5 * ms}}, Steps: []Step{
				Run{At: 1 * ms, Key: "cdn", With: "db=2", RunID: "id0", Attempts: 1},
				ClockStep{At: 10 * ms, By: 9071 * ms},
				Run{At: 18 * ms, Job: 466 * ms},
			}}},

		{"a standby waits for a pause in its record store while the main store returns an error", "lost succeeded",
			Plan{Seed: 2026128565, Stores: []Store{{}, {Role: storeset.Record}}, Strict: true, Steps: []Step{
				Run{At: 120005 * ms, Schedule: "* * * * *", Job: 45 * s},
				Run{At: 120500 * ms, Schedule: "* * * * *", Standby: 7200 * s},
				Command{At: 127979 * ms, Verb: "pause"},
				Outage{At: 153571 * ms, For: 300 * s, Says: "certificate"},
			}}},

		{"a pause that reached only the record store cancels a tick", "skipped succeeded",
			Plan{Stores: withRecord, Strict: true, Steps: []Step{
				Run{At: time.Hour, Schedule: nightlyAtOne, CatchUp: 7 * day},
				Outage{At: 2 * time.Hour, For: 60 * s},
				Command{At: 2*time.Hour + s, Verb: Pause},
				Run{At: day + time.Hour, Schedule: nightlyAtOne, CatchUp: 7 * day},
				Command{At: day + 2*time.Hour, Verb: Resume},
				Run{At: 2*day + time.Hour, Schedule: nightlyAtOne, CatchUp: 7 * day},
			}}},
	})
}
