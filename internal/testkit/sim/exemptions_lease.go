package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// This file has the excuses for a job without a lease. Whatever ends a lease early, its holder finds that out at the next
// heartbeat, and stops the job. So the excuse for a job that runs on ends then.

// earlyEnd is a fault or a command that may have ended a lease.
type earlyEnd struct {
	limit limit
	by    time.Duration // at the latest
}

// earlyEnds returns what may have ended the run's lease in one store of the plan, until that time.
func (w *world) earlyEnds(store int, r *run, until time.Duration) []earlyEnd {
	ends := slices.Concat(w.unlocks(r, until), w.jumpsPast(store, r, until))

	for _, u := range w.lostOf(r, ofKeys) {
		if u.in.index == store && r.askedAt <= u.lostAt && u.lostAt <= until {
			ends = append(ends, earlyEnd{dataLoss, u.lostAt})
		}
	}
	return ends
}

// unlocks returns the commands that may have broken one of the run's leases until that time.
func (w *world) unlocks(r *run, until time.Duration) (ends []earlyEnd) {
	for _, c := range w.commands {
		aimed := c.Verb == Unlock && slices.Contains(r.keyNames(), c.Key) && c.effect().meets(span{r.askedAt, until})
		if aimed && (c.troubled() || slices.Contains(c.broken, r.name)) {
			ends = append(ends, earlyEnd{unlocked, c.effect().to})
		}
	}
	return ends
}

// broken applies if an operator may have unlocked the run's lease until that time.
func (w *world) broken(r *run, until time.Duration) limit {
	return limitIf(len(w.unlocks(r, until)) > 0, unlocked)
}

// jumpsPast returns the forward steps of a store's clock that may have ended the run's lease until that time.
//
// Each answer tells a holder the store's time. So it has made up for a step by the time it gets its lease, or else at its
// next heartbeat. A step does harm only if it skips that heartbeat, or if a fault keeps the holder from seeing it.
func (w *world) jumpsPast(store int, r *run, until time.Duration) (ends []earlyEnd) {
	written := r.grantedAt - max(w.plan.Stores[0].Latency, time.Millisecond)
	if len(w.plan.Stores) > 1 {
		written = r.grantedAt - w.reaction()
	}

	var skipped time.Duration
	for _, c := range w.clockSteps {
		if c.Store != store || c.By <= 0 || c.At < r.sinceOpened().from || c.At > until {
			continue
		}
		if c.At >= written {
			skipped += c.By
		}

		seen := max(c.At, r.grantedAt) + r.heartbeat() + w.reaction()
		skipsHeartbeat := skipped > 0 && skipped >= r.TTL-r.heartbeat()-w.tolerance()
		hindered := r.troubledDuring(span{c.At - longestDelay, seen})
		tooSmallToSee := c.By <= w.tolerance()+100*time.Millisecond && r.troubled()

		switch {
		case hindered || tooSmallToSee: // the next renewal may still count from the old time
			ends = append(ends, earlyEnd{clockJump, seen + r.TTL})
		case skipsHeartbeat:
			ends = append(ends, earlyEnd{clockJump, seen})
		}
	}
	return ends
}

// outlives applies if nothing can have stopped the run's job at that time, although its lease may be over.
func (r *run) outlives(at time.Duration) limit {
	frozen := r.mishap.Harm == FreezeHost && r.frozen.longer(time.Millisecond).has(at) // its guard kills the job at the thaw
	continues := r.Continues && r.troubledAt+r.TTL/2 < at && r.job.ran.has(at)

	return cmp.Or(limitIf(frozen, frozenHost), limitIf(continues, onLost))
}

// leaseLimitIn applies if the run may have been without its lease in one store of the plan, at or before that time.
func (w *world) leaseLimitIn(store int, r *run, at time.Duration) limit {
	if ends := w.earlyEnds(store, r, at); len(ends) > 0 {
		return cmp.Or(r.outlives(at), ends[0].limit)
	}
	return r.outlives(at)
}

// overrunLimitIn applies if the run's job may still go on at that time, without its lease in one store of the plan.
func (w *world) overrunLimitIn(store int, r *run, at time.Duration) limit {
	onlyAdvises := w.plan.Stores[store].Role == storeset.Fallback && !r.outage // to lose that lease stops nothing

	for _, end := range w.earlyEnds(store, r, at) {
		if onlyAdvises || at <= w.stopsBy(r, end.by) {
			return cmp.Or(r.outlives(at), end.limit)
		}
	}
	return r.outlives(at)
}

// leaseLimits is leaseLimitIn for all stores.
func (w *world) leaseLimits(r *run, at time.Duration) []limit {
	return w.inEachStore(w.leaseLimitIn, r, at)
}

// overrunLimits is overrunLimitIn for all stores.
func (w *world) overrunLimits(r *run, at time.Duration) []limit {
	return w.inEachStore(w.overrunLimitIn, r, at)
}

// limitIn returns what applies to a run in one store of the plan at a time.
type limitIn func(store int, r *run, at time.Duration) limit

func (w *world) inEachStore(applies limitIn, r *run, at time.Duration) (limits []limit) {
	for i, s := range w.plan.Stores {
		if s.Role != storeset.Record {
			limits = append(limits, applies(i, r, at))
		}
	}
	return limits
}

// stopsBy returns when the job must be gone whose lease has ended at that time: after the next heartbeat and the grace. Faults
// may put the heartbeat off, but the job does not get more than the TTL.
func (w *world) stopsBy(r *run, ended time.Duration) time.Duration {
	r = cmp.Or(r.whole, r)
	if r.Continues {
		return never
	}

	noticed := ended + r.heartbeat() + w.reaction()
	for _, fault := range r.faults {
		if lasts := fault.longer(requestTimeout + renewalPause); lasts.meets(span{ended, noticed}) {
			noticed = max(noticed, lasts.to+w.reaction())
		}
	}

	return min(noticed+r.grace(), ended+r.TTL)
}

// goneBeforeStart applies if the run's lease may have been unlocked or lost between its grant and the start of its job. Another
// run can then do the same work first.
func (w *world) goneBeforeStart(r *run) limit {
	start := r.job.ran.from
	lost := func(u undone) bool { return r.askedAt <= u.lostAt && u.lostAt <= start }

	return cmp.Or(w.broken(r, start), limitIf(slices.ContainsFunc(w.lostOf(r, ofKeys), lost), dataLoss))
}
