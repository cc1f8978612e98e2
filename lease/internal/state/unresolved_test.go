package state

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// An older version updates the state of a run id but not Document.FinalAttempts. Once the attempt's
// record has been archived, only that state shows that the entry is out of date.
func TestTheRunStateVoidsAFinalAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		outcome    backends.Outcome
		runState   RunState
		unresolved int
	}{
		"a crash":                             {backends.Crashed, RunState{Attempts: 2}, 1},
		"a crash after an earlier failure":    {backends.Crashed, RunState{Attempts: 2, Failed: 1}, 1},
		"a crash that proved to be a failure": {backends.Crashed, RunState{Attempts: 2, Failed: 2}, 0},
		"a timeout that counts as a failure":  {backends.TimedOut, RunState{Attempts: 2, Failed: 2}, 1},
		"an attempt that no longer counts":    {backends.Crashed, RunState{Attempts: 1}, 0},
	} {
		d := blank()
		d.Runs = map[string]RunState{"id": c.runState}
		d.FinalAttempts = []FinalAttempt{{RunID: "id", Attempt: 2, Token: 7, StartedAt: clock(0).Now, Outcome: c.outcome}}

		want(t, name, len(d.Unresolved(clock(time.Hour))), c.unresolved)
	}
}
