package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// This file defines the exemptions for waiters and for jobs with several stores.

// longestExtension is how long the manual lets a temporary blocker extend a run's wait.
const longestExtension = time.Minute

// behindHeldBackWaiter applies if, at time at, r may have been queued behind a waiter that left the
// key free because it remembered a lease that the store had lost. r cannot distinguish that waiter
// from a dead one, so it waits past its deadline if it has a run id.
func (w *world) behindHeldBackWaiter(r *run, deadline, at time.Duration) exemption {
	if r.RunID == "" || r.responses == 0 || at > deadline+longestExtension {
		return ""
	}

	for _, part := range r.parts() {
		rivals := w.rivalsOf(part)
		for _, holder := range rivals {
			for _, u := range w.lostOf(holder, ofKeys) {
				remembers := func(o *run) bool {
					return o != holder && o.life.from < u.lostAt && o.waitingAt < at && o.acquiring().has(at)
				}
				if u.lostAt < at && slices.ContainsFunc(rivals, remembers) {
					return heldBackWaiter
				}
			}
		}
	}
	return ""
}

// leftFallbackFor applies if r queued in the main store after time seen, behind a lease or a pause
// there, and then could not reach the fallback store. Such a run forgets the leases that it saw in
// the fallback store, because it would not notice their release.
func (w *world) leftFallbackFor(r *run, fallback *server, seen time.Duration) exemption {
	r = cmp.Or(r.whole, r)
	waiting := span{seen, r.grantedAt}

	holdsMainStore := func(o *run) bool { return o.sentAcquire && !o.outage && w.holding(o).meets(waiting) }
	blocked := w.mayBePausedFor(r, waiting) ||
		slices.ContainsFunc(r.parts(), func(part *run) bool { return slices.ContainsFunc(w.rivalsOf(part), holdsMainStore) })
	queued := r.firstWrite(w.serversAt(0)[0], ofQueues+"/", waiting) != never

	return exemptIf(blocked && queued && r.hinderedAt(fallback, r.grantedAt), leftFallback)
}

// tooSlowFor applies if s is a fallback store that may not have granted r's lease in time. After a
// slow main store, the manual gives the fallback only a second, and its first use takes up to seven
// round trips.
func (s *server) tooSlowFor(r *run) exemption {
	return exemptIf(s.Role == storeset.Fallback && !r.outage && r.faulted() && 14*s.Latency > time.Second, slowFallback)
}

// partlyPaused applies if a pause command that failed in one store had written to another, and may
// have been in force there at tick.
func (t *timetable) partlyPaused(tick time.Duration) exemption {
	partial := func(c *command) bool {
		wrote := func(s *server) bool {
			until := span{0, t.around(tick).to}
			return min(c.firstWrite(s, ofKeys+"/", until), c.firstWrite(s, ofPauses+"/", until)) != never
		}
		return !c.succeeded() && t.w.maybePaused(c, t.key).meets(t.around(tick)) && slices.ContainsFunc(t.w.servers, wrote)
	}
	return exemptIf(len(t.w.plan.Stores) > 1 && slices.ContainsFunc(t.w.commands, partial), partialPause)
}
