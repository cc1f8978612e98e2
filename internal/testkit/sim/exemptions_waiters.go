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

// standsByForPartialLease applies if, during the outage, r may have met both a pause and the lease
// of another run of its tick in a healthy store. The lease extends r's limit to --standby, and the
// pause queues r, so that the next tick no longer ends its wait.
func (w *world) standsByForPartialLease(r *run, o Outage) exemption {
	during := span{max(o.At, r.life.from), o.At + o.For}
	leased := func(twin *run) bool {
		return twin != r && twin.sameRun(r) && slices.ContainsFunc(w.servers, func(s *server) bool {
			return s.index != o.Store && s.Role != storeset.Record && twin.firstWrite(s, ofKeys+"/", during) != never
		})
	}
	standsBy := during.to <= r.life.from+r.Standby
	return exemptIf(standsBy && w.mayBePausedFor(r, during) && slices.ContainsFunc(w.runs, leased), provisionalLease)
}

// partlyPaused applies if a command that failed in one store had written to another, and so a pause
// may have been in force in only some stores at tick. The command either made that pause or was to
// end it.
func (t *timetable) partlyPaused(tick time.Duration) exemption {
	inForce := func(pause *command) bool { return t.w.maybePaused(pause, t.key).meets(t.around(tick)) }
	partial := func(c *command) bool {
		wrote := func(s *server) bool {
			until := span{0, t.around(tick).to}
			return min(c.firstWrite(s, ofKeys+"/", until), c.firstWrite(s, ofPauses+"/", until)) != never
		}
		missed := func(s *server) bool { return !wrote(s) }
		leftInForce := func(pause *command) bool {
			return c.lifts(pause, t.key) && pause.life.from < c.life.to && inForce(pause) && slices.ContainsFunc(t.w.servers, missed)
		}
		return !c.succeeded() && slices.ContainsFunc(t.w.servers, wrote) && (inForce(c) || slices.ContainsFunc(t.w.commands, leftInForce))
	}
	return exemptIf(len(t.w.plan.Stores) > 1 && slices.ContainsFunc(t.w.commands, partial), partialPause)
}
