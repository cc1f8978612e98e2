package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/catchup"
)

// This file checks --catch-up. The checker infers whether a run is catching up from its tick and
// from the start time of its series.

// owed reports whether r belongs to a catch-up series and its tick is certainly older than the
// current tick.
func (w *world) owed(r *run) bool {
	if r.series == nil || r.RunID == "" {
		return false
	}

	next := tickOf(r.RunID) + cadenceOf(r.Schedule).every
	mayBeBefore := func(shown span) bool { return shown.from+cadenceOf(r.Schedule).early() <= next }
	return !slices.ContainsFunc(w.clocksAt(r.first, r.beganAt), mayBeBefore)
}

// awaitingTick returns the period in which a series that started shortly before its tick may sleep
// until the tick is due.
func (w *world) awaitingTick(r *run) span {
	t := w.timetableOf(r.Key)
	tick := cadenceOf(r.Schedule).tickOfStart(t.clock.shows(r.beganAt) + t.slack)

	return span{r.beganAt, max(r.beganAt, t.around(tick).to)}
}

// mayRerun reports whether --rerun can apply to r. In a series, --rerun applies only to the current
// tick.
func (w *world) mayRerun(r *run) bool { return r.Rerun && !w.owed(r) }

// reruns reports whether --rerun certainly applies to r.
func (w *world) reruns(r *run) bool {
	mayBeLater := func(ticks span) bool { return ticks.to > tickOf(r.RunID) }
	return r.Rerun && (r.series == nil || !slices.ContainsFunc(w.startTicks(r.first, r.beganAt), mayBeLater))
}

// mustLeave reports whether r is forbidden to retry the run id of failed. Neither a standby nor a
// run of an owed tick may retry a failure. Hosts that catch up concurrently also run the current
// tick only once, unless --attempts allows more.
func (w *world) mustLeave(r, failed *run, rivals []*run) bool {
	if r.Standby > 0 || w.owed(r) {
		return true
	}

	together := r.series != nil && r.Attempts == 0 && !r.first.faulted() && failed.job.ran.to > r.beganAt+w.reaction()
	return together && !w.foundFailed(r, failed, rivals)
}

// foundFailed reports whether r's series may have seen, when it started, that its tick had failed
// and that next had not yet retried it. According to the manual, the series then reruns the tick
// even if next runs first.
func (w *world) foundFailed(r, next *run, rivals []*run) bool {
	return next.grantedAt > r.beganAt && slices.ContainsFunc(rivals, func(o *run) bool {
		return o != next && r.sameRun(o) && o.job.conclusive() && o.job.ran.to < r.beganAt+w.reaction()
	})
}

// checkCatchUp checks the tick that a series chose for r. checkRepeat verifies that the tick had
// not already finished.
func (w *world) checkCatchUp(r *run) {
	if r.series == nil || r.RunID == "" || (!r.started() && !r.declined()) {
		return
	}

	t := w.timetableOf(r.Key)
	rightBy := func(clock Store) bool { // without the main store, another store's clock determines the tick
		other := *t
		other.clock = clock
		return other.wrongTick(r) == ""
	}
	if wrong := t.wrongTick(r); wrong != "" && !(r.outage && slices.ContainsFunc(w.plan.Stores[1:], rightBy)) {
		w.violateUnless([]exemption{t.lostData(tickOf(r.RunID))}, CatchesUp, "%s ends as %q with the tick %s, which %s", r.name, r.outcome, r.RunID, wrong)
	}

	if r.started() {
		t.checkOrder(r)
	}
}

// wrongTick returns the reason why r should not have started or declined its tick, or "".
func (t *timetable) wrongTick(r *run) string {
	tick, current := tickOf(r.RunID), t.currentTicks(r)
	ownStartHadLease := t.any(tick, func(o *run) bool { return o != r && o.sentAcquire && !t.w.owed(o) }) // the tick's regular run may have got a lease after the pause

	switch {
	case errors.Is(r.refusal, catchup.ErrTooOld):
		t.w.reach("a tick is too old to catch up")
		if t.around(tick).from > r.life.to-r.CatchUp {
			return "is not too old"
		}
	case r.declined():
		t.w.reach("a paused tick is not owed")
		if !t.maybePaused(tick) && !t.mayPredateSchedule(r, tick) {
			return "was not paused, and does not predate the schedule"
		}
	case tick < current.from-r.CatchUp:
		return "is too old"
	case !t.w.mayRerun(r) && t.around(current.to).to < r.beganAt-r.CatchUp-r.mishap.For:
		return "belongs to a series that started too late"
	case r.job.ran.from < t.around(tick).from:
		return "is not due yet"
	case t.w.owed(r) && t.surelyPaused(tick) && !ownStartHadLease:
		return "came during a pause"
	case t.w.owed(r) && t.around(tick).to < t.begins:
		return "came before the first run"
	}
	return ""
}

// currentTicks returns the first and the last tick that can be the current one of a series.
func (t *timetable) currentTicks(r *run) span {
	all := span{never, -never}
	for _, ticks := range t.w.startTicks(r.first, r.beganAt) {
		all = span{min(all.from, ticks.from), max(all.to, ticks.to)}
	}
	return all
}

// mayPredateSchedule reports whether r, started between ticks, may find that tick precedes the
// store's first record of the schedule. This never applies to the first run of a key.
func (t *timetable) mayPredateSchedule(r *run, tick time.Duration) bool {
	betweenTicks := r.beganAt+r.mishap.For > t.around(tick).from+cadenceOf(r.Schedule).every/2
	ranBefore := slices.ContainsFunc(t.runs, func(o *run) bool { return o != r && o.sentAcquire && o.life.from < r.refusedAt })

	known := t.every != 0 && t.begun < t.around(tick).from && firstOf(t.exemptions(tick)) == ""
	return betweenTicks && ranBefore && !known
}

// surelyInterrupted reports whether tick had runs before r, all of which were killed while their
// jobs ran.
func (t *timetable) surelyInterrupted(tick time.Duration, r *run) bool {
	mayHaveEnded := func(o *run) bool {
		killed := o.started() && !o.outage && o.job.outcome == backends.Crashed && o.job.ran.to < r.grantedAt
		return o.sentAcquire && !killed
	}
	return t.surelyStarted(tick) && !t.any(tick, mayHaveEnded) && !t.w.mayBeMarked(t.key, nameOf(tick), r.grantedAt)
}

// checkOrder checks that r did not skip an older tick that was still owed.
func (t *timetable) checkOrder(r *run) {
	if t.w.owed(r) {
		t.w.reach("a tick is caught up")
	}
	if t.w.owed(r) && r.grant.Attempt > 1 {
		t.w.reach("an interrupted tick is caught up")
	}

	current := t.currentTicks(r)
	tooLate := t.around(current.from).from < r.life.to-r.CatchUp // if so, only --rerun runs a tick
	withoutMainStore := r.outage || (r.faulted() && t.w.mayRunWithoutStore(r))
	repeatsCrashes := r.Attempts == 0 && r.Slots == 1 && !r.faulted() && len(t.w.plan.Stores) == 1 && !t.w.disturbed(r.life)

	for _, tick := range t.lastTicks(r.beganAt) {
		if tick < current.to-r.CatchUp || tick >= tickOf(r.RunID) || t.maybePaused(tick) || (tooLate && r.Rerun) {
			continue
		}

		if !t.maybeStarted(tick, r.grantedAt) || (repeatsCrashes && t.surelyInterrupted(tick, r)) {
			exemptions := append(t.exemptions(tick), exemptIf(withoutMainStore, onUnavailable))
			t.w.violateUnless(exemptions, CatchesUp, "%s runs %s, but skips the owed tick %s", r.name, r.RunID, nameOf(tick))
		}
	}
}
