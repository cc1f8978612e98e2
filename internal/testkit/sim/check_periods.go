package sim

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file checks which of --wait and --standby limits a run's wait.

// temporaryBlockerTime is how long the manual lets a run wait beyond --wait for a temporary blocker.
const temporaryBlockerTime = time.Minute

// checkWaitEnds checks that r outlasted --wait only if another run had started its tick.
func (w *world) checkWaitEnds(r *run, rivals []*run) {
	if r.Standby <= r.Wait || r.Replace || r.faulted() || w.disturbed(r.life) {
		return
	}

	began := r.life.from
	if r.series != nil {
		began = max(began, w.awaitingTick(r).to)
	}
	allowed := span{r.life.from, began + r.Wait + temporaryBlockerTime + requestTimeout + w.tolerance()}

	mayHaveStarted := func(o *run) bool {
		hadLease := o.grantedAt < allowed.to || (o.faulted() && o.sentAcquire)
		nameUnknown := o.RunID == "" && o.Schedule != "" // o was killed before it could report its tick
		return (r.sameRun(o) || nameUnknown) && hadLease && w.holding(o).meets(allowed)
	}
	if r.acquiring().to > allowed.to && !slices.ContainsFunc(rivals, mayHaveStarted) {
		w.violate(WaitEnds, "%s waits for %v with --wait %v, although %q has not started", r.name, r.acquiring().length(), r.Wait, r.RunID)
	}
}

// checkStandbyStays checks that r was not skipped within its --standby period if its first request
// met the lease under which another run started the same tick.
func (w *world) checkStandbyStays(r *run, rivals []*run) {
	if r.Standby == 0 || r.Replace || r.outage || !slices.ContainsFunc(rivals, r.queuedBehind) {
		return
	}
	if r.started() && r.With != "" && r.acquiring().length() > r.Wait {
		w.reach("a standby with several keys takes over after --wait")
	}

	began := r.life.from
	if r.series != nil {
		began = r.beganAt
	}
	if r.outcome != backends.Skipped || r.refusedAt >= began+r.Standby {
		return
	}

	ended := func(o *run) bool { return r.sameRun(o) && r.mayLeave(o, r.refusedAt) }
	needless := slices.ContainsFunc(rivals, ended) || w.mayBeSpent(r, rivals) || w.mayBeOutdated(r, rivals) || w.mayBeStoppedEarly(r, rivals)
	unlocked := w.commandedAny(Unlock, r, r.life) // an unlocked attempt is not restarted
	if !needless && !unlocked {
		w.violateUnless([]exemption{w.lostData(r.life, r.refusedAt)}, StandbyStays,
			"the standby %s gives up after %v, although %q has started: %v", r.name, r.acquiring().length(), r.RunID, r.refusal)
	}
}

// queuedBehind reports whether r first read its key while the main store held the lease, provisional
// or not, under which o started the same tick.
func (r *run) queuedBehind(o *run) bool {
	if !r.sameRun(o) || !o.started() || o.outage || r.waitingAt > min(o.job.ran.to, r.firstFaultAt) {
		return false
	}
	// A pause in another store refuses r before it sends a request to the main store.
	if len(r.w.plan.Stores) > 1 && r.w.mayBePausedFor(r, span{r.life.from, r.waitingAt}) {
		return false
	}

	main := r.w.serversOf(r.host)[0]
	i := slices.IndexFunc(main.journal, func(c change) bool {
		return c.by == o.process && c.at >= o.askedAt && c.before.Name == "k/"+r.Key
	})
	if i < 0 {
		return false
	}

	reads := main.loads[load{r.process, main.journal[i].before.Name}]
	return len(reads) > 0 && reads[0] > main.journal[i].at
}
