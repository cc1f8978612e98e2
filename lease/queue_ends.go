package lease

import (
	"context"
	"path"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// A run that comes to a long queue lists only its two ends, or the cost of all arrivals would grow with the square of
// their number. The waiters at the back are usually enough to show that it has to wait, and for whom. If they are not, it
// lists the whole queue. So a part of the queue never lets a run go ahead.

const (
	shortQueue = 24 // is listed whole
	maxProbes  = 16 // for the back of a long one
)

// listEnds returns at least the last r.Slots places of a queue, the nearest first. If the queue is short, these are all,
// and front is nil. Otherwise front has the first places.
func (q *queue) listEnds(ctx context.Context, d *state.Document, r backends.Request, at state.Moment) (back, front []string, err error) {
	if q.store.Can.Pager == nil || q.store.Billed() { // one long list is cheaper there than several short ones
		back, err = q.listAhead(ctx, d, nil)
		return back, nil, err
	}

	need := max(r.Slots, 1)
	directory, limit := storage.QueueEntries.Dir(d.Key), shortQueue+need

	back, err = q.store.ListFrom(ctx, directory, "", limit)
	if err == nil && len(back) == limit {
		front = back[:shortQueue]
		back, err = q.listBack(ctx, directory, front[shortQueue-1], need, at)
	}
	if err == nil && front != nil && len(back) == 0 { // all of them have left meanwhile
		back, err = q.listAhead(ctx, d, nil)
		return back, nil, err
	}

	slices.Reverse(back)
	return back, front, err
}

// listBack returns the last places of a queue, in order. It is known that need places follow after.
//
// Stores list only forwards. But tickets follow the clock, so it halves the time in which the last ones can have come.
func (q *queue) listBack(ctx context.Context, directory, after string, need int, at state.Moment) ([]string, error) {
	page, tooLate := need+3, at.Now.UnixMicro()

	for range maxProbes {
		middle := (state.TicketNumber(path.Base(after)) + tooLate) / 2
		from := directory + state.Ticket(middle, "")
		if from <= after {
			break
		}

		names, err := q.store.ListFrom(ctx, directory, from, page)
		switch {
		case err != nil:
			return nil, err
		case len(names) < need:
			tooLate = middle
		case len(names) < page:
			return names, nil
		default:
			after = names[page-need-1]
		}
	}
	return q.listBetween(ctx, directory, after, nil)
}

// listBetween returns the places that follow after and are ahead of w, in order. w may be nil.
func (q *queue) listBetween(ctx context.Context, directory, after string, w *waiter) (all []string, _ error) {
	for n := 8; ; n *= 8 {
		names, err := q.store.ListFrom(ctx, directory, after, n)
		names = slices.DeleteFunc(names, w.isNotBehind)

		all = append(all, names...)
		if err != nil || len(names) < n {
			return all, err
		}
		after = names[n-1]
	}
}

// obstacleNearby is findObstacle for a waiter that knows only the ends of the queue. It lists the places right ahead of it
// again, since others may have come at the same moment. Only a Sufficient obstacle is certain.
func (q *queue) obstacleNearby(ctx context.Context, d *state.Document, r backends.Request, w *waiter, asOf time.Time,
	at state.Moment) (state.Obstacle, error) {
	farthest := w.ahead[len(w.ahead)-1]
	names, err := q.listBetween(ctx, storage.QueueEntries.Dir(d.Key), farthest, w)
	if err != nil {
		return state.Obstacle{}, err
	}

	slices.Reverse(names)
	w.ahead = append(names, farthest)

	o, _, err := q.findObstacle(ctx, d, r, w.ahead, asOf, at)
	return o, err
}

// needsWholeQueue reports whether a waiter that knows only the ends of the queue has to list all of it now. One that polls
// chooses its interval by its position, and can no longer tell that once the front has been served.
func (q *queue) needsWholeQueue(d *state.Document, w *waiter) bool {
	return w.front != nil && q.store.Can.Watcher == nil && path.Base(w.front[len(w.front)-1]) <= d.Queue.Served
}
