package sim

import (
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file checks reserve standbys. The first two standbys of a tick or run id wait like any other
// run. The rest poll without a queue entry, and may be slow to notice that the job has ended.

const (
	readyStandbys = 2
	reserveDelay  = 30 * time.Second
)

// mayBeInReserve reports whether enough standbys with the same run id may have been ahead of r to
// make r a reserve standby.
func (w *world) mayBeInReserve(r *run) bool {
	if r.Standby == 0 || r.Rerun {
		return false
	}

	// A run may lose its queue position through a fault, or by moving to another store's queue.
	keepsPlace := !r.faulted() && !w.disturbed(r.acquiring()) && len(w.plan.Stores) == 1

	ahead := 0
	for _, o := range w.rivalsOf(r) {
		standsBy := r.sameRun(o) && (o.Standby > 0 || o.series != nil)
		hasPlace := o.acquiring().longer(w.reaction()).meets(r.acquiring()) || w.staleEntry(o).meets(r.acquiring())
		cameLater := keepsPlace && o.life.from > r.waitingAt+w.reaction()+w.tolerance()

		if standsBy && hasPlace && !cameLater {
			ahead++
		}
	}
	return ahead >= readyStandbys
}

// checkReserve checks that a reserve standby without faults exits soon after its tick or run id has
// succeeded.
func (w *world) checkReserve(r *run, rivals []*run) {
	if !w.mayBeInReserve(r) {
		return
	}
	if r.started() && r.grant.Attempt > 1 {
		w.reach("a standby in reserve takes over")
	}
	if r.faulted() || w.disturbed(r.life) || r.series != nil {
		return
	}

	for _, o := range rivals {
		if !r.sameRun(o) || !o.released() || o.outage || !r.acquiring().has(o.releasedAt) || o.outcome != backends.Succeeded {
			continue
		}

		w.reach("a standby in reserve sees a success")
		if late := r.acquiring().to - o.releasedAt; late > reserveDelay+w.tolerance() {
			w.violateUnless(w.markExemptions(o, span{o.releasedAt, r.life.to}), Progress, "the standby %s still waits %v after the success of %s", r.name, late, o.name)
		}
	}
}
