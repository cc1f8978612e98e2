package sim

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file judges that a finished job stays finished, even if its store was down when it ended.

// judgeFinished looks for a job of the same run id that has ended with 0 before, whether or not a store has heard of that.
func (w *world) judgeFinished(r *run, rivals []*run) {
	for _, o := range rivals {
		if !r.sameRun(o) || w.mayRerun(r) || o.job.outcome != backends.Succeeded || o.job.ran.to > r.grantedAt {
			continue
		}

		granting := r.granting(o)
		limits := slices.Concat(w.markLimits(o, granting), []limit{w.goneBeforeStart(r), limitIf(r.outage || o.outage, onUnavailable)})
		if o.releasedAt >= granting.from { // once the stores have the report, nothing that has happened to the lease matters
			limits = slices.Concat(limits, w.leaseLimits(o, granting.from), w.leaseLimits(o, granting.to), []limit{w.silenced(o, r)})
		}

		w.violateUnless(limits, StaysFinished, "%s starts %q again, which has ended with 0 in %s", r.name, r.RunID, o.name)
	}
}

// silenced applies if a run has had no time to report its success before another got the lease. An outage is no reason, since
// it keeps the other out too. So it takes a fault of the run's own, which has lasted until the store was back.
func (w *world) silenced(finished, next *run) limit {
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

// judgeLingering checks that a lockrun does not outlive its job for longer than it may report.
func (w *world) judgeLingering(r *run) {
	const lastRequests = time.Minute // to each store, and for cleaning up

	reports := r.longestReport()
	throttles := func(o Outage) bool {
		return o.Says == Quota && span{o.At, o.At + o.For}.meets(span{r.job.ran.to, r.life.to})
	}
	if slices.ContainsFunc(w.outages, throttles) {
		reports = r.reportLimit()
	}

	if end := r.job.ran.to + reports + lastRequests; r.life.to > end && r.frozen.from == never {
		w.violate(NoPileUp, "%s is still there at %v, although its job has ended at %v", r.name, end, r.job.ran.to)
	}
}

// judgePileUp counts the lockruns of earlier ticks that each host has at the end of a long outage. One may be left for
// each job that had started by then: that job's own, or a standby's.
func (w *world) judgePileUp(o Outage) {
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
			w.violate(NoPileUp, "%s, started at %v, still waits at %v, although its tick has no job", r.name, r.life.from, end)
		}
	}
}

// judgeEachTick checks that each tick of a recipe has run, or else that the history says why not. With --catch-up it has to
// run to its end. A recipe's first and last ticks are free of faults, so the store knows of all between.
func (t *timetable) judgeEachTick(history []backends.Record) {
	started := slices.DeleteFunc(slices.Clone(t.runs), func(r *run) bool { return !r.started() || r.Schedule == "" })
	if len(started) == 0 || t.every == 0 {
		return
	}

	last := started[len(started)-1]
	for tick := tickOf(started[0].RunID); tick < tickOf(last.RunID); tick += t.every {
		tells := func(rec backends.Record) bool {
			during := span{rec.StartedAt.Sub(epoch), rec.EndedAt.Sub(epoch)}
			coversIt := rec.Outcome == backends.Missed || rec.Outcome.Started()
			return rec.RunID == nameOf(tick) || (coversIt && during.meets(span{tick - t.w.blur(), tick + t.w.blur()}))
		}
		finished := func(r *run) bool { return r.job.outcome == backends.Succeeded || r.job.conclusive() }

		// --catch-up does not run a tick that was due during a pause. The history must still account for that tick.
		droppedByPause := t.surelyPaused(tick) && !t.surelyStarted(tick)

		switch {
		case last.CatchUp > 0 && !droppedByPause && !t.any(tick, finished):
			t.w.violateUnless(t.limits(tick), EachTick, "the tick %s was not made up for", nameOf(tick))
		case !t.surelyStarted(tick) && !slices.ContainsFunc(history, tells):
			limits := append(t.limits(tick), limitIf(t.w.plan.Keep > 0, retention))
			t.w.violateUnless(limits, EachTick, "the tick %s has not run, and the history does not say so", nameOf(tick))
		}
	}
}
