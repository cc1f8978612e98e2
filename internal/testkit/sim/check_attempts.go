package sim

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file checks --attempts, and the behavior of a run whose store is down when the run starts.

// checkAttempts compares r's attempt number and --attempts limit with the number of earlier starts
// of its run id.
func (w *world) checkAttempts(r *run, rivals []*run) {
	if !r.started() || r.outage {
		return
	}

	starts := 0
	exemptions := []exemption{w.goneBeforeStart(r)}
	for _, o := range rivals {
		if r.sameRun(o) && o.started() && !o.outage && o.grantedAt < r.grantedAt {
			starts++
			exemptions = append(exemptions, w.markRemoved(o, r.grantedAt), w.miscounted(o, r, rivals))
		}
	}

	switch {
	case r.Attempts > 0 && starts >= r.Attempts && !w.mayRerun(r):
		w.violateUnless(exemptions, FewAttempts, "%s is attempt %d of %q, but --attempts is %d", r.name, starts+1, r.RunID, r.Attempts)
	case r.grant.Attempt <= starts && !w.mayRerun(r):
		w.violateUnless(exemptions, FewAttempts, "%s is attempt %d of %q, but its grant has attempt %d", r.name, starts+1, r.RunID, r.grant.Attempt)
	}
}

// miscounted applies if the main store granted an attempt of the run id, no later than r's, after
// losing its record of the earlier attempt. Two attempts then have the same number.
func (w *world) miscounted(earlier, r *run, rivals []*run) exemption {
	return exemptIf(slices.ContainsFunc(append(slices.Clone(rivals), r), func(o *run) bool {
		granting := o.granting(earlier)
		if unheard := o.sentAcquire && o.faulted() && !o.granted(); unheard {
			granting = o.acquiring()
		}

		between := o != earlier && r.sameRun(o) && granting.to <= r.grantedAt
		return between && w.lostMarkIn(w.serversAt(0)[0], earlier, granting) != ""
	}), dataLoss)
}

// mayBeSpent reports whether the attempts of r's run id may have been used up. A run with a fault
// may have used attempts on leases whose grant it never received, or that it failed to release.
func (w *world) mayBeSpent(r *run, rivals []*run) bool {
	starts := 0
	for _, o := range rivals {
		switch {
		case o.RunID != r.RunID || o.life.from > r.refusedAt:
		case o.sentAcquire && (o.faulted() || w.lostData(o.life, r.refusedAt) != ""):
			starts += r.Attempts
		case o.granted():
			starts++
		}
	}

	ownLost := r.sentAcquire && (r.faulted() || w.lostData(r.life, r.refusedAt) != "") && len(rivals) > 0
	spent := r.Attempts > 0 && !w.reruns(r) && (starts >= r.Attempts || ownLost)
	if held, ok := errors.AsType[*backends.HeldError](r.refusal); ok && spent && held.Attempts >= r.Attempts {
		w.reach("a run has no attempt left")
		return true
	}
	return spent && r.Replace
}

// awaitsStore reports whether r must wait for a store that is down.
func (w *world) awaitsStore(r *run) bool {
	return (r.Wait > 0 || r.Standby > 0) && !w.mayRunWithoutStore(r)
}

// nextTick returns the time of the tick after r's own, or never if r has no schedule.
func (r *run) nextTick() time.Duration {
	c := cadenceOf(r.Schedule)
	if c.every == 0 {
		return never
	}
	return c.tickOfStart(cmp.Or(r.beganAt, r.life.from)) + c.every
}

// storeWaitEnds returns the deadline of r's wait for its store.
func (w *world) storeWaitEnds(r *run) time.Duration {
	end := r.life.from + max(r.Wait, r.Standby)
	if c := cadenceOf(r.Schedule); c.every > 0 {
		end = min(end, c.tickOfStart(r.life.from)+c.every)
	}
	return end
}

// outageWaitEnds returns the earliest time at which r may give up because its store is down.
func (w *world) outageWaitEnds(r *run) time.Duration {
	switch {
	case !w.awaitsStore(r):
		return r.life.from
	case r.waitingAt == never && (r.storeDownAt != never || r.responses == 0):
		return w.storeWaitEnds(r)
	}
	return min(w.storeWaitEnds(r), r.life.from+r.Wait) // after a refusal, only --wait is certain to apply
}

// checkStoreWait checks how long r waited for its store.
func (w *world) checkStoreWait(r *run) {
	if r.storeDownAt != never && r.started() {
		w.reach("a run outwaits an outage at its start")
	}
	if r.errorPeriod.from < r.grantedAt && r.started() && !r.outage {
		w.reach("a run outwaits a wrong answer")
	}
	if r.storeDownAt != never && !w.awaitsStore(r) && !w.awaitsError(r) {
		w.violate(AwaitsStore, "%s waits for the store, although its options do not allow that", r.name)
	}

	harmless := r.mishap.Harm == "" || r.mishap.Harm == Cut
	if r.outcome != backends.Unavailable || !harmless {
		return
	}

	// If the last requests met both an outage and a permanent error, either deadline may have ended
	// the run.
	lastRequests := span{r.refusedAt - 2*faultLasts, r.refusedAt + 1}
	metError := r.errorPeriod.meets(lastRequests)
	metOutage := !metError || slices.ContainsFunc(r.downAt, lastRequests.has) || slices.ContainsFunc(r.mishaps, lastRequests.meets)

	earliest := never
	if metOutage {
		earliest = w.outageWaitEnds(r)
	}
	if metError {
		earliest = min(earliest, w.errorWaitEnds(r, w.outageWaitEnds(r)))
	}

	end := w.storeWaitEnds(r)
	lastTimeouts := 2*requestTimeout + 2*time.Second // to read the clock, and to request the lease
	if r.series != nil {
		lastTimeouts += requestTimeout // to read whether the tick has failed
	}
	tooLate := w.awaitsStore(r) && r.waitingAt == never && r.errorPeriod.from == never && r.refusedAt > end+lastTimeouts

	switch {
	case r.refusedAt < earliest:
		w.violate(AwaitsStore, "%s gives up at %v instead of waiting until %v: %v", r.name, r.refusedAt, earliest, r.refusal)
	case tooLate:
		lastAsked := r.refusedAt - lastTimeouts
		exemptions := []exemption{exemptIf(lastAsked <= w.deadWaitersGone(r), deadWaiterEntry),
			exemptIf(w.metPartialLease(r), provisionalLease), w.behindHeldBackWaiter(r, end, lastAsked)}
		w.violateUnless(exemptions, AwaitsStore, "%s waits for the store until %v instead of giving up at %v", r.name, r.refusedAt, end)
	}
}

// deadWaitersGone returns the time until which r may have waited for the queue entries of dead
// waiters to expire, or 0. A run with a run id does so regardless of its wait limits, and without
// writing to the store.
func (w *world) deadWaitersGone(r *run) (at time.Duration) {
	for _, o := range w.rivalsOf(r) {
		diedInLine := o.waitingAt < r.refusedAt && o.faulted() && !o.started()
		if r.RunID != "" && r.responses > 0 && diedInLine {
			at = max(at, min(o.life.to, r.refusedAt)+w.deadWaiter())
		}
	}
	return at
}

// metPartialLease reports whether another run may have held only some of its keys or stores while r
// was acquiring. r may then have exceeded its wait limit, because a provisional lease never makes a
// run skip.
func (w *world) metPartialLease(r *run) bool {
	partial := func(o *run) bool {
		takesSeveral := len(o.keyNames()) > 1 || len(w.plan.Stores) > 1
		return takesSeveral && o.sentAcquire && o.acquiring().meets(r.acquiring())
	}
	return r.responses > 0 && slices.ContainsFunc(r.parts(), func(part *run) bool { return slices.ContainsFunc(w.rivalsOf(part), partial) })
}

// checkTickOfStart checks that a scheduled run belongs to the tick at which it started, even if it
// then waited for the store.
func (w *world) checkTickOfStart(r *run) {
	if !r.namedByClock || r.RunID == "" {
		return
	}

	if tick := tickOf(r.RunID); !slices.ContainsFunc(w.startTicks(r, r.life.from), span{tick, tick}.meets) {
		w.violate(TrueTick, "%s, started at %v, runs the tick %s", r.name, r.life.from, r.RunID)
	}
}

// startTicks returns the range of ticks that r can belong to if it starts at start, for each store
// clock that r may have read.
func (w *world) startTicks(r *run, start time.Duration) (all []span) {
	c := cadenceOf(r.Schedule)
	for _, shown := range w.clocksAt(r, start) {
		all = append(all, span{c.tickOfStart(shown.from), c.tickOfStart(shown.to)})
	}
	return all
}

// clocksAt returns r's possible estimates of each store's clock at the true time at. Only a run
// that may continue without its main store reads the other stores' clocks.
func (w *world) clocksAt(r *run, at time.Duration) (all []span) {
	stores := w.plan.Stores[:1]
	if r.faulted() && w.mayRunWithoutStore(r) {
		stores = w.plan.Stores
	}

	for _, s := range stores {
		slack := s.Blur + w.reaction() + (r.acquiring().to-at)/500
		if r.faulted() {
			slack += requestTimeout + r.mishap.For // a response may have been slow
		}

		shown := s.shows(at)
		all = append(all, span{shown - slack - w.setBack(), shown + slack + w.setForward(span{0, r.acquiring().to})})
	}
	return all
}
