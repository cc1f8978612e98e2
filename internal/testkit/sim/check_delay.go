package sim

import (
	"cmp"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file checks --lock-delay: after a job is terminated early, its key stays held for the delay
// and no longer.

// cutShort reports whether the job was terminated instead of exiting on its own.
func (j *job) cutShort() bool {
	finished := j.outcome == backends.Succeeded || j.outcome == backends.Failed
	return j.outcome != "" && (!finished || j.signal != "")
}

// checkLockDelay checks that r did not start within the lock delay of another run's job.
func (w *world) checkLockDelay(r *run, rivals []*run) {
	start := r.job.ran.from

	for _, o := range rivals {
		excludes := min(r.Slots, o.Slots) == 1 || o.grant.Slot == r.grant.Slot || r.sameRun(o)
		if o.Delay == 0 || !o.started() || !o.job.cutShort() || o.job.ran.to > start || !excludes {
			continue
		}

		over := w.delayBegins(o) + o.Delay - o.Delay/500 // the store's clock may run fast
		if start < over {
			skipped := w.setForward(span{o.sinceOpened().from, start})
			frozenAtEnd := o.mishap.Harm == FreezeHost && o.frozen.meets(span{o.job.ran.to - o.TTL, o.job.ran.to})

			exemptions := []exemption{apart(w.servers, r, o, start, w.leaseExemptionIn), exemptIf(start+skipped >= over, clockJump), exemptIf(frozenAtEnd, frozenHost)}
			w.violateUnless(exemptions, Delays, "%s starts only %v after the job of %s was terminated", r.name, start-o.job.ran.to, o.name)
		}
	}
}

// delayBegins returns the earliest possible start of r's lock delay: the end of the job if lockrun
// or its guard could report it to the stores, and otherwise the last renewal.
func (w *world) delayBegins(r *run) time.Duration {
	end := r.job.ran.to

	switch {
	case !r.faulted(), r.guard.endedBy(r) != never:
		return end
	case r.firstFaultAt >= end: // the renewals were on time
		return end - r.heartbeat() - w.reaction()
	}
	return end - r.TTL
}

// delayedUntil returns the latest end of the lock delay that r or its releaser started, or 0 if there
// is none.
func (w *world) delayedUntil(r *run) time.Duration {
	unlocked := r.outcome == backends.Lost && w.maybeUnlocked(cmp.Or(r.whole, r), r.life.to) != "" // unlocking any of its keys counts
	longest := r.Delay + r.Delay/500 + w.tolerance()                                               // clocks may differ by a thousandth, in either direction

	switch {
	case r.Delay == 0 || !r.sentAcquire:
		return 0
	case r.releaser() != nil:
		return r.releaser().life.to + longestDelay + longest
	case r.job.cutShort() || unlocked:
		return r.life.to + longest
	}
	return 0
}
