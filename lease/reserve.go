package lease

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/jitter"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// A standby is a run that waits to take over a job if the job's host fails. Only one standby can
// take over, so to limit the load on the store, only the first two join the queue and watch the
// key. These are called "ready". The others are "in reserve": they poll occasionally, need no
// connection in between, and join the queue when a ready standby leaves. Both kinds acquire the
// lease like any other run, so mutual exclusion is unaffected.
//
// A store outage can delay a job's result, so after an outage a standby must allow time for the
// result to arrive before taking over. A standby in reserve may not notice an outage between two
// polls, so it needs the same delay. Only the caller can apply the delay, because only the caller
// knows how long the store has been reachable. A run is therefore put in reserve only if the caller
// opts in by setting core.Request.OnReserve.

const (
	readyStandbys = 2

	// These are the bounds of the polling delay for a standby that waits outside the queue. The
	// delay starts short, so that the end of a short job is noticed quickly, and then doubles.
	//
	// docs/large-fleets.md promises that a standby notices the end of a job within 30 seconds. The
	// maximum delay plus the extra wait after a store outage (backends.Caution) must not exceed
	// that time.
	firstReserveDelay = 4 * time.Second
	maxReserveDelay   = 25 * time.Second
)

// reserve holds the polling state of a standby that waits outside the queue.
type reserve struct {
	ready []string      // entry names of the queued standbys; nil unless this run is in reserve
	delay time.Duration // the most recent polling delay
}

// planWakeup chooses the delay before the next poll, for a standby that polls the key instead of
// joining its queue. The argument is the latest refusal, or nil if the key is free.
//
// The delay normally doubles after each poll. If the key is free or only briefly blocked, a standby
// in the queue should be about to take over. That standby may have died, so the delay is reset to
// the minimum.
func (r *reserve) planWakeup(refused *backends.HeldError) *wakeup {
	r.delay = min(max(2*r.delay, firstReserveDelay), maxReserveDelay)
	if refused == nil || refused.Transient {
		r.delay = firstReserveDelay
	}

	return &wakeup{inReserve: true, longest: r.delay/2 + jitter.N(r.delay/2)}
}

func mayBeReserve(r core.Request) bool {
	return r.Standby && r.RunID != "" && !r.Rerun && !r.Replace && r.OnReserve != nil
}

// keepInReserve reports whether enough standbys are already queued to take over the job, so that
// this standby can poll instead of joining the queue.
//
// It first checks the standbys that the previous poll found, whose queue entries the caller must
// load into v.Extra. It searches the queue only if too few of them are still waiting.
func (q *queue) keepInReserve(ctx context.Context, d *state.Document, r core.Request, v storage.View) (_ bool, err error) {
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

// moveToReserve takes the standby w out of the queue if enough other standbys are ahead of it, and
// reports whether it did. While in reserve, the standby only polls the key occasionally.
//
// Standbys that start simultaneously all find the queue empty, so too many of them join. Each one
// therefore checks again a few times shortly after joining, when the others have become visible.
func (q *queue) moveToReserve(ctx context.Context, d *state.Document, r core.Request, w *waiter, at state.Moment) (bool, error) {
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

// findReady returns the queue entry names of the first readyStandbys runs that are waiting to take
// over r.RunID. If there are fewer, it may return none. It searches the entries ahead of w, or the
// whole queue if w is nil.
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

// CloseIdleConnections implements core.Backend.
//
// It does nothing while this process may hold a lease, because a renewal would then need a new
// connection, which a server at its connection limit would reject. There is no race with Acquire,
// which adds the run to b.owners before writing a lease: ifNone keeps b.owners locked while the
// connections are closed.
func (b *backend) CloseIdleConnections() {
	if b.store.Can.IdleCloser == nil || b.queue.hasWaiters() {
		return
	}
	b.owners.ifNone(b.store.Can.IdleCloser.CloseIdleConnections)
}
