package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file checks that --replace does not leave a job undone.

// checkOneFinishes checks that, if r was replaced or gave way to another run with --replace, some
// run finished the job in its place.
func (w *world) checkOneFinishes(r *run, rivals []*run) {
	// A run that replaces the holder of one of r's additional keys does a job of its own.
	isOtherJob := func(o *run) bool {
		return o.whole == nil && slices.Contains(r.keyNames()[1:], o.Key) && r.stopReason == "replaced by "+o.name
	}

	replaced := r.outcome == backends.Stopped && strings.HasPrefix(r.stopReason, "replaced") && !slices.ContainsFunc(w.runs, isOtherJob)
	gaveWay := r.Replace && r.outcome == backends.Skipped && !slices.ContainsFunc(rivals, r.leavesTo)
	if !replaced && !gaveWay {
		return
	}

	met, during := meeting(r, rivals)
	takesItsPlace := func(o *run) bool { return r.mayYieldTo(o) && o.isCompletedBy(rivals) }
	if len(met) == 1 || slices.ContainsFunc(met, takesItsPlace) || w.interfered(met, during) {
		return
	}

	var exemptions []exemption
	for _, o := range met {
		exemptions = append(exemptions, w.mayGiveUp(o))
	}
	w.violateUnless(exemptions, OneFinishes, "%s ends as %s, and no run finishes in its place", r.name, r.outcome)
}

// meeting returns r and the runs of its job that overlap it, directly or through one another,
// together with the period that they span.
func meeting(r *run, rivals []*run) (met []*run, during span) {
	met, during = []*run{r}, r.life

	for i := 0; i < len(met); i++ {
		for _, o := range rivals {
			if o.whole == nil && o.life.meets(met[i].life) && !slices.Contains(met, o) {
				met, during = append(met, o), span{min(during.from, o.life.from), max(during.to, o.life.to)}
			}
		}
	}
	return met, during
}

// mayYieldTo reports whether o may be as new as r. A run that wrote the key before r started is
// certainly older.
func (r *run) mayYieldTo(o *run) bool {
	return !r.Replace || o.firstWrite(r.w.serversAt(0)[0], ofKeys+"/"+r.Key, span{0, r.life.from}) == never
}

// leavesTo reports whether r was refused, and must not repeat the job of o. Of its own run id,
// --replace leaves a success, a running tick and a last attempt alone.
func (r *run) leavesTo(o *run) bool {
	runsItsTick := r.Schedule != "" && o.life.meets(r.life)
	isLastAttempt := r.Attempts > 0 && o.grant.Attempt >= r.Attempts
	isProtected := o.job.outcome == backends.Succeeded || runsItsTick || isLastAttempt

	return r.refusedAt != never && !r.Rerun && r.sameRun(o) && o.started() && isProtected
}

// isCompletedBy reports whether r's job ran to its end, or else the job of a rival that r left it to.
func (r *run) isCompletedBy(rivals []*run) bool {
	ranToItsEnd := func(o *run) bool { return o.job.finished && o.job.cause == "" }
	return ranToItsEnd(r) || slices.ContainsFunc(rivals, func(o *run) bool { return r.leavesTo(o) && ranToItsEnd(o) })
}

// interfered reports whether a fault, a pause or an operator may have affected one of the runs.
func (w *world) interfered(runs []*run, during span) bool {
	faulted := func(o *run) bool {
		return o.faulted() && slices.ContainsFunc([]span{o.life, w.holding(o), w.staleEntry(o)}, during.meets)
	}
	steered := func(o *run) bool {
		return o.outcome == drained || w.mayBePausedFor(o, during) || w.commandedAny(Stop, o, during) || w.commandedAny(Unlock, o, during)
	}

	return w.disturbed(during) || w.setBack() > 0 || slices.ContainsFunc(w.runs, faulted) || slices.ContainsFunc(runs, steered)
}

// mayGiveUp applies if r has --replace, and may have been refused because of a documented limit.
func (w *world) mayGiveUp(r *run) exemption {
	if !r.Replace || r.refusedAt == never {
		return ""
	}

	for _, part := range r.parts() {
		for _, o := range w.rivalsOf(part) {
			isOtherJob := o.keyNames()[0] != r.Key
			isInOtherSlot := part.Slots < r.Slots && max(o.Job, o.Delay) > longestExtension

			switch {
			case !w.holding(o).meets(r.life) && !o.life.meets(r.life):
			case isOtherJob, isInOtherSlot:
				return busySharedKey
			case o.Script:
				return ignoresStops
			}
		}
	}

	return exemptIf(r.Wait > 0 && r.refusedAt >= r.life.from+r.Wait, waitIsOver)
}

// frozenOutsideQueue applies if r was frozen before it had joined a queue, and another run started
// meanwhile, at time at. The stores then take r for the newer run.
func (w *world) frozenOutsideQueue(r *run, at time.Duration) exemption {
	isQueued := r.firstWrite(w.serversAt(0)[0], ofQueues+"/", span{0, r.frozen.from}) != never
	return exemptIf(r.frozen.has(at) && !isQueued, frozenReplacer)
}
