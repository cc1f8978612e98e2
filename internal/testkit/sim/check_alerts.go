package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file judges that a second start, a half-done job and a crash each reach a person.

// interrupted reports whether the job has started, and its host or lease has ended it.
func (j *job) interrupted() bool {
	return j.r.started() && j.outcome != backends.Succeeded && !j.conclusive()
}

// lastAttemptBefore returns the run whose job had this run id last, and whether the store must know that as clearly.
func (w *world) lastAttemptBefore(r *run, rivals []*run) (last *run, isClear bool) {
	isClear = !r.outage && !w.mayRerun(r) && len(w.plan.Stores) == 1 && w.plan.Keep == 0

	for _, o := range rivals {
		if !r.sameRun(o) || !o.bid || o.life.from > r.asking().to {
			continue
		}

		// A lease that its host never used counts as an attempt, because other hosts cannot distinguish it from a crash. That
		// also applies if the host later starts its job without the store (--on-unavailable).
		startedLaterWithoutStore := o.outage && o.grantedAt > r.asking().to
		unheardLease := o.troubled() && (!o.started() || startedLaterWithoutStore)
		isClear = isClear && !unheardLease && !o.Old && !o.Script && o.job.outcome != backends.Succeeded

		if o.started() && o.grantedAt < r.asking().to && (last == nil || o.grantedAt > last.grantedAt) {
			last = o
		}
	}

	if last == nil {
		return nil, isClear
	}

	newer := 0
	for _, o := range rivals {
		if o.bid && o.life.to > last.life.from && o.life.from < r.asking().to {
			newer++
		}
	}

	const recalled = 4 // the manual says that only the latest runs are known by their hosts
	limits := slices.Concat(w.markLimits(last, span{0, r.asking().to}), w.leaseLimits(last, r.asking().to), w.leaseLimits(r, r.asking().to))
	return last, isClear && newer <= recalled && firstOf(limits) == "" && r.life.from-last.life.to < historyAge-day
}

// judgeSecondStart checks the warning of a run that has started, and the words of one that has no attempt left.
func (w *world) judgeSecondStart(r *run, rivals []*run) {
	if r.RunID == "" {
		return
	}

	last, isClear := w.lastAttemptBefore(r, rivals)
	isClear = isClear && !r.Old && !(r.troubled() && r.bid)
	repeatsInterrupted := last != nil && last.job.interrupted()
	reportedInTime := last != nil && last.releasedAt < r.earliestGrant() // until its report, a job counts as interrupted

	switch {
	case !isClear:
	case r.granted() && repeatsInterrupted && r.warnedOf != last.name:
		w.violate(SaysWhatHappened, "%s starts %q again after %s was interrupted, and warns of %q", r.name, r.RunID, last.name, r.warnedOf)
	case r.granted() && repeatsInterrupted:
		w.reach("a second start is told")
	case r.granted() && r.warnedOf != "" && (last == nil || reportedInTime):
		w.violate(SaysWhatHappened, "%s warns of %s, but no attempt was interrupted", r.name, r.warnedOf)

	case r.outcome != backends.Skipped || !repeatsInterrupted || !strings.Contains(r.refusal.Error(), "no attempt left"):
	case strings.Contains(r.refusal.Error(), "may be half done"):
		w.reach("a half-done job is told")
	default:
		w.violate(SaysWhatHappened, "%s is refused after %s was interrupted, and says only: %v", r.name, last.name, r.refusal)
	}
}

// judgeCrashes counts how often the hook problem has heard of each crash. Each key must have had a run after the faults.
func (w *world) judgeCrashes() {
	for _, r := range w.runs {
		rivals := w.rivalsOf(r)

		told := 0
		for _, o := range rivals {
			for _, f := range o.events {
				if f.crash == r.name && o.whole == nil {
					told++
				}
			}
		}

		// A run that asks at the wrong moment may take the news with it, or find it a second time.
		unreliable := func(o *run) bool {
			return o.life.to > r.life.from && o.whole == nil && (o.troubled() || o.Old || o.Script || o.outage)
		}
		whole := span{r.life.from, never}
		isClear := !slices.ContainsFunc(rivals, unreliable) && !w.disturbed(whole) && !w.commandedAny(Unlock, r, whole) &&
			firstOf([]limit{w.forgot(r.Key, "", whole), w.pruned(whole), w.lostData(whole, never)}) == ""

		switch crashed := r.started() && r.job.outcome == backends.Crashed && !r.outage; {
		case !isClear:
		case crashed && told != 1:
			w.violate(TrueEvents, "the crash of %s fires problem %d times", r.name, told)
		case crashed:
			w.reach("a crash is told")
		case told > 0 && !r.troubled():
			w.violate(TrueEvents, "%s has not crashed, but problem hears that it has", r.name)
		}
	}
}

// judgePromptHooks checks that the hooks of a job's end have not waited for a late report.
func (w *world) judgePromptHooks(r *run) {
	const lastRequests = time.Minute // one to each store, and for the key's health

	i := slices.IndexFunc(r.events, func(f fired) bool { return string(f.event) == string(r.job.outcome) })
	if i < 0 || r.frozen.from != never {
		return
	}

	if late := r.events[i].at - r.job.ran.to; late > lastRequests {
		w.violate(TrueEvents, "the hook of %s hears of the job's end after %v", r.name, late)
	}
}
