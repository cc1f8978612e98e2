package lease

import "testing"

// All leases in these scenarios have a TTL of one minute.
func TestLockDelayScenarios(t *testing.T) {
	scenarios := map[string]string{
		"a job that ends by itself frees the key immediately": `
			A takes delay=5m = attempt 1
			A renews
			A ends succeeded
			B takes delay=5m = attempt 1
			B ends failed code=128
			C takes delay=5m = attempt 2
			C ends failed code=255
			D takes delay=5m = attempt 3
			D ends not-started
			status = free`,
		"a minimum hold outlasts a cancelled delay": `
			A takes delay=5m hold=2m = attempt 1
			wait 30s
			A renews
			A ends succeeded
			B takes = held by A for 1m30s: minimum hold`,
		"a delay does not shorten a minimum hold": `
			A takes delay=10s hold=2m = attempt 1
			A ends stopped
			B takes = held by A for 2m0s: minimum hold`,
		"a standby waits out the delay after the guard has ended the lease": `
			A takes run=r delay=10s = attempt 1
			B waits run=r standby
			wait 30s
			A dies
			wait 9s
			B is woken = no
			wait 2s
			B is woken = yes
			B takes again = attempt 2, takeover`,
		"a dead host blocks the key for the delay if that is longer than the TTL": `
			A takes delay=5m = attempt 1
			wait 30s
			A renews
			wait 4m
			B takes = held by A for 1m0s: lock delay
			wait 61s
			B takes = attempt 2, takeover`,
		"a dead host blocks the key for the TTL if that is longer than the delay": `
			A takes delay=10s = attempt 1
			wait 61s
			B takes = attempt 2, takeover`,
		"the run id waits even if another slot is free": `
			A takes run=r delay=10s slots=2 = attempt 1, slot 0
			A dies
			B takes run=r slots=2 = held by A for 10s: lock delay
			B takes run=q slots=2 = attempt 1, slot 1`,
		"a lease that was never used has no delay": `
			A takes delay=5m provisional=5s = attempt 1
			A dies
			status = free
			B takes delay=5m = attempt 1, takeover
			B gives back
			status = free`,
		"a script's lease has a delay too, which an operator can end": `
			A takes loose delay=5m = attempt 1
			wait 30s
			B attaches A = attempt 1
			B ends failed code=137
			C takes = held by A for 5m0s: lock delay
			unlock = A
			status = free`,
	}

	for _, end := range []string{"timed-out", "stopped", "lost", "crashed", "failed code=129", "failed code=139", "succeeded signal=TERM"} {
		scenarios["the key stays held after "+end] = `
			A takes delay=10s = attempt 1
			wait 30s
			A ends ` + end + `
			wait 9s
			B takes = held by A for 1s: lock delay
			status = held by A for 1s: lock delay
			wait 2s
			status = free`
	}

	runScenarios(t, scenarios)
}
