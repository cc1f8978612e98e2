package sim

import "testing"

// The store is down when the job ends, and recovers after the lease has expired.
func TestATickIsMissedBetweenAJobAndItsLateReport(t *testing.T) {
	result := Play(t, Plan{Strict: true, Steps: []Step{
		Run{Schedule: everyMinute, TTL: 60 * s, Job: 25 * s},
		Outage{At: 22 * s, For: 70 * s},
		Run{At: 120 * s, Schedule: everyMinute},
	}})

	if len(result.Violations) > 0 {
		t.Error(result.Trace)
	}
}

// The standby cannot know that the job exited on its own, so the standby's warning is correct.
func TestAStandbyTakesOverBeforeALateReport(t *testing.T) {
	result := Play(t, Plan{Steps: []Step{
		Run{RunID: "x", Fails: true, Mishap: Mishap{Harm: Cut, Request: 2, For: 13 * s}},
		Run{At: 3 * s, RunID: "x", Standby: 3600 * s},
	}})

	if len(result.Violations) > 0 {
		t.Error(result.Trace)
	}
}

// The requests of the report's two retry loops (short and normal timeout) coincide every 15
// seconds.
func TestALateReportIsDeterministic(t *testing.T) {
	plan := Plan{Steps: []Step{
		Run{RunID: "x", Job: 3552 * ms},
		Outage{At: 3 * s, For: 100 * s},
	}}

	first := Play(t, plan).Trace
	for range 3 {
		if Play(t, plan).Trace != first {
			t.Fatal("the same plan produced different traces")
		}
	}
}
