package sim

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file checks that a successful job is not rerun, even if its store was down when the job
// ended.

// checkFinished checks that no job with r's run id had already exited 0, whether or not a store
// recorded that success.
func (w *world) checkFinished(r *run, rivals []*run) {
	for _, o := range rivals {
		if !r.sameRun(o) || w.mayRerun(r) || o.job.outcome != backends.Succeeded || o.job.ran.to > r.grantedAt {
			continue
		}

		granting := r.granting(o)
		exemptions := slices.Concat(w.markExemptions(o, granting), []exemption{w.goneBeforeStart(r), exemptIf(r.outage || o.outage, onUnavailable)})
		if o.releasedAt >= granting.from { // the fate of the lease is irrelevant once the stores have the result
			exemptions = slices.Concat(exemptions, w.leaseExemptions(o, granting.from), w.leaseExemptions(o, granting.to), []exemption{w.reportPrevented(o, r)})
		}

		w.violateUnless(exemptions, StaysFinished, "%s restarts %q, although the job of %s exited 0", r.name, r.RunID, o.name)
	}
}

// reportPrevented applies if finished had no chance to report its success before next got the
// lease. An outage does not count, because it also blocks next. The fault must be specific to
// finished, and must last until the store has recovered.
func (w *world) reportPrevented(finished, next *run) exemption {
	granting := next.granting(finished)
	lastChance := span{finished.job.ran.to, granting.to}
	for _, o := range w.outages {
		if back := o.At + o.For; o.Store == 0 && back < granting.from {
			lastChance.from = max(lastChance.from, back)
		}
	}

	switch {
	case w.dueAt(finished) < granting.from:
		return ""
	case slices.ContainsFunc(finished.mishaps, lastChance.meets):
		return cutOff
	case !w.plan.Strict && w.reportTime(finished).to < granting.to:
		return reportEnded
	case w.cutLockoutShort(next, granting):
		return ""
	}
	return finished.passwordHeldBack(granting)
}

// checkLingering checks that lockrun does not outlive its job by more than the time allowed for
// reporting the result.
func (w *world) checkLingering(r *run) {
	const lastRequests = time.Minute // requests to each store, and cleanup

	reports := r.longestReport()
	throttles := func(o Outage) bool {
		return o.Says == Quota && span{o.At, o.At + o.For}.meets(span{r.job.ran.to, r.life.to})
	}
	if slices.ContainsFunc(w.outages, throttles) {
		reports = r.reportLimit()
	}
	if reports > requestTimeout && slices.ContainsFunc(r.rejectedAt, span{r.job.ran.to - passwordWindow, never}.has) {
		reports = max(reports, reportAfterRejection)
	}

	if end := r.job.ran.to + reports + lastRequests; r.life.to > end && r.frozen.from == never {
		w.violate(NoPileUp, "%s is still running at %v, although its job ended at %v", r.name, end, r.job.ran.to)
	}
}

// checkPileUp checks which lockrun processes of earlier ticks remain at the end of a long outage. A
// process may remain only if its tick's job had started, in which case it is that job's holder or a
// standby.
func (w *world) checkPileUp(o Outage) {
	end := o.At + o.For
	if !w.plan.Strict || o.For < time.Hour {
		return
	}

	for _, r := range w.runs {
		c := cadenceOf(r.Schedule)
		if c.every == 0 || !r.life.has(end) || c.tickOfStart(r.life.from)+c.every+3*faultLasts > end {
			continue
		}

		w.reach("a lockrun outlasts a long outage")
		ran := func(first *run) bool { return first.sameRun(r) && first.started() && first.job.ran.from < end }
		if !slices.ContainsFunc(w.runs, ran) {
			exemptions := []exemption{w.standsByForUnusedLease(r, o)}
			w.violateUnless(exemptions, NoPileUp, "%s, started at %v, still waits at %v, although its tick has no job", r.name, r.life.from, end)
		}
	}
}

// checkEachTick checks that each tick of a recipe either ran or is explained by the history. With
// --catch-up, each tick must run to completion. A recipe's first and last ticks have no faults, so
// the store can account for every tick between them.
func (t *timetable) checkEachTick(history []backends.Record) {
	started := slices.DeleteFunc(slices.Clone(t.runs), func(r *run) bool { return !r.started() || r.Schedule == "" })
	if len(started) == 0 || t.every == 0 {
		return
	}

	last := started[len(started)-1]
	for tick := tickOf(started[0].RunID); tick < tickOf(last.RunID); tick += t.every {
		tells := func(rec backends.Record) bool {
			during := span{rec.StartedAt.Sub(epoch), rec.EndedAt.Sub(epoch)}
			coversIt := rec.Outcome == backends.Missed || rec.Outcome.Started()
			return rec.RunID == nameOf(tick) || (coversIt && during.meets(span{tick - t.w.blur(), tick + t.w.blur()})) || t.skippedBehind(tick, rec)
		}
		finished := func(r *run) bool { return r.job.outcome == backends.Succeeded || r.job.conclusive() }

		// --catch-up does not run a tick that was due during a pause. The history must still
		// account for that tick.
		unstarted := !t.surelyStarted(tick)
		droppedByPause := unstarted && t.surelyPaused(tick)

		if last.CatchUp > 0 && !droppedByPause && !t.any(tick, finished) {
			exemptions := t.exemptions(tick)
			if unstarted {
				exemptions = append(exemptions, t.partlyPaused(tick))
			}
			t.w.violateUnless(exemptions, EachTick, "the tick %s was not caught up", nameOf(tick))
		}
		if unstarted && !slices.ContainsFunc(history, tells) {
			exemptions := append(t.exemptions(tick), exemptIf(t.w.plan.Keep > 0, retention))
			t.w.violateUnless(exemptions, EachTick, "the tick %s did not run, and the history does not report that", nameOf(tick))
		}
	}
}

// skippedBehind reports whether rec is the skip of a run with --catch-up that was started for tick
// during a pause. Such a run requests the oldest owed tick, so its record has that tick's run id.
func (t *timetable) skippedBehind(tick time.Duration, rec backends.Record) bool {
	return rec.Outcome == backends.Skipped && t.maybePaused(tick) && slices.ContainsFunc(t.runs, func(r *run) bool {
		return r.name == rec.Holder && t.w.owed(r) && t.currentTicks(r).meets(span{tick, tick})
	})
}
