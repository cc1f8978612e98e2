package waiting

import (
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file computes the deadlines that the package comment lists.

// keyDeadline returns the time at which the run stops waiting for its key.
func (m *moment) keyDeadline() time.Duration {
	if m.awaitsConfirmation() {
		return later(m.KeyWaitStart, m.Standby)
	}
	return later(m.KeyWaitStart, m.limit)
}

// limitFor returns how long, in total, the run may wait for the key. The limit depends on why the
// store refused the lease.
func (m *moment) limitFor(refusal *backends.HeldError) time.Duration {
	additionalKey := m.SeveralKeys && refusal.Key != m.Key

	switch {
	case m.waitsOnlyForStop() && !refusal.Paused && !additionalKey:
		if refusal.Unstoppable {
			return 0
		}
		return Forever // the holder will either stop or lose its lease
	case m.waitsOnlyForStop() && refusal.Transient && m.isStoppedJobsDelay(refusal):
		return Forever // the delay ends by itself, and giving up would leave the job undone
	case m.waitsOnlyForStop() && refusal.Transient:
		// End the wait for the run's own key now, so that longestTransient counts from here. The
		// blocker may be a waiter that stays queued for hours, and runs would pile up behind it.
		return min(m.limit, m.now-m.KeyWaitStart)
	case m.Replace:
		return m.Wait
	case refusal.SameRun && !refusal.Transient:
		return max(m.Wait, m.Standby)
	}

	// If the tick's provisional lease outlasts --wait, the run still gets longestTransient for the
	// next blocker, which may be the queue entry of the host that is about to start the tick.
	limit := m.limit
	if refusal.SameRun {
		limit = max(limit, min(m.Standby, m.now-m.KeyWaitStart))
	}

	// A run with --standby can use up its whole --wait period during a store outage. Restart that
	// period when the store recovers, because the job that holds the key may have finished
	// meanwhile, and its host needs time to release the lease. --standby still limits the total
	// wait.
	//
	// For example, a run with --wait 30s and --standby 2h may have waited an hour for the store. It
	// now waits another 30 seconds for the key instead of giving up immediately.
	awaitedStore := m.IfDown == Awaits && (m.Refusal == nil || m.now < m.storeDeadline())
	if m.failedSince && awaitedStore && m.Wait < m.Standby {
		return max(limit, min(m.Standby, m.now-m.KeyWaitStart+max(m.Wait, lateReleaseTime)))
	}
	return limit
}

// storeDeadline returns the time at which the run stops waiting for an unavailable store to
// recover. A run that is already queued for its key may wait longer; see outageDeadline.
func (m *moment) storeDeadline() time.Duration {
	if m.IfDown != Awaits {
		return noWait
	}
	return min(later(m.StoreWaitStart, max(m.Wait, m.Standby)), m.NextTick)
}

// outageDeadline returns the time at which the run gives up during a store outage. This is normally
// storeDeadline. A run that was already waiting for a busy key when the store failed may wait until
// keyDeadline, if that is later.
func (m *moment) outageDeadline() time.Duration {
	// standsBy is true if this run is a standby for another host that is running the same tick or
	// run id. A standby keeps waiting during an outage regardless of --on-unavailable, because
	// starting the job would duplicate that host's work.
	standsBy := m.StandsBy && m.blockedBySameRun()
	waitsForKey := m.phase > acquiring && !m.waitsOnlyForStop()

	if waitsForKey && (m.IfDown != Continues || standsBy) {
		return max(m.keyDeadline(), m.storeDeadline())
	}
	return m.storeDeadline()
}

// errorDeadline returns when the run stops retrying an error that is not a store outage, such as a
// rejected password.
func (m *moment) errorDeadline(err error, waitsAlready bool) time.Duration {
	// Giving up would start the job, and so duplicate the work of the host that holds the key.
	mayStart := m.IfDown == Continues && !errors.Is(err, backends.ErrLocal)
	if mayStart && m.Standby > 0 && m.blockedBySameRun() {
		return m.outageDeadline()
	}

	mustRun := m.IfDown == Awaits && max(m.Standby, m.CatchUp) > 0

	limit := noWait
	switch {
	case mustRun && (waitsAlready || !m.OnTerminal):
		limit = max(m.outageDeadline(), m.NextTick)
	case waitsAlready:
		limit = m.outageDeadline()
	}
	return min(m.Store.errorSince+errorTime, limit)
}

// requestDeadline returns the deadline of the next request.
func (m *moment) requestDeadline() time.Duration {
	// There is no deadline while the run is still determining which tick to run. That step may
	// sleep until the tick is due (with --catch-up), and sets its own request timeouts.
	deadline := Forever
	if m.phase != resolvingTick {
		deadline = max(m.wokeAt+m.Timeout, m.now+min(m.Timeout, shortestRequest))
	}

	if m.latest == Unanswered { // the previous step was a retry delay, whose Until is the time at which the run gives up
		deadline = min(deadline, max(m.step.Until, m.now+lastRetry))
	}
	return deadline
}

// waitsOnlyForStop reports whether the run has --replace but not --wait. Such a run sends a stop
// request to the current lease holder, and waits only if the holder is going to stop.
func (m *moment) waitsOnlyForStop() bool { return m.Replace && m.Wait == 0 }

func (m *moment) blockedBySameRun() bool { return m.Refusal != nil && m.Refusal.SameRun }
