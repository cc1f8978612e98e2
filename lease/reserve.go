package lease

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/jitter"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// A standby is a run that waits to take over a job if the job's host fails. Only one standby can take over, so to limit
// the load on the store, only the first two join the queue and watch the key. These are called "ready". The others are
// "in reserve": they poll occasionally, need no connection in between, and join the queue when a ready standby leaves.
// Both kinds acquire the lease like any other run, so mutual exclusion is unaffected.
//
// A reserve standby can miss a store outage between two polls. The outage may have delayed the job's result, so the
// standby must allow time for the result to arrive before taking over. The caller must add this delay, because only the
// caller knows how long the store has been reachable. A run is therefore put in reserve only if the caller opts in by
// setting full.Request.OnReserve.

const (
	readyStandbys = 2

	// These are the bounds of the polling delay for a standby that waits outside the queue. The delay starts short, so
	// that the end of a short job is noticed quickly, and then doubles.
	//
	// docs/large-fleets.md promises that a standby notices the end of a job within 30 seconds. The maximum delay plus
	// the extra wait after a store outage (backends.Caution) must not exceed that time.
	firstReserveDelay = 4 * time.Second
	maxReserveDelay   = 25 * time.Second
)

// reserve holds the polling state of a standby that waits outside the queue.
type reserve struct {
	ready []string      // entry names of the queued standbys; nil unless this run is in reserve
	delay time.Duration // the most recent polling delay
}

// planWakeup chooses how long a standby outside the queue sleeps before it polls again. "no" explains why the key is
// unavailable, and is nil if the key is free.
//
// The delay normally doubles each time, but drops to the minimum if the key is free or only briefly blocked, because
// the queued standby that should now take over may have died.
func (s *reserve) planWakeup(no *backends.HeldError) *wakeup {
	s.delay = min(max(2*s.delay, firstReserveDelay), maxReserveDelay)
	if no == nil || no.Transient {
		s.delay = firstReserveDelay
	}

	return &wakeup{inReserve: true, longest: s.delay/2 + jitter.N(s.delay/2)}
}

func mayBeReserve(r full.Request) bool {
	return r.Standby && r.RunID != "" && !r.Rerun && !r.Replace && r.OnReserve != nil
}

// keepInReserve reports whether a standby (a run waiting to take over if the holder fails) can stay out of the queue
// because enough other standbys are queued.
//
// v.Extra must hold the queue entries of the standbys found by the previous poll. The queue is searched only if too few
// of those are still waiting.
func (q *queue) keepInReserve(ctx context.Context, d *state.Document, r full.Request, v storage.View) (_ bool, err error) {
	if !mayBeReserve(r) {
		return false, nil
	}

	s, at := &q.memoryOf(r.Owner).reserve, q.store.Moment(v)
	s.ready = d.StandingBy(r.RunID, state.ParseQueueEntries(v.Extra), at)
	if len(s.ready) < readyStandbys && d.MayHaveQueue(at) {
		s.ready, err = q.findReady(ctx, d, r.Request, nil, at)
	}

	if len(s.ready) < readyStandbys {
		s.ready = nil
	}
	return s.ready != nil, err
}

// moveToReserve removes a standby (a run waiting to take over if the holder fails) from the queue if enough other
// standbys are ahead of it. It reports whether it did.
//
// Standbys that start simultaneously all find the queue empty, so too many of them join. Each one therefore checks
// again a few times shortly after joining, when the others have become visible.
func (q *queue) moveToReserve(ctx context.Context, d *state.Document, r full.Request, w *waiter, at state.Moment) (bool, error) {
	isNew := at.Now.Sub(w.entry.Since) < w.pace.life
	beatIsOver := at.Now.Sub(w.counted) > w.pace.beat/2
	if !mayBeReserve(r) || !isNew || !beatIsOver {
		return false, nil
	}

	w.counted = at.Now
	ready, err := q.findReady(ctx, d, r.Request, w, at)
	if err != nil || len(ready) < readyStandbys {
		return false, err
	}

	q.memoryOf(r.Owner).reserve.ready = ready
	q.leave(context.WithoutCancel(ctx), w)
	return true, nil
}

// findReady searches the queue ahead of w for standbys, which are runs waiting to take over r.RunID. It returns the
// names of their queue entries, up to a maximum of readyStandbys. If w is nil, it searches the whole queue.
func (q *queue) findReady(ctx context.Context, d *state.Document, r backends.Request, w *waiter, at state.Moment) (ready []string, _ error) {
	after := ""
	for n := 2 * readyStandbys; len(ready) < readyStandbys; n *= 8 {
		names, err := q.store.ListFrom(ctx, storage.QueueEntries.Dir(r.Key), after, n)
		names = slices.DeleteFunc(names, w.isNotBehind)
		if err != nil || len(ready)+len(names) < readyStandbys {
			return nil, err
		}

		v, err := q.store.Load(ctx, names...)
		if err != nil {
			return nil, err
		}

		ready = append(ready, d.StandingBy(r.RunID, state.ParseQueueEntries(v.Items), at)...)
		if len(names) < n {
			break
		}
		after = names[n-1]
	}
	return ready[:min(len(ready), readyStandbys)], nil
}

// CloseIdleConnections implements full.Backend.
//
// It does nothing while this process may hold a lease, because a renewal would then need a new connection, which a
// server at its connection limit would reject. Owners are registered before their first write, so holding the owners
// mutex prevents a race with Acquire.
func (b *backend) CloseIdleConnections() {
	if b.store.Can.IdleCloser == nil || b.queue.hasWaiters() {
		return
	}
	b.owners.ifNone(b.store.Can.IdleCloser.CloseIdleConnections)
}
