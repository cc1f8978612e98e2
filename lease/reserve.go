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

// Of all standbys for one tick or run id, only one can start. So only the first two are ready: they have a place in the
// queue, and watch the key. The others are in reserve. They read the key now and then, and need no connection in between.
// A reserve that finds a ready standby gone takes a place itself. So a large fleet costs the store little while a job runs.
//
// This only decides who waits how. A reserve asks for the lease like any run, and the key's document keeps runs apart. But
// it may sleep through an outage, and then it must not hurry to repeat a job whose host has had no time to report. Only
// the caller knows for how long the store has answered. So a run goes into reserve only with full.Request.OnReserve.

const (
	readyStandbys = 2

	// A reserve's pauses double from the first to the longest, so that it does not outlast a short job by much. The longest
	// leaves time for backends.Caution within the 30 seconds that the manual promises.
	firstReserveDelay = 4 * time.Second
	maxReserveDelay   = 25 * time.Second
)

// reserve is what a standby in reserve remembers between its looks.
type reserve struct {
	ready []string      // the places of the ready standbys; nil unless the run is in reserve
	delay time.Duration // the latest
}

// planWakeup chooses the next pause. That is short if the key is about to be taken, since the ready standbys may have died a moment ago.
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

// keepInReserve reports whether a run that has no place can do without one. v has the ready standbys of its last look.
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

// moveToReserve gives up the place of a standby if enough others are ahead of it, and reports whether it has.
//
// Standbys that come together all find the queue empty. So each looks again once it has written its place, and at its
// first beats. By then the earlier ones have written theirs.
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

// findReady returns the places of the first standbys for r's run id, as far as they are ahead of w. w may be nil.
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
// A heartbeat must never need a new connection, which a full server would refuse. An owner is added before its first write,
// so with the owners locked, no connection is closed that a lease has been written on.
func (b *backend) CloseIdleConnections() {
	if b.store.Can.IdleCloser == nil || b.queue.hasWaiters() {
		return
	}
	b.owners.ifNone(b.store.Can.IdleCloser.CloseIdleConnections)
}
