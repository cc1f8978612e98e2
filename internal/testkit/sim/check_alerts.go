package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file checks that the user is notified of repeated starts, half-done jobs and crashes.

// interrupted reports whether the job started, and was then ended by a fault of its host or by the
// loss of its lease.
func (j *job) interrupted() bool {
	return j.r.started() && j.outcome != backends.Succeeded && !j.conclusive()
}

// lastAttemptBefore returns the last run before r that started a job with r's run id. isClear is
// false if the store may have a different view of that attempt.
func (w *world) lastAttemptBefore(r *run, rivals []*run) (last *run, isClear bool, exemptions []exemption) {
	isClear = !r.outage && !w.mayRerun(r) && len(w.plan.Stores) == 1
	exemptions = []exemption{exemptIf(w.plan.Keep != 0, retention)}

	for _, o := range rivals {
		if !r.sameRun(o) || !o.sentAcquire || o.life.from > r.acquiring().to {
			continue
		}

		// A lease that its host never used counts as an attempt, because other hosts cannot
		// distinguish it from a crash. That also applies if the host later starts its job without
		// the store (--on-unavailable), or if an operator unlocks the lease before its host has
		// confirmed the grant.
		startedLaterWithoutStore := o.outage && o.grantedAt > r.acquiring().to
		unheardLease := o.faulted() && (!o.started() || startedLaterWithoutStore)
		isClear = isClear && !unheardLease && !o.Script && o.job.outcome != backends.Succeeded
		exemptions = append(exemptions, exemptIf(!o.started() && w.unlockedByName(o), unlocked))

		if o.started() && o.grantedAt < r.acquiring().to && (last == nil || o.grantedAt > last.grantedAt) {
			last = o
		}
	}

	if last == nil {
		return nil, isClear, exemptions
	}

	newer := 0
	for _, o := range rivals {
		if o.sentAcquire && o.life.to > last.life.from && o.life.from < r.acquiring().to {
			newer++
		}
	}

	// According to the manual, the store remembers the hosts of only the latest runs.
	const recalled = 4
	exemptions = slices.Concat(exemptions, w.markExemptions(last, span{0, r.acquiring().to}), w.leaseExemptions(last, r.acquiring().to), w.leaseExemptions(r, r.acquiring().to))
	return last, isClear, append(exemptions, exemptIf(newer > recalled, latestRecords), exemptIf(r.life.from-last.life.to >= historyAge-day, retention))
}

// unlockedByName reports whether an unlock command reported that it had ended r's lease.
func (w *world) unlockedByName(r *run) bool {
	return slices.ContainsFunc(w.commands, func(c *command) bool { return slices.Contains(c.broken, r.name) })
}

// checkSecondStart checks the warning of a run that repeats an interrupted attempt, and the message
// of a run that has no attempt left.
func (w *world) checkSecondStart(r *run, rivals []*run) {
	if r.RunID == "" {
		return
	}

	last, isClear, exemptions := w.lastAttemptBefore(r, rivals)
	isClear = isClear && !(r.faulted() && r.sentAcquire)
	repeatsInterrupted := last != nil && last.job.interrupted()
	reportedInTime := last != nil && last.releasedAt < r.earliestGrant() // a job counts as interrupted until its result is reported

	// Attempts can overlap after data loss, so the last to start need not be the last to end.
	namesLaterInterruption := last != nil && slices.ContainsFunc(rivals, func(o *run) bool {
		endedSince := last.job.ran.to < o.job.ran.to && o.job.ran.to <= r.grantedAt
		return o.name == r.warnedOf && r.sameRun(o) && o.job.interrupted() && endedSince
	})

	switch {
	case !isClear:
	case r.granted() && namesLaterInterruption:
	case r.granted() && repeatsInterrupted && r.warnedOf != last.name:
		w.violateUnless(exemptions, WarnsOfInterruption, "%s restarts %q after %s was interrupted, but its warning names %q", r.name, r.RunID, last.name, r.warnedOf)
	case r.granted() && repeatsInterrupted:
		w.reach("a second start is told")
	case r.granted() && r.warnedOf != "" && (last == nil || reportedInTime):
		w.violateUnless(exemptions, WarnsOfInterruption, "%s warns about an attempt by %s, but no attempt was interrupted", r.name, r.warnedOf)

	case r.outcome != backends.Skipped || !repeatsInterrupted || !strings.Contains(r.refusal.Error(), "no attempt left"):
	case strings.Contains(r.refusal.Error(), "may be half done"):
		w.reach("a half-done job is told")
	default:
		w.violateUnless(exemptions, WarnsOfInterruption, "%s is refused after %s was interrupted, without a warning about half-done work: %v", r.name, last.name, r.refusal)
	}
}

// checkCrashes checks that each crash fired the problem hook exactly once. Call it only when every
// key has had a run after the faults, because crashes are discovered by later runs.
func (w *world) checkCrashes() {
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

		// A run that fails at the wrong moment may discover a crash without reporting it, or may
		// discover the crash a second time.
		unreliable := func(o *run) bool {
			return o.life.to > r.life.from && o.whole == nil && (o.faulted() || o.Script || o.outage)
		}
		whole := span{r.life.from, never}
		isClear := !slices.ContainsFunc(rivals, unreliable) && !w.disturbed(whole)
		exemptions := []exemption{w.forgot(r.Key, "", whole), w.pruned(whole), w.lostData(whole, never),
			exemptIf(w.commandedAny(Unlock, r, whole), unlocked)}

		switch crashed := r.started() && r.job.outcome == backends.Crashed && !r.outage; {
		case !isClear:
		case crashed && told != 1:
			w.violateUnless(exemptions, TrueEvents, "the crash of %s fires the problem event %d times", r.name, told)
		case crashed:
			w.reach("a crash is told")
		case told > 0 && !r.faulted():
			w.violateUnless(exemptions, TrueEvents, "%s did not crash, but a problem event reports its crash", r.name)
		}
	}
}

// checkPromptHooks checks that the hooks for a job's outcome did not wait for a delayed report to
// the store.
func (w *world) checkPromptHooks(r *run) {
	const lastRequests = time.Minute // one request per store, plus the key's health check

	i := slices.IndexFunc(r.events, func(f fired) bool { return string(f.event) == string(r.job.outcome) })
	if i < 0 || r.frozen.from != never {
		return
	}

	if late := r.events[i].at - r.job.ran.to; late > lastRequests {
		w.violate(TrueEvents, "the hook of %s fires %v after the job ended", r.name, late)
	}
}
