package sim

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// This file checks what runs report about their stores, because other checks rely on those reports.

// faultLasts is how long one failed request can keep a process from reaching its store: the timeout
// plus the retry delay.
const faultLasts = requestTimeout + time.Second

// hindrances returns the periods in which faults may have kept r's report from reaching its stores.
func (w *world) hindrances(r *run) (all []span) {
	for _, fault := range r.faults {
		all = append(all, fault.longer(faultLasts))
	}
	for _, o := range w.outages {
		all = append(all, span{o.At, o.At + o.For + faultLasts})
	}
	return all
}

// longestReport returns how long r keeps trying to report its job's result to an unresponsive
// store.
func (r *run) longestReport() time.Duration {
	if (r.RunID == "" && r.PauseAfter == 0) || r.Script {
		return requestTimeout
	}
	return r.reportLimit()
}

// reportLimit returns the time limit for reporting the result, for a run that retries the report.
func (r *run) reportLimit() time.Duration {
	limit := min(max(r.Standby, r.CatchUp, r.Wait, 2*time.Minute), day)

	// With several stores, the rejection may have come from a store that the report does not need.
	if len(r.w.plan.Stores) == 1 && slices.ContainsFunc(r.rejectedAt, span{r.job.ran.to, r.job.ran.to + limit}.has) {
		return max(limit, reportAfterRejection)
	}
	return limit
}

// reportTime returns the period in which r must keep trying to report its job's result.
func (w *world) reportTime(r *run) span { return span{r.job.ran.to, r.job.ran.to + r.longestReport()} }

// dueAt returns the time by which the stores must have received r's result, or never if faults left
// no opportunity to report it.
func (w *world) dueAt(r *run) time.Duration {
	if !r.started() || r.grant.Token == 0 || r.outcome == backends.Lost || r.job.outcome == backends.Crashed {
		return never
	}

	enough := w.reaction() + time.Second
	for _, free := range gaps(w.reportTime(r), w.hindrances(r)) {
		if free.length() >= enough {
			return free.from + enough
		}
	}
	return never
}

// reportedAt returns when the stores received r's result or must have received it, or never.
func (w *world) reportedAt(r *run) time.Duration {
	if r.released() || firstOf(w.leaseExemptions(r, r.life.to)) != "" {
		return r.releasedAt
	}
	return w.dueAt(r)
}

// checkReport checks that r did not needlessly give up on reporting its result, or on copying the
// result to the record store.
func (w *world) checkReport(r *run) {
	if due := w.dueAt(r); due != never && !r.released() {
		w.violate(Reports, "%s did not report its job's result, although the store could have accepted it by %v", r.name, due)
	}

	endedByItself := r.job.outcome == backends.Succeeded || r.job.outcome == backends.Failed
	if endedByItself && r.outcome == backends.Lost && !r.Script {
		w.violateUnless([]exemption{w.maybeUnlocked(r, r.life.to)}, Reports, "%s ends as lost, although its job exited on its own", r.name)
	}

	record := slices.IndexFunc(w.plan.Stores, func(s Store) bool { return s.Role == storeset.Record })
	if record >= 0 && r.released() && r.copiedAt == never && !r.faultedDuring(span{r.job.ran.to, r.life.to}) {
		looksOld := w.plan.Stores[record].Offset > historyAge
		hasSuccessor := slices.ContainsFunc(w.runs, func(o *run) bool { return o.Key == r.Key && o.grant.Token > r.grant.Token })

		exemptions := []exemption{exemptIf(looksOld && hasSuccessor, retention), w.displacedBeforeCopy(r)}
		w.violateUnless(exemptions, Reports, "%s did not copy its record to the record store", r.name)
	}
}

// checkOutage checks that r treated a store as down only after a real fault.
func (w *world) checkOutage(r *run) {
	switch {
	case r.outage && !w.mayRunWithoutStore(r):
		w.violate(TrueOutages, "%s continues without a store, but has no --on-unavailable", r.name)
	case r.outage && !r.faultedDuring(r.acquiring()):
		w.violate(TrueOutages, "%s continues without a store, although there was no fault", r.name)
	case r.outcome == backends.Unavailable && !r.faultedDuring(span{r.refusedAt - 2*faultLasts, r.refusedAt}):
		w.violate(TrueOutages, "%s gives up without a fault: %v", r.name, r.refusal)
	}
}

// mayRunWithoutStore reports whether r has --on-unavailable run or fallback. A script has no
// fallback.
func (w *world) mayRunWithoutStore(r *run) bool { return r.Anyway || (w.hasFallback() && !r.Script) }

func (w *world) hasFallback() bool {
	return slices.ContainsFunc(w.plan.Stores, func(s Store) bool { return s.Role == storeset.Fallback })
}

// checkCommands checks that an operator's command fails only after a fault. This check is needed
// because no guarantee applies to a failed pause.
func (w *world) checkCommands() {
	w.checkBlamedUnlocks()

	for _, c := range w.commands {
		mayRefuse := c.Verb != Pause && c.refused()
		mayStopHalfWay := (c.Verb == Forget || c.Verb == Done) && len(w.plan.Stores) > 1 // a run may acquire the key in the meantime
		if !c.faulted() && !c.succeeded() && !mayRefuse {
			w.violateUnless([]exemption{exemptIf(mayStopHalfWay, partialCommand)}, TrueOutages, "%s fails without a fault: %v", c.name, c.err)
		}

		w.checkStop(c)
		w.checkUnlock(c)
		w.checkIdle(c)
		w.checkMark(c)
	}

	for _, d := range w.drains {
		if !d.faulted() && !d.Resume && d.doneAt == never {
			w.violate(TrueOutages, "%s fails without a fault", d.name)
		}
	}
}
