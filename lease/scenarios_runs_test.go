package lease

import "testing"

func TestRunIDScenarios(t *testing.T) {
	runScenarios(t, map[string]string{
		"a rerun that fails keeps the done-mark": `
			A takes run=r = attempt 1
			A ends succeeded
			A takes run=r rerun = attempt 2
			B takes run=r rerun slots=2 = held by A for 1m0s: this tick or run id is already running
			A ends failed
			B takes run=r = done`,
		"a done-mark names the schedule and zone of its success": `
			A takes run=r schedule=@daily zone=UTC = attempt 1
			A ends succeeded
			B takes run=r schedule=@hourly zone=Asia/Tokyo rerun = attempt 2
			B ends failed
			B takes run=r = done @daily UTC
			B takes run=q schedule=@midnight zone=Asia/Tokyo = attempt 1, last in UTC`,
		"done ends a wait, is recorded, and leaves no queue entry": `
			A takes run=r = attempt 1
			B waits run=r
			A ends succeeded
			B is woken = yes
			B takes again = done
			history = done B, succeeded A
			stored = k, s`,
		"a copied success is done": `
			A copies failed run=r
			A probes run=r
			A copies succeeded run=r
			A probes run=r = done
			A probes run=r rerun
			stored = k`,
		"a standby takes over unless the job itself has failed": `
			A takes run=r = attempt 1
			B waits run=r standby
			wait 61s
			B is woken = yes
			B takes again = attempt 2, takeover
			B ends failed signal=TERM
			C takes run=r standby = attempt 3
			D waits run=r standby
			C ends failed
			D is woken = yes
			D takes again = never: run "r" has already ended on C: failed
			history limit=1 = skipped D
			D takes run=r standby rerun = attempt 4
			D ends not-started
			A takes run=r standby = never: run "r" has already ended on C: failed
			D takes run=r = attempt 4
			D ends stopped
			keep runs=1
			A takes = attempt 1
			A ends failed
			A takes run=r standby = never: run "r" has already ended without success`,
	})
}

func TestSlotScenarios(t *testing.T) {
	runScenarios(t, map[string]string{
		"the smallest limit wins": `
			A takes = attempt 1
			B takes slots=9 = held by A for 1m0s
			A ends failed
			A takes slots=2 = attempt 2, slot 0
			B takes slots=9 = attempt 1, slot 1
			C takes slots=9 = held by A for 1m0s
			A ends failed
			C takes slots=9 = attempt 3, slot 0`,
		"a run can ask for a higher slot": `
			A takes slots=3 first=1 = attempt 1, slot 1
			B takes slots=3 first=1 = attempt 1, slot 2
			C takes slots=3 first=1 = held by A for 1m0s
			C takes slots=3 = attempt 1, slot 0`,
		"each slot counts its own attempts, until any run succeeds": `
			A takes slots=2 = attempt 1, slot 0
			B takes slots=2 = attempt 1, slot 1
			B ends failed
			B takes slots=2 = attempt 2, slot 1
			B gives up
			B takes slots=2 = attempt 2, slot 1
			B ends failed
			A ends succeeded
			A takes slots=2 = attempt 1, slot 0
			B takes slots=2 = attempt 1, slot 1`,
	})
}

func TestRetentionScenarios(t *testing.T) {
	runScenarios(t, map[string]string{
		"a done-mark expires although nothing else runs": `
			keep done=1h
			A takes run=r = attempt 1
			A ends succeeded
			wait 61m
			A takes run=r = attempt 1`,
		"only a setting shortens retention": `
			keep done=20000h
			A takes run=r = attempt 1
			A ends succeeded
			keep
			wait 15000h
			B takes = attempt 1
			B ends failed
			B takes run=r = done
			keep done=1h
			B takes run=r = attempt 1`,
		"a run deletes old refusals and outputs": `
			A takes = attempt 1
			B takes last = held by A for 1m0s
			A ends failed output=oops
			stored = k, o, s
			wait 2200h
			A takes = attempt 2
			A ends succeeded
			stored = k`,
		"forget removes a key that is not in use": `
			forget = not held
			A takes run=r = attempt 1
			forget = held by A for 1m0s
			forget run=r = held by A for 1m0s: this tick or run id is already running
			A ends succeeded output=fine
			B takes run=r = done
			forget run=r
			forget run=r = not held
			A takes run=r = attempt 1
			A ends succeeded
			pause
			forget
			stored = p
			A takes run=r = attempt 1`,
		"prune spares leases, pauses and done-marks": `
			A takes key=held ttl=9999h = attempt 1
			pause key=paused
			A takes key=done run=r = attempt 1
			A ends succeeded
			A takes = attempt 1
			A ends failed output=oops
			prune idle=1h = 0 idle
			wait 2h
			prune = 0 idle
			prune idle=1h = 1 idle
			stored = k, k, k, p
			wait 9600h
			prune idle=1h = 1 idle
			stored = k, k, p`,
	})
}
