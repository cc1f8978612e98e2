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

// A run that joins a long queue lists only the first and last few entries. If every run listed the
// whole queue, the total cost would be quadratic in the number of waiters.
//
// To know that it must wait, the new run only needs to find one waiter that has to go first, and
// the last entries usually include one. If they do not, the run lists the whole queue, so a lease
// is never granted on the basis of a partial listing.

const (
	shortQueue = 24 // a queue of up to this length is listed in full
	maxProbes  = 16 // limit on binary search steps to find the tail of a longer queue
)

// listEnds lists both ends of the queue. back contains at least the last r.Slots entries, newest
// first, and front contains the first entries. For a short queue, back contains all entries and
// front is nil.
func (q *queue) listEnds(ctx context.Context, d *state.Document, r backends.Request, at state.Moment) (back, front []string, err error) {
	if q.store.Can.Pager == nil || q.store.Billed() {
		// One full listing is cheaper than several partial ones if the store charges per request or
		// lacks pagination.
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
	if err == nil && front != nil && len(back) == 0 { // the remaining waiters left between the two requests
		back, err = q.listAhead(ctx, d, nil)
		return back, nil, err
	}

	slices.Reverse(back)
	return back, front, err
}

// listBack returns the names of the last entries of a queue, oldest first. Stores can only list
// forwards, so it finds them by a binary search on the timestamps in the names.
//
// It returns at least "need" names, unless waiters leave the queue during the search. The search
// starts at the entry "after", which must be followed by at least that many entries.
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

// listBetween returns, in order, the names of the queue entries that are behind the entry "after"
// and ahead of w. If w is nil, it lists to the end of the queue.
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

// obstacleNearby checks whether waiter w is blocked by the waiters just ahead of it, which avoids
// listing the whole queue. It lists that part of the queue again, because other runs may have
// joined at the same time as w. If the result's Sufficient field is false, the check was
// inconclusive and the caller must check the whole queue.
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

// needsWholeQueue reports whether waiter w, which has listed only the ends of the queue, must now
// list all of it.
//
// On a store without change notifications, a waiter polls more often as it nears the front. It
// estimates its position from w.front, the entries that were at the front when it joined. Once all
// of those waiters have had their turn, it needs a new listing to know its position.
func (q *queue) needsWholeQueue(d *state.Document, w *waiter) bool {
	return w.front != nil && q.store.Can.Watcher == nil && path.Base(w.front[len(w.front)-1]) <= d.Queue.Served
}
