package lease

import (
	"context"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// queue has the waiting runs of this process. The order in which all waiters are served is in state/queue.go.
type queue struct {
	store *storage.Client

	mu       sync.Mutex
	waiters  map[string]*waiter       // by owner
	memories map[string]*waiterMemory // by owner
}

func newQueue(store *storage.Client) *queue {
	return &queue{store: store, waiters: map[string]*waiter{}, memories: map[string]*waiterMemory{}}
}

// hasWaiters reports whether any run of this process has a place.
func (q *queue) hasWaiters() bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	return len(q.waiters) > 0
}

// inUse returns a refusal if somebody holds the key, waits for it or has paused it. The cleaner removes no such key.
func (q *queue) inUse(ctx context.Context, d *state.Document, at state.Moment) error {
	return q.refusal(ctx, d, backends.Request{Key: d.Key, Slots: 1}, nil, at)
}

// refusal is why r would get no lease now, the queue included. w is nil for a newcomer.
func (q *queue) refusal(ctx context.Context, d *state.Document, r backends.Request, w *waiter, at state.Moment) error {
	if err := d.RefusalInQueue(r, w.ownEntry(), at); err != nil {
		return err
	}
	return q.waiterAhead(ctx, d, r, w, at)
}

// waiterAhead is the refusal of r because of those who came earlier, or nil.
func (q *queue) waiterAhead(ctx context.Context, d *state.Document, r backends.Request, w *waiter, at state.Moment) error {
	nobodyWaits := w == nil && !d.MayHaveQueue(at)
	if r.Replace || nobodyWaits {
		return nil
	}

	if w == nil && r.Ticket != 0 { // the run waits for another of its keys, and only earlier tickets count
		w = &waiter{name: storage.QueueEntries.Dir(r.Key) + state.Ticket(r.Ticket, r.Owner), pace: paceOf(q.store), seen: at.Now}
	}

	o, err := q.obstacleTo(ctx, d, r, w, at)
	if err != nil || o.QueueEntry == nil {
		return err
	}
	return o.HeldError(r, at)
}

// obstacleTo lists the queue, and finds out who is in the way. For a newcomer, the back of the queue is usually enough.
func (q *queue) obstacleTo(ctx context.Context, d *state.Document, r backends.Request, w *waiter, at state.Moment) (state.Obstacle, error) {
	if w == nil {
		back, front, err := q.listEnds(ctx, d, r, at)
		if err != nil {
			return state.Obstacle{}, err
		}

		o, _, err := q.findObstacle(ctx, d, r, back, at.Now, at)
		if err != nil || o.Sufficient || front == nil {
			return o, err
		}
	}

	ahead, err := q.listAhead(ctx, d, w)
	if err != nil {
		return state.Obstacle{}, err
	}

	o, _, err := q.findObstacle(ctx, d, r, ahead, w.asOf(at), at)
	return o, err
}

// listAhead returns the names of the places before that of w, the nearest first. For nil it returns all.
func (q *queue) listAhead(ctx context.Context, d *state.Document, w *waiter) ([]string, error) {
	names, err := q.listFront(ctx, d, w)

	names = slices.DeleteFunc(names, w.isNotBehind)
	slices.Sort(names)
	slices.Reverse(names)
	return names, err
}

// listFront lists the queue at least as far as w. Once its turn is near, the length of the queue must not delay it.
func (q *queue) listFront(ctx context.Context, d *state.Document, w *waiter) ([]string, error) {
	const front = 8

	turnIsNear := w != nil && (len(w.ahead) == 0 || path.Base(w.ahead[0]) <= d.Queue.Served)
	if q.store.Can.Pager != nil && turnIsNear {
		names, err := q.store.ListFrom(ctx, storage.QueueEntries.Dir(d.Key), "", front)

		reachesWaiter := len(names) < front || names[len(names)-1] >= w.name
		if err != nil || reachesWaiter {
			return names, err
		}
	}

	return q.store.List(ctx, storage.QueueEntries.Dir(d.Key))
}

// findObstacle reads no more places than it needs, and returns those too.
func (q *queue) findObstacle(ctx context.Context, d *state.Document, r backends.Request, ahead []string, asOf time.Time,
	at state.Moment) (o state.Obstacle, read []state.QueueEntry, err error) {
	for n := max(1, r.Slots); len(ahead) > 0 && !o.Sufficient; n *= 8 {
		n = min(n, len(ahead))
		v, err := q.store.Load(ctx, ahead[:n]...)
		if err != nil {
			return o, nil, err
		}

		ahead = ahead[n:]
		read = append(read, state.ParseQueueEntries(v.Items)...)
		o = d.ObstacleTo(r, read, asOf, at)
	}
	return o, read, nil
}

// position returns the place that a run has in the queue or would get, from 1, or 0 if the store does not answer. Dead
// waiters gather at the front, so only that is read.
func (q *queue) position(ctx context.Context, d *state.Document, w *waiter, at state.Moment) int {
	if !d.MayHaveQueue(at) {
		return 1
	}

	ahead, err := q.listAhead(ctx, d, w)
	if err != nil {
		return 0
	}

	unread := max(0, len(ahead)-4)
	front, err := q.store.Load(ctx, ahead[unread:]...)
	if err != nil {
		return 0
	}

	waiting := slices.DeleteFunc(state.ParseQueueEntries(front.Items), func(p state.QueueEntry) bool { return !p.Live(at.Now) || d.Served(&p, at) })
	return len(waiting) + unread + 1
}
