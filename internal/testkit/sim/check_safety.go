package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// This file checks safety properties.

// checkRuns checks each run against the other runs, the commands and the faults.
func (w *world) checkRuns() {
	for _, r := range w.runs {
		rivals := w.rivalsOf(r)

		if r.started() {
			w.checkOverlap(r, rivals)
			w.checkLeases(r)
			w.checkStoreClock(r)
			w.checkLostLease(r)
			w.checkRivals(r)
			w.checkLockDelay(r, rivals)
			w.checkRepeat(r, rivals)
			w.checkOldTick(r, rivals)
			w.checkToken(r, rivals)
			w.checkPauses(r)
			w.checkPauseAfter(r, rivals)
			w.checkOrder(r, rivals)
			w.checkEnd(r)
			w.checkSeenLease(r, rivals)
			w.checkAdditionalKeys(r)
			w.checkLeftovers(r, rivals)
			w.checkUsedAttempts(r, rivals)
			w.checkReport(r)
			w.checkAcknowledged(r)
			w.checkFinished(r, rivals)
			w.checkLingering(r)
			w.checkRepeater(r)
			w.checkPromptHooks(r)
			w.checkOrderAfterOutage(r, rivals)
		}

		w.checkAutomaticPause(r, rivals)
		w.checkResult(r, rivals)
		w.checkSecondStart(r, rivals)
		w.checkAttempts(r, rivals)
		w.checkStoreWait(r)
		w.checkLastingError(r)
		w.checkTickOfStart(r)
		w.checkDrains(r)
		w.checkOutage(r)
		w.checkOnUnavailable(r, rivals)
		w.checkRefusal(r, rivals)
		w.checkOneFinishes(r, rivals)
		w.checkSkippedSuccess(r, rivals)
		w.checkWait(r)
		w.checkWaitEnds(r, rivals)
		w.checkStandbyStays(r, rivals)
		w.checkReserve(r, rivals)
		w.checkCatchUp(r)
		w.observeRun(r)
	}

	for _, o := range w.outages {
		w.checkPileUp(o)
	}
	w.checkCommands()
}

// checkOverlap checks that r's job was allowed to run concurrently with the jobs that were running
// when it started.
func (w *world) checkOverlap(r *run, rivals []*run) {
	if r.grant.Slot >= r.Slots {
		w.violate(NoOverlap, "%s has slot %d of %d", r.name, r.grant.Slot, r.Slots)
	}

	start := r.job.ran.from
	running := slices.DeleteFunc(slices.Clone(rivals), func(o *run) bool { return !o.job.ran.has(start) })
	if r.fitsWith(running) {
		return
	}

	var exemptions []exemption
	var unexempted []*run
	for _, o := range running {
		applied := w.overlapExemption(r, o)
		if exemptions = append(exemptions, applied); applied == "" {
			unexempted = append(unexempted, o)
		}
	}

	if !r.fitsWith(unexempted) {
		exemptions = []exemption{w.tooFewKnown(r, unexempted)}
	}

	w.violateUnless(exemptions, NoOverlap, "%s runs concurrently with %s", r.name, append(unexempted, running...)[0].name)
}

// overlapExemption applies if no store could have prevented the overlap of two jobs, both when the
// second job started and when the overlap ended.
func (w *world) overlapExemption(second, first *run) exemption {
	return w.overlapExemptionIn(w.servers, second, first)
}

func (w *world) overlapExemptionIn(servers []*server, second, first *run) exemption {
	lastMoment := max(min(second.job.ran.to, first.job.ran.to)-1, second.job.ran.from)
	if w.unprotected(servers, second, first, lastMoment) == "" {
		return ""
	}
	return w.unprotected(servers, second, first, second.job.ran.from)
}

// tooFewKnown applies if each store, taken alone, knows of so few of the running jobs' leases that
// it has a slot for r.
func (w *world) tooFewKnown(r *run, running []*run) exemption {
	for _, s := range w.servers {
		unknown := func(o *run) bool { return w.overlapExemptionIn([]*server{s}, r, o) != "" }
		if !r.fitsWith(slices.DeleteFunc(slices.Clone(running), unknown)) {
			return ""
		}
	}
	return cmp.Or(w.lostData(span{0, r.job.ran.from}, never), w.jumped(span{0, r.job.ran.from}))
}

// fitsWith reports whether r may start while the given jobs are running.
func (r *run) fitsWith(running []*run) bool {
	slots := r.Slots
	for _, o := range running {
		slots = min(slots, o.Slots)
	}
	return len(running) < slots && !slices.ContainsFunc(running, r.clashes)
}

func (r *run) clashes(o *run) bool { return o.grant.Slot == r.grant.Slot || r.sameRun(o) }

// checkLostLease checks that r's job was stopped in time if its lease had certainly ended.
func (w *world) checkLostLease(r *run) {
	ended := w.surelyEnded(r)
	if ended == never || !r.job.ran.has(ended) {
		return
	}

	w.reach("a job runs when its lease is gone")
	if due := w.stopsBy(r, ended); r.job.ran.has(due) {
		w.violateUnless([]exemption{r.outlives(due)}, Notices, "the job of %s still runs at %v, but its lease was gone at %v", r.name, due, ended)
	}
}

// surelyEnded returns when an unlock or data loss certainly ended r's lease, or never.
func (w *world) surelyEnded(r *run) time.Duration {
	ended := never
	if r.outage {
		return ended
	}

	for _, c := range w.commands {
		stands := !c.faulted() && w.lostWrites(c.process, never) == ""
		if stands && slices.Contains(c.broken, r.name) && r.grantedAt < c.life.from {
			ended = min(ended, c.life.to)
		}
	}

	for _, o := range w.outages {
		isBackend := func(s *server) bool { return s.Role == 0 && r.consulted(s) }
		takesGrant := o.Loses > 0 && o.At-o.Loses <= r.earliestGrant() && r.grantedAt < o.At
		if takesGrant && slices.ContainsFunc(w.serversAt(o.Store), isBackend) {
			ended = min(ended, o.At)
		}
	}
	return ended
}

// checkRepeat checks that r does not repeat a run id whose earlier outcome forbids that.
func (w *world) checkRepeat(r *run, rivals []*run) {
	for _, o := range rivals {
		if !r.sameRun(o) || w.mayRerun(r) || o.grantedAt > r.grantedAt {
			continue
		}

		told := w.informedStores(o, r)
		remembers := func(s *server) bool { return w.lostMarkIn(s, o, r.granting(o)) == "" }
		exemptions := []exemption{w.markRemoved(o, r.grantedAt), exemptIf(!slices.ContainsFunc(told, remembers), dataLoss), w.goneBeforeStart(r)}

		switch {
		case len(told) == 0:
		case o.outcome == backends.Succeeded:
			w.violateUnless(exemptions, DoneOnce, "%s repeats %q, which %s completed", r.name, r.RunID, o.name)
		case w.mustLeave(r, o, rivals) && o.job.conclusive() && o.outcome == o.job.outcome && !r.triedSince(o, rivals):
			w.violateUnless(exemptions, DoneOnce, "%s repeats %q, which ended as %s in %s", r.name, r.RunID, o.outcome, o.name)
		}
	}
}

func (r *run) sameRun(o *run) bool { return r.RunID != "" && o.RunID == r.RunID }

// triedSince reports whether a third run may have attempted the same run id between first and r.
func (r *run) triedSince(first *run, rivals []*run) bool {
	return slices.ContainsFunc(rivals, func(o *run) bool {
		return o != first && o.RunID == first.RunID && (o.granted() || o.faulted()) &&
			o.life.longer(longestDelay).meets(span{first.job.ran.to, r.grantedAt})
	})
}

// checkToken checks that r's token is higher than every token that was certainly granted earlier.
func (w *world) checkToken(r *run, rivals []*run) {
	earliest := r.earliestGrant()

	for _, o := range rivals {
		alone := r.Slots == 1 && o.started() && o.job.ran.to < r.job.ran.from
		if o.granted() && !o.outage && !r.outage && (o.grantedAt < earliest || alone) && o.grant.Token >= r.grant.Token {
			exemptions := []exemption{w.lostTokenBy(o, r.grantedAt)}
			if o.grantedAt >= earliest { // only r's lease orders the two grants
				exemptions = append(exemptions, w.leaseExemptions(r, r.job.ran.from)...)
			}
			w.violateUnless(exemptions, TokensRise, "%s has token %d after %s had %d", r.name, r.grant.Token, o.name, o.grant.Token)
		}
	}
}

// checkOrder checks that r did not overtake a waiter. It considers only waiters whose jobs started
// after r's grant, which shows that they were able to run.
func (w *world) checkOrder(r *run, rivals []*run) {
	for _, o := range rivals {
		lead := w.reaction()
		// Allow for clock error, because only the store's clock orders the tickets of different
		// queues, and dates the ticket of a run that waited for the store.
		if o.With != "" || o.whole != nil || r.faulted() {
			lead += 2 * w.blur()
		}

		cameFirst := w.queuedAt(o)+lead < r.life.from
		passed := o.started() && o.askedAt > r.grantedAt+w.reaction() && r.Slots == 1 && o.needsNoMoreThan(r)
		if !cameFirst || !passed || o.faulted() || r.Replace || r.outage || w.disturbed(span{o.life.from, r.grantedAt}) {
			continue
		}

		exemptions := []exemption{exemptIf(w.queuedElsewhere(o), separateQueues), exemptIf(w.mayBeInReserve(o), inReserve),
			exemptIf(w.keptSharedKey(r, o), provisionalLease)}
		w.violateUnless(exemptions, InOrder, "%s overtakes the waiter %s", r.name, o.name)
	}
}

// keptSharedKey reports whether r may have blocked the waiter with a provisional lease that r
// failed to give back. The runs must share a second key, and the fault must fall between r's first
// write for a lease and its grant, within the lifetime of a provisional lease.
func (w *world) keptSharedKey(r, waiter *run) bool {
	r, waiter = cmp.Or(r.whole, r), cmp.Or(waiter.whole, waiter)

	shared := 0
	for _, key := range r.keyNames() {
		if slices.Contains(waiter.keyNames(), key) {
			shared++
		}
	}
	if shared < 2 || len(r.acquireTimes) == 0 {
		return false
	}

	provisional := span{max(r.acquireTimes[0], r.askedAt-faultLasts-longestDelay-w.tolerance()), r.grantedAt}
	return slices.ContainsFunc(r.mishaps, provisional.meets)
}

// queuedAt returns the time by which r must have joined the queue, assuming that r had no fault and
// had to wait.
func (w *world) queuedAt(r *run) time.Duration {
	if r.Wait > r.acquiring().length() && len(w.plan.Stores) == 1 && r.series == nil {
		return min(r.waitingAt, r.life.from+w.reaction())
	}
	return r.waitingAt
}

// disturbed reports whether a store was down, or its clock was stepped, during or shortly before
// the given period.
func (w *world) disturbed(during span) bool {
	return slices.ContainsFunc(w.outages, func(o Outage) bool { return during.meets(span{o.At, o.At + o.For + w.tolerance()}) }) ||
		slices.ContainsFunc(w.clockSteps, func(c ClockStep) bool { return during.meets(span{c.At, c.At + c.By.Abs()}) })
}

// checkEnd checks that r lost its lease or was stopped only for a valid reason.
func (w *world) checkEnd(r *run) {
	lastLease := span{r.job.ran.to - r.TTL - longestDelay, r.life.to}
	if r.job.outcome == backends.Lost { // one successful renewal would have saved the job, so the last must have failed
		lastTry := r.job.ran.to - r.grace() - requestTimeout - renewalRetryDelay - w.reaction()
		lastLease.from = max(lastLease.from, lastTry)
	}

	if r.outcome == backends.Lost && !r.faultedDuring(lastLease) {
		w.violateUnless(w.leaseExemptions(r, r.life.to), UndisturbedRun, "%s loses its lease without a fault", r.name)
	}
	if r.stoppedAt == never {
		return
	}

	i := slices.IndexFunc(w.runs, func(o *run) bool { return r.stopReason == "replaced by "+o.name })
	switch {
	case i >= 0:
		w.checkReplacement(r, w.runs[i])
	case !w.commandedAny(Stop, r, span{r.life.from, r.stoppedAt}):
		w.violate(UndisturbedRun, "%s is stopped (%s) without a stop request", r.name, r.stopReason)
	}
}

// checkStop checks what lockrun stop reported, and how soon the affected runs noticed the request.
func (w *world) checkStop(c *command) {
	if c.Verb != Stop {
		return
	}

	for _, r := range w.runs {
		i := slices.IndexFunc(c.stopped, func(s storeset.Stopped) bool { return s.Job.Holder == r.name && r.Key == c.Key })
		if i >= 0 && gone(c.stopped[i].Fate) && r.job.ran.meets(span{c.life.to + 1, never}) {
			// A run that never received its grant, and continued without that store, cannot see the
			// stop request.
			fellBack := c.stopped[i].Fate == storeset.Crashed && r.outage && r.job.ran.from > c.life.from
			exemptions := append(w.overrunExemptions(r, c.life.to), exemptIf(fellBack, onUnavailable))
			w.violateUnless(exemptions, StopsWork, "%s reports that the job of %s has ended, but the job runs until %v", c.name, r.name, r.job.ran.to)
		}

		meant := i >= 0 || (slices.Contains(r.keyNames(), c.Key) && r.grantedAt < c.life.from)
		listens := !r.Script
		notice := max(c.life.from, r.job.ran.from) + w.billed(5*time.Second, 30*time.Second) + w.reaction()
		if meant && listens && !r.faulted() && !c.faulted() && r.stoppedAt > notice && r.job.ran.has(notice) {
			exemptions := append(w.overrunExemptions(r, notice), w.lostWrites(c.process, notice))
			w.violateUnless(exemptions, StopsWork, "%s does not notice the stop request of %s in time", r.name, c.name)
		}
	}
}
