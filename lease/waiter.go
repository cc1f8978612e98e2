package lease

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// pace is how often a store is asked by those who wait for something.
type pace struct {
	beat             time.Duration // how often a waiter writes its place
	life             time.Duration // how long a place lasts after a write; with an uncertain clock, 2 s more
	fastest, slowest time.Duration // how often the first waiter reads the key, if the store reports no changes
	stop             time.Duration // how often a holder looks for a request to stop, if the store reports no changes
}

var (
	freePace = pace{beat: 5 * time.Second, life: 12 * time.Second,
		fastest: 25 * time.Millisecond, slowest: 250 * time.Millisecond, stop: 2 * time.Second}
	billedPace = pace{beat: 15 * time.Second, life: 40 * time.Second,
		fastest: 250 * time.Millisecond, slowest: 5 * time.Second, stop: 20 * time.Second}
)

func paceOf(store *storage.Client) pace {
	if store.Billed() {
		return billedPace
	}
	return freePace
}

// waiter is a run of this process that has a place in a queue. A run sends one request at a time, so its fields need no
// lock. Only the removal of the place may happen beside other requests, and its fields are atomic.
type waiter struct {
	name   string // of its place
	key    string
	owner  string
	pace   pace
	served atomic.Bool

	leaving atomic.Bool
	left    chan struct{} // closed when the place is gone

	entry state.QueueEntry // as last written
	ahead []string         // as last listed, the nearest first
	front []string         // the first places, if the queue is long and ahead has only the nearest; see listEnds
	asked []int64          // the tokens of the holders that it has asked to stop

	// unordered says that runs with earlier tickets may have joined since ahead was listed. That happens after an
	// outage, when each run takes the ticket of its start.
	unordered bool

	seen           time.Time // the store's clock at the last look
	frozen, thawed time.Time // see asOf
	counted        time.Time // when it has last counted the standbys ahead, see moveToReserve

	token int64     // the key's, at the last look
	moved time.Time // when that changed, by the host's clock

	turn   storage.View // in which the run may take the lease
	turnAt time.Time    // by the host's clock; zero: there is no such view
}

// waiterOf returns nil if the owner has no place.
func (q *queue) waiterOf(owner string) *waiter {
	q.mu.Lock()
	defer q.mu.Unlock()

	w := q.waiters[owner]
	if w == nil || w.served.Load() {
		return nil
	}
	return w
}

// ownEntry returns nil for a newcomer, which has no waiter.
func (w *waiter) ownEntry() *state.QueueEntry {
	if w == nil {
		return nil
	}
	return &w.entry
}

// isNotBehind reports whether w does not have to let this place go first. A newcomer, which is nil, is behind all.
func (w *waiter) isNotBehind(name string) bool { return w != nil && name >= w.name }

// snapshot returns a waiter with the same ticket, for use beside the run's own requests. It reads only what never changes.
func (w *waiter) snapshot(r backends.Request, at state.Moment) *waiter {
	if w == nil {
		return nil
	}

	return &waiter{name: w.name, owner: w.owner, pace: w.pace, seen: at.Now,
		entry: state.QueueEntry{Replace: r.Replace, Ticket: path.Base(w.name)}}
}

// join gives a run a ticket. Its place is written later, by refreshEntry.
func (q *queue) join(ctx context.Context, d *state.Document, r backends.Request, at state.Moment) (*waiter, error) {
	ahead, front, err := q.listEnds(ctx, d, r, at)
	if err != nil {
		return nil, err
	}

	newest := ""
	if len(ahead) > 0 {
		newest = path.Base(ahead[0])
	}
	ticket := d.NextTicket(r.Owner, newest, at)
	switch {
	case r.Replace:
		ticket, ahead = q.memoryOf(r.Owner).ticket, nil
	case r.Ticket != 0:
		ticket, ahead = state.Ticket(r.Ticket, r.Owner), nil
	case r.Caution.Unordered: // who is ahead is known only later, see waiter.unordered
		ticket, ahead = state.Ticket(at.Now.Add(-r.Waited).UnixMicro(), r.Owner), nil
	}

	if ahead == nil {
		front = nil
	}

	w := &waiter{name: storage.QueueEntries.Dir(r.Key) + ticket, key: r.Key, owner: r.Owner, pace: paceOf(q.store), ahead: ahead,
		front: front, seen: at.Now, moved: time.Now(), left: make(chan struct{})}
	w.entry = state.QueueEntry{Holder: r.Holder, Host: r.Host, PID: r.PID, RunID: r.RunID, Slots: r.Slots,
		Rerun: r.Rerun, Standby: r.Standby, Attempts: r.Attempts, Replace: r.Replace, Since: at.Now, Ticket: ticket,
		SeveralKeys: state.HasSeveralKeys(r)}

	q.mu.Lock()
	q.waiters[r.Owner] = w
	q.mu.Unlock()

	return w, nil
}

// untilBeat is how long the place need not be written.
func (w *waiter) untilBeat(at state.Moment) time.Duration {
	left := max(0, w.entry.Until.Sub(at.Now))
	return min(left-w.pace.life, 0) + w.pace.beat
}

// due reports whether the place is to be written. A waiter that is awake anyway does so a little early.
func (w *waiter) due(at state.Moment) bool { return w.untilBeat(at) < w.pace.beat/3 }

// refreshEntry writes the place. One that was removed during an outage comes back with its old ticket.
func (q *queue) refreshEntry(ctx context.Context, w *waiter, at state.Moment) error {
	ctx, cancel := storage.Lingering(ctx)
	defer cancel()

	p := w.entry
	p.Until = at.Now.Add(w.pace.life)

	for {
		v, err := q.store.Write(ctx, w.name, p.Item.Version, state.Marshal(p))
		p.Item = v.Items[0]
		if err == nil {
			w.entry = p
		}
		if !errors.Is(err, backends.ErrConflict) {
			return err
		}
	}
}

// asOf returns the time at which another waiter's place must have been alive for that waiter to count. Usually that is now.
//
// After an outage of the store all places have run out, and the first waiter to come back would pass all others. So
// the time stays at the last look before the outage, until the others have had time to write their places again.
func (w *waiter) asOf(at state.Moment) time.Time {
	if w == nil {
		return at.Now
	}

	if w.hasMissedBeat(at) {
		w.frozen, w.thawed = w.seen, at.Now.Add(w.pace.life/2)
	}
	w.seen = at.Now

	if at.Now.Before(w.thawed) {
		return w.frozen
	}
	return at.Now
}

// hasMissedBeat reports whether the waiter's last look is so long ago that the store, or this host, must have been away.
func (w *waiter) hasMissedBeat(at state.Moment) bool {
	return w != nil && at.Now.Sub(w.seen) > w.pace.life-w.pace.beat
}

func (w *waiter) giveTurn(v storage.View) {
	v.Stale = true
	w.turn, w.turnAt = v, time.Now()
}

// takeTurn returns the view that has just ended the wait, once.
func (w *waiter) takeTurn() (storage.View, bool) {
	if w == nil || time.Since(w.turnAt) > time.Second {
		return storage.View{}, false
	}

	w.turnAt = time.Time{}
	return w.turn, true
}

// interval is how long to sleep on a store that reports no changes. It is short at the front of a queue that moves.
func (w *waiter) interval(d *state.Document, ahead []string) time.Duration {
	if d.Token != w.token {
		w.token, w.moved = d.Token, time.Now()
	}

	position := 1
	for _, name := range ahead {
		if path.Base(name) > d.Queue.Served {
			position++
		}
	}

	first := min(max(time.Since(w.moved)/10, w.pace.fastest), w.pace.slowest)
	return time.Duration(position) * first
}

// leaveQueue returns when the owner has no place any more.
func (q *queue) leaveQueue(ctx context.Context, owner string) {
	q.mu.Lock()
	w := q.waiters[owner]
	delete(q.memories, owner)
	q.mu.Unlock()

	if w != nil {
		q.leave(ctx, w)
	}
}

// leave removes the place once. A second caller waits for the first. It waits on a channel, because the simulator's clock
// does not advance while a goroutine waits for a mutex.
func (q *queue) leave(ctx context.Context, w *waiter) {
	if w.leaving.Swap(true) {
		<-w.left
		return
	}
	defer close(w.left)

	ctx, cancel := context.WithTimeout(ctx, q.store.Timeouts.Leave)
	defer cancel()
	if err := q.store.Raw.Delete(ctx, w.name); err != nil {
		_ = q.store.Raw.Delete(ctx, w.name) // ending the wait may have broken the connection
	}
	if w.entry.Replace && !w.served.Load() {
		q.withdraw(ctx, w)
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiters[w.owner] == w {
		delete(q.waiters, w.owner)
	}
}

// withdraw takes a replacer out of the key's document. If that fails, the note runs out like a place.
func (q *queue) withdraw(ctx context.Context, w *waiter) {
	_ = q.store.Change(ctx, w.key, "", func(d *state.Document, _ state.Moment) error {
		if !d.WithdrawReplacer(path.Base(w.name)) {
			return storage.ErrUnchanged
		}
		return nil
	})
}

// leaveAll removes the places of all waiters, within one timeout.
func (q *queue) leaveAll() {
	q.mu.Lock()
	owners := slices.Collect(maps.Keys(q.waiters))
	q.mu.Unlock()

	ctx, cancel := context.WithTimeout(context.Background(), q.store.Timeouts.Leave)
	defer cancel()
	for _, owner := range owners {
		q.leaveQueue(ctx, owner)
	}
}
