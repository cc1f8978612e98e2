package sim

import (
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file judges standbys in reserve. The first two standbys of a tick or run id wait like any other run. The others
// have no place in the queue, and may notice an end late.

const (
	readyStandbys = 2
	reserveDelay  = 30 * time.Second
)

// mayBeInReserve reports whether enough other standbys for the same tick or run id can have been ahead of this one.
func (w *world) mayBeInReserve(r *run) bool {
	if r.Standby == 0 || r.Rerun || r.Old {
		return false
	}

	// A fault may cost a run its place, and so may a move to the queue of another store.
	keepsPlace := !r.troubled() && !w.disturbed(r.asking()) && len(w.plan.Stores) == 1

	ahead := 0
	for _, o := range w.rivalsOf(r) {
		standsBy := r.sameRun(o) && (o.Standby > 0 || o.series != nil)
		hasPlace := o.asking().longer(w.reaction()).meets(r.asking()) || w.haunting(o).meets(r.asking())
		cameLater := keepsPlace && o.life.from > r.waitingAt+w.reaction()+w.tolerance()

		if standsBy && hasPlace && !cameLater {
			ahead++
		}
	}
	return ahead >= readyStandbys
}

// judgeReserve checks how soon a standby without a fault has ended after the success of its tick or run id.
func (w *world) judgeReserve(r *run, rivals []*run) {
	if !w.mayBeInReserve(r) {
		return
	}
	if r.started() && r.grant.Attempt > 1 {
		w.reach("a standby in reserve takes over")
	}
	if r.troubled() || w.disturbed(r.life) || r.series != nil {
		return
	}

	for _, o := range rivals {
		if !r.sameRun(o) || !o.released() || o.outage || !r.asking().has(o.releasedAt) || o.outcome != backends.Succeeded {
			continue
		}

		w.reach("a standby in reserve sees a success")
		if late := r.asking().to - o.releasedAt; late > reserveDelay+w.tolerance() {
			w.violateUnless(w.markLimits(o, span{o.releasedAt, r.life.to}), Progress, "%s still stands by %v after the success of %s", r.name, late, o.name)
		}
	}
}
