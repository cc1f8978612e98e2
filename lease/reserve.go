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

// A standby is a run that waits to take over if the host that is running the same run id fails. Only one standby can
// take over, so to limit the load from a large fleet, only the first two are "ready": they have queue entries and watch
// the key. The others are "in reserve": they poll the key occasionally and need no connection in between. A reserve
// standby joins the queue when it finds that a ready one has left.
//
// Mutual exclusion is unaffected, because a reserve standby acquires the lease like any other run. However, it may not
// notice a store outage between two polls, which could have kept the job's host from reporting its result. The standby
// must allow time for that report before taking over. This is the caller's responsibility, because only the caller
// knows how long the store has been reachable. A run is therefore put in reserve only if the caller opts in by setting
// full.Request.OnReserve.

const (
	readyStandbys = 2

	// A reserve standby's polling delay starts short and doubles, so that the standby exits soon after a short job. The
	// maximum delay, plus the extra wait that follows a store outage (backends.Caution), must stay within the 30
	// seconds that docs/large-fleets.md promises.
	firstReserveDelay = 4 * time.Second
	maxReserveDelay   = 25 * time.Second
)

// reserve is the state that a reserve standby, which polls instead of queueing, keeps between polls.
type reserve struct {
	ready []string      // entry names of the queued standbys; nil unless this run is in reserve
	delay time.Duration // the most recent polling delay
}

// planWakeup chooses how long a standby that is outside the queue sleeps before it polls the key again. The delay
// normally doubles each time. It drops back to the minimum if the key is free (no is nil) or only briefly blocked. In
// that case one of the queued standbys should take over, but they may have died, so this standby checks again soon.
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
// because enough other standbys are queued. It first checks the standbys that the previous poll found, whose queue
// entries the caller has loaded into v.Extra, and searches the queue only if too few of them remain.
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

// moveToReserve removes a standby from the queue if enough other standbys are ahead of it, and reports whether it did.
//
// Checking before joining is not enough, because standbys that start simultaneously all find the queue empty and all
// join it. Each standby therefore repeats the check after writing its queue entry, and again during its first few
// refreshes of the entry, by which time the other standbys' entries are visible.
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

// findReady returns the entry names of the first standbys for r.RunID that are ahead of w. If w is nil, it searches the
// whole queue.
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
