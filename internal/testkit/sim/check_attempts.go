package sim

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file judges --attempts, and what a run does whose store is down at its start.

// judgeAttempts counts the jobs of the same run id that were granted before this one.
func (w *world) judgeAttempts(r *run, rivals []*run) {
	if !r.started() || r.outage {
		return
	}

	starts := 0
	limits := []limit{w.goneBeforeStart(r)}
	for _, o := range rivals {
		if r.sameRun(o) && o.started() && !o.outage && o.grantedAt < r.grantedAt {
			starts++
			limits = append(limits, w.markRemoved(o, r.grantedAt), w.miscounted(o, r, rivals))
		}
	}

	switch {
	case r.Attempts > 0 && starts >= r.Attempts && !w.mayRerun(r):
		w.violateUnless(limits, FewAttempts, "%s is start %d of %q, and allows %d", r.name, starts+1, r.RunID, r.Attempts)
	case r.grant.Attempt <= starts && !w.mayRerun(r):
		w.violateUnless(limits, FewAttempts, "%s is start %d of %q, but is told %d", r.name, starts+1, r.RunID, r.grant.Attempt)
	}
}

// miscounted applies if the main store has granted a start of the run id, up to that of r, while it had lost an earlier one.
// The two then have the same number.
func (w *world) miscounted(earlier, r *run, rivals []*run) limit {
	return limitIf(slices.ContainsFunc(append(slices.Clone(rivals), r), func(o *run) bool {
		granting := o.granting(earlier)
		if unheard := o.bid && o.troubled() && !o.granted(); unheard {
			granting = o.asking()
		}

		between := o != earlier && r.sameRun(o) && granting.to <= r.grantedAt
		return between && w.lostMarkIn(w.serversAt(0)[0], earlier, granting) != ""
	}), dataLoss)
}

// mayBeSpent reports whether other runs may have used up the attempts of this one. One with a fault may have had a lease
// that it never heard of, or could not give back.
func (w *world) mayBeSpent(r *run, rivals []*run) bool {
	starts := 0
	for _, o := range rivals {
		switch {
		case o.RunID != r.RunID || o.life.from > r.refusedAt:
		case o.bid && (o.troubled() || w.lostData(o.life, r.refusedAt) != ""):
			starts += r.Attempts
		case o.granted():
			starts++
		}
	}

	ownLost := r.bid && (r.troubled() || w.lostData(r.life, r.refusedAt) != "") && len(rivals) > 0
	spent := r.Attempts > 0 && !w.reruns(r) && (starts >= r.Attempts || ownLost)
	if held, ok := errors.AsType[*backends.HeldError](r.refusal); ok && spent && held.Attempts >= r.Attempts {
		w.reach("a run has no attempt left")
		return true
	}
	return spent && r.Replace
}

// awaitsStore reports whether the run is to wait for a store that is down.
func (w *world) awaitsStore(r *run) bool { return (r.Wait > 0 || r.Standby > 0) && !w.mayGoOn(r) }

// nextTick returns when the tick after that of the run's start comes, or never.
func (r *run) nextTick() time.Duration {
	c := cadenceOf(r.Schedule)
	if c.every == 0 {
		return never
	}
	return c.tickOfStart(cmp.Or(r.beganAt, r.life.from)) + c.every
}

// storeWaitEnds returns until when the run waits for its store.
func (w *world) storeWaitEnds(r *run) time.Duration {
	end := r.life.from + max(r.Wait, r.Standby)
	if c := cadenceOf(r.Schedule); c.every > 0 {
		end = min(end, c.tickOfStart(r.life.from)+c.every)
	}
	return end
}

// outageWaitEnds returns until when a run must have waited that gives up because its store is down.
func (w *world) outageWaitEnds(r *run) time.Duration {
	switch {
	case !w.awaitsStore(r):
		return r.life.from
	case r.waitingAt == never && (r.storeDownAt != never || r.answers == 0):
		return w.storeWaitEnds(r)
	}
	return min(w.storeWaitEnds(r), r.life.from+r.Wait) // a run that was refused once waits as long as that refusal allows
}

// judgeStoreWait checks how long a run has waited for its store.
func (w *world) judgeStoreWait(r *run) {
	if r.storeDownAt != never && r.started() {
		w.reach("a run outwaits an outage at its start")
	}
	if r.wrong.from < r.grantedAt && r.started() && !r.outage {
		w.reach("a run outwaits a wrong answer")
	}
	if r.storeDownAt != never && !w.awaitsStore(r) && !w.awaitsError(r) {
		w.violate(AwaitsStore, "%s waits for the store, although it may not", r.name)
	}

	harmless := r.mishap.Harm == "" || r.mishap.Harm == Cut
	if r.outcome != backends.Unavailable || !harmless {
		return
	}

	// If its last requests have failed in both ways, either limit may have ended the run.
	lastRequests := span{r.refusedAt - 2*faultLasts, r.refusedAt + 1}
	metError := r.wrong.meets(lastRequests)
	metOutage := !metError || slices.ContainsFunc(r.downAt, lastRequests.has) || slices.ContainsFunc(r.mishaps, lastRequests.meets)

	earliest := never
	if metOutage {
		earliest = w.outageWaitEnds(r)
	}
	if metError {
		earliest = min(earliest, w.errorWaitEnds(r, w.outageWaitEnds(r)))
	}

	end := max(w.storeWaitEnds(r), w.deadWaitersGone(r))
	lastTimeouts := 2*requestTimeout + 2*time.Second // for the clock and for the lease
	if r.series != nil {
		lastTimeouts += requestTimeout // to ask whether its tick has failed
	}
	tooLate := w.awaitsStore(r) && r.waitingAt == never && r.wrong.from == never && r.refusedAt > end+lastTimeouts

	switch {
	case r.refusedAt < earliest:
		w.violate(AwaitsStore, "%s gives up at %v, and not at %v: %v", r.name, r.refusedAt, earliest, r.refusal)
	case tooLate && !w.metPartialLease(r):
		w.violate(AwaitsStore, "%s waits for the store until %v, and not %v", r.name, r.refusedAt, end)
	}
}

// deadWaitersGone returns until when a run with a run id may have outwaited waiters that have died, or 0. It does so whatever
// its limits are, and needs no write for it.
func (w *world) deadWaitersGone(r *run) (at time.Duration) {
	for _, o := range w.rivalsOf(r) {
		diedInLine := o.waitingAt < r.refusedAt && o.troubled() && !o.started()
		if r.RunID != "" && r.answers > 0 && diedInLine {
			at = max(at, min(o.life.to, r.refusedAt)+w.deadWaiter())
		}
	}
	return at
}

// metPartialLease reports whether another run may have had only some of its keys or stores while this one asked. That makes
// nobody skip, so this one may have outwaited it.
func (w *world) metPartialLease(r *run) bool {
	partial := func(o *run) bool {
		takesSeveral := len(o.keyNames()) > 1 || len(w.plan.Stores) > 1
		return takesSeveral && o.bid && o.asking().meets(r.asking())
	}
	return r.answers > 0 && slices.ContainsFunc(r.parts(), func(part *run) bool { return slices.ContainsFunc(w.rivalsOf(part), partial) })
}

// judgeTickOfStart checks the name of a scheduled run. Waiting for the store must not change it.
func (w *world) judgeTickOfStart(r *run) {
	if !r.namedByClock || r.RunID == "" {
		return
	}

	if tick := tickOf(r.RunID); !slices.ContainsFunc(w.startTicks(r, r.life.from), span{tick, tick}.meets) {
		w.violate(TrueTick, "%s, started at %v, runs the tick %s", r.name, r.life.from, r.RunID)
	}
}

// startTicks returns the ticks that a start of the run at that time can have, by each clock that may have named it.
func (w *world) startTicks(r *run, start time.Duration) (all []span) {
	c := cadenceOf(r.Schedule)
	for _, shown := range w.clocksAt(r, start) {
		all = append(all, span{c.tickOfStart(shown.from), c.tickOfStart(shown.to)})
	}
	return all
}

// clocksAt returns what the run can take the stores' clocks to have shown at a true time. Only a run that may go on
// without its main store asks the others.
func (w *world) clocksAt(r *run, at time.Duration) (all []span) {
	stores := w.plan.Stores[:1]
	if r.troubled() && w.mayGoOn(r) {
		stores = w.plan.Stores
	}

	for _, s := range stores {
		slack := s.Blur + w.reaction() + (r.asking().to-at)/500
		if r.troubled() {
			slack += requestTimeout + r.mishap.For // an answer may have been slow
		}

		shown := s.shows(at)
		all = append(all, span{shown - slack - w.setBack(), shown + slack + w.setForward(span{0, r.asking().to})})
	}
	return all
}
