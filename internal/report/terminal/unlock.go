package terminal

import (
	"fmt"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/ui"
)

// unlock is the only source of advice to run lockrun unlock. It offers no command if the lease has
// a lock delay, because the delay covers work that outlives the holder, such as an SQL statement.
// Unlocking such a lease is unsafe even if the host is known to be dead.
func (a Adviser) unlock(title string, l backends.State) Choice {
	if delay := l.LockDelay; delay > 0 {
		return Choice{Title: fmt.Sprintf("wait until the lock is free: the job's --lock-delay of %s lets remote work such as an SQL query finish, "+
			"and lockrun unlock would cancel that delay", ui.Duration(delay))}
	}
	return choose(title, "", a.line("unlock", l.Key, "--token", fmt.Sprint(l.Token)))
}

// ThenUnlock returns the last clause of a message: either intro and the command that unlocks l, or
// the reason not to unlock it.
func (a Adviser) ThenUnlock(intro string, l backends.State) string {
	advice := a.unlock(intro, l)
	return "; " + advice.Title + Then("", advice.Line)
}

// LeaseOf returns the lease that caused a refusal, with the fields that advice needs.
func LeaseOf(held *backends.HeldError) backends.State {
	l := backends.State{Key: held.Key, Holder: held.Holder, Token: held.Token}
	l.LockDelay = held.LockDelay
	return l
}

// Unstoppable explains what to do about a holder that does not support stop requests.
func (a Adviser) Unstoppable(l backends.State) string {
	return fmt.Sprintf("%q is held on %s by a script, or by a lockrun version that does not support stop requests; "+
		"stop the job on that host first", l.Key, l.Holder) +
		a.ThenUnlock("if the lock is still held afterwards, release it", l)
}

// forDeadHolder returns the advice for a holder that has missed a heartbeat.
func (a Adviser) forDeadHolder(l backends.State) Choice {
	advice := a.unlock(IfDead, l)

	switch {
	case len(l.Queue) == 0:
	case l.RunID == "":
		advice.Caution = "another run is waiting, and may start the job from the beginning once the lock is free"
	default:
		advice.Caution = "another run is waiting for the lock, and may repeat " + shownKey(l.RunID) + ", unless a limit such as --attempts prevents that"
	}
	return advice
}

// forSlowHolder returns the advice for ending a run that takes too long.
func (a Adviser) forSlowHolder(l backends.State) Choice {
	if l.Stoppable {
		return choose("to stop the job ("+StopRisk+")", "", a.Stop(l.Key, l.Token))
	}

	advice := a.unlock("if the lock is still held after the job has stopped", l)
	advice.Caution = "lockrun cannot stop this job, so terminate it on " + l.Holder + " first, or two runs may overlap"
	return advice
}
