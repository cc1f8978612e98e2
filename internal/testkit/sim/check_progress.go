package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// This file checks liveness: a run is refused or kept waiting only for a valid reason.

func gone(fate storeset.Fate) bool { return fate == storeset.Ended || fate == storeset.Crashed }

// holding returns the period in which other runs may have found the key held by r.
func (w *world) holding(r *run) span {
	s := span{r.askedAt, r.life.to}
	if r.released() {
		s.to = r.releasedAt
	}

	unreleased := r.Script && r.outcome == backends.Lost // the script may still hold additional keys or stores

	switch ended := min(r.guard.endedBy(r), w.repeatedBy(cmp.Or(r.whole, r))); {
	case ended != never:
		s.to = max(ended+w.reaction(), r.grantedAt+r.Hold+w.tolerance())
	case (r.faulted() && r.sentAcquire) || unreleased:
		s = span{r.life.from, r.life.to + longestDelay + max(r.TTL, r.Hold, r.Delay) + w.tolerance()}
	case r.granted() && r.Hold > 0:
		s.to = max(s.to, r.grantedAt+r.Hold+w.tolerance())
	}

	s.to = max(s.to, w.delayedUntil(r), w.unlockedUntil(r))

	if r.sentAcquire && (w.lostData(r.life, never) != "" || w.jumped(r.sinceOpened()) != "") { // its lease may have been restored, or a waiter may remember it
		s = span{r.life.from, max(s.to, w.lastRestart(r.life.to)+w.deadWaiter()+max(r.TTL, r.Hold, r.Delay)+w.tolerance())}
	}
	return s
}

// lastRestart returns the later of t and the end of the last outage that lost data.
func (w *world) lastRestart(t time.Duration) time.Duration {
	for _, o := range w.outages {
		if o.Loses > 0 {
			t = max(t, o.At+o.For)
		}
	}
	return t
}

func (r *run) mayWait() bool { return r.Wait > 0 || r.Standby > 0 || r.Replace }

// staleEntry returns the period in which r's queue entry may have blocked other runs although r was
// no longer acting on it.
func (w *world) staleEntry(r *run) span {
	if !r.mayWait() || (!r.faulted() && w.lostData(r.life, never) == "") {
		return span{never, never}
	}
	return r.life.longer(longestDelay + w.deadWaiter() + w.setBack())
}

// checkRefusal checks that r was refused for a valid reason.
func (w *world) checkRefusal(r *run, rivals []*run) {
	switch r.outcome {
	case backends.Done:
		succeeded := func(o *run) bool {
			return o.RunID == r.RunID && o.job.outcome == backends.Succeeded && o.job.ran.to < r.refusedAt
		}
		mayBeDone := slices.ContainsFunc(rivals, succeeded) || w.mayBeMarked(r.Key, r.RunID, r.refusedAt)
		if w.reruns(r) || !mayBeDone {
			w.violate(TrueRefusals, "%s is wrongly refused as already done (run id %q)", r.name, r.RunID)
		}

	case interrupted:
		if r.mishap.Harm != Term || r.harmedAt > r.refusedAt {
			w.violate(TrueRefusals, "%s ends as interrupted, but received no signal", r.name)
		}

	case backends.Skipped:
		w.checkUnusedAttempt(r, rivals)
		if r.declined() || w.mayBeSpent(r, rivals) || w.mayBeOutdated(r, rivals) || w.mayBeStoppedEarly(r, rivals) {
			return
		}
		if !slices.ContainsFunc(r.parts(), w.inTheWay) {
			w.violate(TrueRefusals, "%s is skipped, but nothing blocks it: %v", r.name, r.refusal)
		}
		w.checkDroppedRun(r)
	}
}

// mayBeStoppedEarly reports whether an operator or a run with --replace may have sent a stop
// request for a lease whose grant r never received.
func (w *world) mayBeStoppedEarly(r *run, rivals []*run) bool {
	if !r.sentAcquire || !r.faulted() {
		return false
	}

	hadLease := span{r.acquireTimes[0], r.refusedAt}
	replaces := func(o *run) bool { return o.Replace && o.acquiring().meets(hadLease) }
	return w.commandedAny(Stop, r, hadLease) || slices.ContainsFunc(rivals, replaces)
}

// inTheWay reports whether anything may have blocked the last lease request of the skipped run r.
func (w *world) inTheWay(r *run) bool {
	age := time.Second + w.reaction() // of the response that made r give up
	if r.faulted() {
		age += longestDelay + faultLasts + r.mishap.For
	}

	last := r.acquiring()
	last.from = max(last.from, last.to-age)

	count, slots := 0, r.Slots
	for _, o := range w.rivalsOf(r) {
		sameRun := r.RunID != "" && o.RunID == r.RunID
		overtakes := r.Replace && o.Replace && o.life.to > r.life.from && o.life.from < last.to
		if overtakes || (sameRun && r.mayLeave(o, last.to)) {
			return true
		}

		waits := o.mayWait() && o.acquiring().longer(w.reaction()).meets(last)
		if waits || w.holding(o).meets(last) || w.staleEntry(o).meets(last) {
			count++
			slots = min(slots, o.Slots)
			remembered := o.sentAcquire && w.lostData(r.acquiring(), last.to) != "" // a lease that r remembers after data loss blocks all slots
			if sameRun || remembered || count >= slots {
				return true
			}
		}
	}

	return w.mayBePausedFor(r, last)
}

// mayLeave reports whether r may be refused at time at because o, which has the same run id, ended
// without success. Standbys and catch-up runs do not retry such a job, unless a fault of o's host
// interrupted it.
func (r *run) mayLeave(o *run, at time.Duration) bool {
	return (r.Standby > 0 || r.series != nil) && o.job.ran.to < at && o.job.conclusive()
}

// checkWait checks that a run without faults did not keep waiting while all its keys were free.
func (w *world) checkWait(r *run) {
	if r.faulted() {
		return
	}

	var busy []span
	for _, part := range r.parts() {
		busy = append(busy, w.maybeSelfPaused(part.Key)...)
		for _, o := range w.rivalsOf(part) {
			busy = append(busy, w.holding(o), w.staleEntry(o))
		}
		for _, c := range w.commands {
			busy = append(busy, w.maybePausedOn(r.host, c, part.Key))
		}
	}
	for _, o := range w.outages {
		busy = append(busy, span{o.At, o.At + o.For + w.deadWaiter()})
	}

	if r.series != nil {
		busy = append(busy, w.awaitingTick(r))
	}

	// Waiters near the back of the queue poll less often.
	patience := w.billed(6*time.Second, 16*time.Second) + w.tolerance()
	if w.mayBeInReserve(r) {
		patience = reserveDelay + w.tolerance()
	}
	if r.series != nil && r.grant.Attempt > 1 { // r may have chosen this tick only after the key became free
		patience += timeToReport
	}

	for _, idle := range gaps(r.acquiring(), busy) {
		if idle.length() > patience {
			w.violate(Progress, "%s waits from %v to %v for a key that is free", r.name, idle.from, idle.to)
		}
	}
}

// recovers lifts all pauses after the faults are over, and reports whether every process then ends.
func (w *world) recovers() bool {
	busy := func(c *command) bool { return !c.dead }
	w.run(now()+10*time.Minute, func() bool { return !slices.ContainsFunc(w.commands, busy) })
	w.liftPauses()

	limit := 10 * time.Minute
	for _, r := range w.runs {
		if w.holding(r).to > now() {
			limit += r.Job + r.TTL + r.Hold + r.Delay + w.deadWaiter() + w.tolerance()
		}
	}

	if w.settle(limit) {
		return true
	}

	stuck := slices.IndexFunc(w.processes, func(p *process) bool { return !p.dead })
	w.violate(Progress, "%s has not ended %v after the last fault", w.processes[stuck].name, limit)
	return false
}
