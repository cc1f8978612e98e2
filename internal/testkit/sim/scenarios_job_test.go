package sim

import "testing"

// underSudo is a run whose job lockrun has no permission to signal.
type underSudo struct{ Run }

func (u underSudo) play(w *world) { w.startRun(u.Run).job.outOfReach = true }

func TestLateGrantScenarios(t *testing.T) {
	payment := Run{RunID: "1", Attempts: 1, TTL: 4 * s, Grace: 2500 * ms}

	late, retry := payment, payment
	late.Mishap = Mishap{Harm: Freeze, Request: 2, For: 2 * s}
	retry.At = 20 * s

	held := late
	held.Hold, held.Delay = 60*s, 60*s

	runScenarios(t, []scenario{
		{"the run uses no attempt", "not-started succeeded", Plan{Steps: []Step{late, retry}}},
		{"the history is accurate even if the run is killed just after its release", "succeeded killed",
			Plan{Seed: 10108360, Steps: []Step{
				Run{At: 14 * s},
				Run{At: 8640063194 * ms, TTL: 5 * s, Mishap: Mishap{Flaky: 40, Harm: Kill, Request: 10}},
			}}},
		{"the run leaves neither a minimum hold nor a lock delay", "not-started succeeded", Plan{Steps: []Step{held, retry}}},
	})
}

func TestUnstoppableJobScenarios(t *testing.T) {
	job := Run{RunID: "1", Job: 20 * s, Mishap: Mishap{Harm: Cut, After: 1 * s, For: 15 * s}}
	failing := job
	failing.Fails = true

	runScenarios(t, []scenario{
		{"the job's success counts, although the lease was lost", "succeeded done",
			Plan{Steps: []Step{underSudo{job}, Run{At: 30 * s, RunID: "1"}}}},

		{"a standby does not rerun the job after it fails", "failed skipped",
			Plan{Steps: []Step{underSudo{failing}, Run{At: 30 * s, RunID: "1", Standby: 60 * s}}}},
	})
}
