package sim

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// This file checks that a waiter does not start while a lease that it has seen may still be valid,
// whatever happened to the store.

// checkSeenLease applies to each key of r. rivals are the other runs of r's own key.
func (w *world) checkSeenLease(r *run, rivals []*run) {
	fault := r.firstFaultAt
	for _, o := range w.outages {
		if o.At+o.For >= r.life.from {
			fault = min(fault, o.At)
		}
	}

	// A run that first meets a pause may never request the lease, and so never sees the holder.
	if r.waitingAt > fault || w.mayBePausedFor(r, span{r.life.from, r.waitingAt}) {
		return
	}

	w.checkSeenHolders(r, rivals, fault)
	w.checkSeenAttempt(r, rivals)
	for _, part := range r.parts()[1:] {
		w.checkSeenHolders(part, w.rivalsOf(part), fault)
	}
}

// checkSeenHolders checks r against the rivals that held its key when r began to wait. fault is when
// r may have lost contact with a store.
func (w *world) checkSeenHolders(r *run, rivals []*run, fault time.Duration) {
	start := r.job.ran.from

	for _, o := range rivals {
		if r.Slots > 1 || o.grantedAt >= r.life.from {
			continue
		}

		store, seen, left := 0, r.waitingAt, exemption("")
		if o.outage {
			fallback, queuedAt := w.queuedInFallback(r, o, fault)
			if fallback == nil {
				continue
			}
			store, seen, left = fallback.index, queuedAt, w.leftFallbackFor(r, fallback, queuedAt)
		}

		exemptions := []exemption{w.lostData(o.life, seen), o.outlives(start), w.maybeUnlocked(o, start),
			exemptIf(len(w.jumpsPast(store, o, start)) > 0, clockJump), left}

		switch {
		case o.job.ran.has(start) && start < fault+o.TTL/2:
			w.violateUnless(exemptions, Remembers, "%s starts while %s is running, despite having seen that lease", r.name, o.name)

		case r.outage && start < w.keptUntil(o):
			since := span{o.life.from, start}
			exemptions = slices.Concat(exemptions, []exemption{w.lostData(since, start), w.jumped(since),
				exemptIf(w.commanded(Unlock, r.Key, since), unlocked)})
			w.violateUnless(exemptions, Remembers, "%s starts without its store, despite having seen the minimum hold or lock delay of %s", r.name, o.name)
		}
	}
}

// queuedInFallback returns the fallback store that r shares with holder, if r joined its key's
// queue there before fault. A run that the main store refuses first does not see that store's
// leases.
func (w *world) queuedInFallback(r, holder *run, fault time.Duration) (_ *server, at time.Duration) {
	for _, s := range w.serversOf(holder.host) {
		if at := r.firstWrite(s, ofQueues+"/"+r.Key+"/", span{0, fault}); s.Role == storeset.Fallback && at != never {
			return s, at
		}
	}
	return nil, never
}

// checkSeenAttempt checks that r, which has started, did not wait behind the last attempt that its
// --attempts permits. Data loss after r began to wait is no exemption, unless r had already seen
// the lease expire.
func (w *world) checkSeenAttempt(r *run, rivals []*run) {
	if r.Attempts == 0 || r.RunID == "" || r.outage || w.mayRerun(r) {
		return
	}

	starts, firstStart := 0, never
	var seen *run
	for _, o := range rivals {
		if !r.sameRun(o) || !o.started() || o.outage || o.grantedAt >= r.life.from {
			continue
		}

		starts, firstStart = starts+1, min(firstStart, o.life.from)
		if o.job.ran.has(r.waitingAt) {
			seen = o
		}
	}
	if seen == nil || starts < r.Attempts {
		return
	}

	exemptions := []exemption{w.markRemoved(seen, r.grantedAt), seen.outlives(r.waitingAt), w.maybeUnlocked(seen, r.waitingAt),
		w.lostData(span{firstStart, r.waitingAt}, r.waitingAt), w.lostAfterSeenExpiry(seen, r)}
	w.violateUnless(exemptions, RemembersAttempt, "%s starts %q again, although it saw the last attempt by %s", r.name, r.RunID, seen.name)
}

// keptUntil returns the earliest end of the minimum hold or lock delay of r's job, or 0 if there is
// none.
func (w *world) keptUntil(r *run) (until time.Duration) {
	if r.started() && r.Hold > 0 {
		until = r.earliestGrant() + r.Hold - r.Hold/500 - w.tolerance()
	}
	if r.started() && r.Delay > 0 && r.job.outcome == backends.Crashed {
		until = max(until, r.earliestGrant()+r.Delay-r.Delay/500-w.tolerance())
	}
	return until
}
