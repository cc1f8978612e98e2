package sim

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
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

// standsByForUnusedLease applies if r was waiting when the outage began, and a fault had just kept
// another run of its tick from using its lease. r cannot tell that no job has started.
func (w *world) standsByForUnusedLease(r *run, o Outage) exemption {
	leased := func(twin *run) bool {
		return twin != r && twin.sameRun(r) && twin.sentAcquire && twin.faultedDuring(span{twin.life.from, o.At}) &&
			slices.ContainsFunc(w.serversAt(o.Store), func(s *server) bool {
				return twin.firstWrite(s, ofKeys+"/", span{r.life.from - r.TTL, o.At}) != never
			})
	}
	standsBy := r.life.from < o.At && o.At+o.For <= r.life.from+r.Standby
	return exemptIf(standsBy && slices.ContainsFunc(w.runs, leased), unusedLease)
}

// partlyPaused applies if a command that failed left a pause in force at tick: it either wrote that
// pause to a store, or was to end it and missed a store. A later pause counts too if it skipped a
// run that had started within a minute of tick.
func (t *timetable) partlyPaused(tick time.Duration) exemption {
	due := t.around(tick)
	for _, r := range t.runs {
		punctual := r.RunID == nameOf(tick) && r.life.from < t.around(tick).to+time.Minute
		if held, ok := errors.AsType[*backends.HeldError](r.refusal); ok && held.Paused && punctual {
			due.to = max(due.to, r.refusedAt)
		}
	}

	inForce := func(pause *command) bool { return t.w.maybePaused(pause, t.key).meets(due) }
	partial := func(c *command) bool {
		wrote := func(s *server) bool {
			until := span{0, due.to}
			return min(c.firstWrite(s, ofKeys+"/", until), c.firstWrite(s, ofPauses+"/", until)) != never
		}
		missed := func(s *server) bool { return !wrote(s) }
		wasToEnd := func(pause *command) bool {
			return pause.succeeded() && pause.life.from < c.life.to && c.lifts(pause, t.key) && inForce(pause)
		}

		began := inForce(c) && slices.ContainsFunc(t.w.servers, wrote)
		beforeTick := c.effect().from <= due.to // false if the command was refused
		left := beforeTick && slices.ContainsFunc(t.w.commands, wasToEnd) && slices.ContainsFunc(t.w.servers, missed)
		return !c.succeeded() && (began || left)
	}
	return exemptIf(slices.ContainsFunc(t.w.commands, partial), partialPause)
}
