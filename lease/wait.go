package lease

import (
	"context"
	"errors"
	"path"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// A waiter watches the place ahead of it, and only the first ones watch the key. So a release wakes one run, however
// many wait.

// wakeup is what a waiter has seen, and what it waits for.
type wakeup struct {
	w       *waiter
	v       storage.View
	watched backends.Item
	enough  bool          // the next version of watched may end the wait without another read, see freed
	longest time.Duration // until the next look, if the store reports no change
	poll    time.Duration // until the next look, if the store cannot report changes

	inReserve bool // the run has no place, and watches nothing; only longest is set
}

// stall is how long a look may take before it counts as a short outage.
const stall = time.Second

// errStalled tells a waiter of an outage that was too short for a timeout, if it is about to repeat an attempt whose lease
// has run out meanwhile. That attempt's host has had no time to report yet. See backends.Caution.
var errStalled = errors.New("the store has not answered for a moment")

// Wait returns nil when r may get the lease, or never will, or has left the reserve.
func (b *backend) Wait(ctx context.Context, r full.Request) error {
	wasInReserve := false

	for {
		o, err := b.queue.check(ctx, r)
		switch {
		case err != nil:
		case o == nil:
			return nil
		case o.inReserve:
			wasInReserve = true
			r.OnReserve()
			backends.Sleep(ctx, o.longest)
		case wasInReserve: // it has a place now, and its caller has to know from when on it watches the store
			return nil
		case b.queue.sleep(ctx, r.Request, o):
			return nil
		}

		if ended := backends.Ended(ctx); ended != nil {
			return ended
		}
		if err != nil {
			return b.waitFailed(r.Owner, err)
		}
	}
}

// waitFailed returns the error of a wait.
func (b *backend) waitFailed(owner string, err error) error {
	err = b.store.Explain("wait", err)

	if w := b.queue.waiterOf(owner); w != nil && w.entry.Until.IsZero() {
		return &full.NoPlaceError{Err: err}
	}
	return err
}

// Enqueue implements full.Backend.
func (b *backend) Enqueue(ctx context.Context, r backends.Request) (ticket int64, _ error) {
	err := b.store.Change(ctx, r.Key, "", func(d *state.Document, at state.Moment) (err error) {
		w := b.queue.waiterOf(r.Owner)
		if w == nil {
			if w, err = b.queue.join(ctx, d, r, at); err != nil {
				return err
			}
		}
		if w.due(at) {
			if err := b.queue.refreshEntry(ctx, w, at); err != nil {
				return err
			}
		}

		ticket = w.entry.Number()
		return w.announceIn(d)
	})
	return ticket, b.store.Explain("wait", err)
}

// look keeps the run's place, and returns nil if the wait is over.
func (q *queue) check(ctx context.Context, request full.Request) (*wakeup, error) {
	r := request.Request

	ctx, cancel := context.WithTimeout(ctx, q.store.Timeouts.Request)
	defer cancel()

	w, memory := q.waiterOf(r.Owner), q.memoryOf(r.Owner)
	nearest := memory.reserve.ready
	if w != nil {
		nearest = w.ahead[:min(len(w.ahead), r.Slots)]
	}

	sent := boottime.Now()
	v, err := q.store.Read(ctx, r.Key, r.RunID, nearest...)
	if err != nil {
		return nil, err
	}
	at := q.store.Moment(v)
	d, err := q.store.Decode(r.Key, r.RunID, v, at)
	if err != nil {
		return nil, err
	}

	refusal := memory.see(d, r, w.ownEntry(), at)

	// The wait is over if the run will never get the lease...
	over := state.IsFinal(refusal) ||
		// ...or has it already, from a request whose answer was lost...
		d.LeaseOf(r.Owner, at) != nil ||
		// ...or finds the key free, with no queue to join.
		(refusal == nil && w == nil && !d.MayHaveQueue(at))
	if over {
		return nil, nil
	}
	no, _ := errors.AsType[*backends.HeldError](refusal)

	stalled := boottime.Now()-sent > stall || w.hasMissedBeat(at)
	if no == nil && stalled && d.UnreportedAttempt(r, at) != nil {
		return nil, errStalled
	}

	if w == nil {
		inReserve, err := q.keepInReserve(ctx, d, request, v)
		if err != nil || inReserve {
			return memory.reserve.planWakeup(no), err
		}

		w, err = q.join(ctx, d, r, at)
		if err != nil {
			return nil, err
		}
		v.Extra = nil // they were read for the reserve, and need not be ahead of w
	}

	ahead, err := q.maintainEntry(ctx, d, r, w, v, no)
	if err != nil {
		return nil, err
	}

	if no == nil && ahead.QueueEntry == nil {
		w.giveTurn(v)
		return nil, nil
	}

	inReserve, err := q.moveToReserve(ctx, d, request, w, at)
	if err != nil || inReserve {
		return memory.reserve.planWakeup(no), err
	}

	standsBy := no != nil && no.SameRun
	if !ahead.Sufficient && !standsBy && request.OnFront != nil { // the next in line prepares its start, but a standby rarely has to start
		request.OnFront()
	}

	if r.Replace && no != nil && d.Queue.Replacer == w.entry.Ticket {
		err = q.stopHolders(ctx, d, r, w, at)
	}
	return w.planWakeup(d, v, no, ahead, at), err
}

// maintainEntry keeps the place alive and known, and returns who is ahead. The first waiter sends no request once the key is free.
func (q *queue) maintainEntry(ctx context.Context, d *state.Document, r backends.Request, w *waiter, v storage.View,
	no *backends.HeldError) (state.Obstacle, error) {
	if err := q.reorder(ctx, d, r, w); err != nil {
		return state.Obstacle{}, err
	}

	at := q.store.Moment(v)
	asOf, due := w.asOf(at), w.due(at)
	first := len(w.ahead) == 0 && w.entry.Live(at.Now)
	if first && no == nil {
		return state.Obstacle{}, nil
	}

	if due {
		if err := q.refreshEntry(ctx, w, at); err != nil {
			return state.Obstacle{}, err
		}
	}
	if d.Unannounced(&w.entry) {
		if err := q.announce(ctx, d.Key, w, v); err != nil {
			return state.Obstacle{}, err
		}
	}

	standsBy := no != nil && no.SameRun
	if r.Replace || standsBy { // both wait for the holder alone, whoever else is in the queue
		return state.Obstacle{}, nil
	}

	o := d.ObstacleTo(r, state.ParseQueueEntries(v.Extra), asOf, at)
	outOfDate := q.needsWholeQueue(d, w)
	if (o.Sufficient && !outOfDate) || (first && !due) {
		return o, nil
	}

	if !due && len(w.ahead) > 0 && d.ServedInTurn(path.Base(w.ahead[0]), at) {
		w.ahead, w.front = nil, nil
		return state.Obstacle{}, nil
	}

	if w.front != nil && !outOfDate {
		o, err := q.obstacleNearby(ctx, d, r, w, asOf, at)
		if err != nil || o.Sufficient {
			return o, err
		}
	}

	names, err := q.listAhead(ctx, d, w)
	if err != nil {
		return o, err
	}
	w.ahead = slices.DeleteFunc(names, func(name string) bool { return path.Base(name) == d.Queue.Served })
	w.front = nil

	o, read, err := q.findObstacle(ctx, d, r, w.ahead, asOf, at)
	q.store.DeleteSome(ctx, state.Abandoned(read, asOf))
	return o, err
}

// reorder lists the waiters ahead again, once all that have waited through an outage have had time to take their places. A
// run with several keys does so each time, because others like it move from queue to queue with their tickets.
func (q *queue) reorder(ctx context.Context, d *state.Document, r backends.Request, w *waiter) error {
	mayBeOutOfDate := w.unordered || state.HasSeveralKeys(r)
	if r.Caution.Unordered || !mayBeOutOfDate {
		w.unordered = r.Caution.Unordered
		return nil
	}

	ahead, err := q.listAhead(ctx, d, w)
	if err == nil {
		w.ahead, w.front, w.unordered = ahead, nil, false
	}
	return err
}

// keepEntryAlive keeps the place alive and known during a transient refusal. A run keeps asking through such a refusal even
// after its time to wait is up. It then no longer calls Wait, which would otherwise renew the place.
func (q *queue) keepEntryAlive(ctx context.Context, d *state.Document, w *waiter, at state.Moment) error {
	if w.due(at) {
		if err := q.refreshEntry(ctx, w, at); err != nil {
			return err
		}
	}
	if !d.Unannounced(&w.entry) {
		return nil
	}

	v, err := q.store.Read(ctx, d.Key, "")
	if err != nil {
		return err
	}
	return q.announce(ctx, d.Key, w, v)
}

// announce notes the waiter in the key's document.
func (q *queue) announce(ctx context.Context, key string, w *waiter, v storage.View) error {
	return q.store.ChangeFrom(ctx, key, "", v, func(d *state.Document, _ state.Moment) error { return w.announceIn(d) })
}

// announceIn is the storage.Decision of announce.
func (w *waiter) announceIn(d *state.Document) error {
	if !d.Unannounced(&w.entry) {
		return storage.ErrUnchanged
	}

	d.Announce(&w.entry, 2*w.pace.life)
	return nil
}

// planWakeup chooses what to watch, and for how long.
func (w *waiter) planWakeup(d *state.Document, v storage.View, no *backends.HeldError, ahead state.Obstacle, at state.Moment) *wakeup {
	o := &wakeup{w: w, v: v, watched: v.Items[0], longest: w.untilBeat(at), poll: w.interval(d, slices.Concat(w.ahead, w.front))}
	o.enough = len(w.ahead) == 0 && (w.entry.RunID == "" || !d.Archived)

	until := func(left time.Duration) { // with an uncertain clock a lease may outlast left, so never spin
		o.longest = min(o.longest, max(left+time.Millisecond, 2*w.pace.fastest))
	}

	if ahead.QueueEntry != nil {
		until(ahead.Until.Sub(at.Now))
	}
	if ahead.Sufficient {
		o.watched = ahead.Item
		return o
	}

	if ahead.QueueEntry == nil && (!no.SameRun || w.entry.Replace) {
		o.poll = w.interval(d, nil) // the waiters ahead are dead or have free slots, so poll like the first
	}

	if no == nil {
		until(4 * w.pace.slowest) // the one ahead may give up without touching the key
	} else if !no.Until.IsZero() {
		until(no.Left)
	}
	return o
}

// sleep returns when it is worth looking again. It reports true if it has seen already that the run's turn has come.
func (q *queue) sleep(ctx context.Context, r backends.Request, o *wakeup) (turn bool) {
	ctx, cancel := context.WithTimeout(ctx, o.longest)
	defer cancel()

	notifier := q.store.Can.Notifier
	err := errors.ErrUnsupported
	switch {
	case notifier != nil && o.enough:
		var next backends.Item
		next, err = notifier.Next(ctx, o.watched.Name, o.watched.Version)
		turn = err == nil && q.freed(r, o, next)
	case q.store.Can.Watcher != nil:
		err = q.store.Can.Watcher.Watch(ctx, o.watched.Name, o.watched.Version)
	}

	if err != nil { // if the store is down, the next look says so
		backends.Sleep(ctx, o.poll)
	}
	return turn
}

// freed gives the first waiter its turn if the key's new document allows it. That saves the read before its write.
//
// The notification brings only the key's document, and the write that follows only proves that this is current. If the key
// has archived marks, the waiter's run id may be done although the document does not say so. Then the waiter has to look
// again, and read the archives after the document.
//
// Nor does it bring the store's clock. If that was set back, a lease that has just been renewed would seem to have run out.
// So only a new reading may find a lease expired.
func (q *queue) freed(r backends.Request, o *wakeup, next backends.Item) bool {
	v := o.v
	v.Items, v.Stale = []backends.Item{next}, true
	at := q.store.Moment(v)

	d, err := q.store.Decode(r.Key, r.RunID, v, at)
	if err != nil {
		return false
	}

	mayBeDone := r.RunID != "" && d.Archived
	if mayBeDone || q.memoryOf(r.Owner).see(d, r, o.w.ownEntry(), at) != nil {
		return false
	}

	expired := func(l *state.Slot) bool { return !l.Released && !l.Live(at) }
	if d.FindSlot(expired) != nil {
		return false
	}

	o.w.giveTurn(v)
	return true
}

// LastSeen implements backends.Rememberer.
func (b *backend) LastSeen(r backends.Request) *backends.HeldError {
	m := b.queue.memoryOf(r.Owner)
	longest := m.pause
	if longest != nil && longest.Until.IsZero() {
		return longest
	}

	for _, l := range m.leases {
		if longest == nil || l.For > longest.Left {
			longest = l.RememberedError(r, l.For, state.Moment{Now: l.Renewed})
		}
	}
	return longest
}
