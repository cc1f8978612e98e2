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

// pace holds the polling and refresh intervals for a store.
type pace struct {
	beat             time.Duration // how often a waiter refreshes its queue entry
	life             time.Duration // the TTL of a queue entry
	fastest, slowest time.Duration // bounds of the first waiter's polling interval, on stores without notifications
	stop             time.Duration // polling interval for stop requests, on stores without notifications
	stopNotice       time.Duration // the time within which a holder finds a stop request
}

var (
	freePace = pace{beat: 5 * time.Second, life: 12 * time.Second,
		fastest: 25 * time.Millisecond, slowest: 250 * time.Millisecond, stop: 2 * time.Second, stopNotice: 5 * time.Second}
	billedPace = pace{beat: 15 * time.Second, life: 40 * time.Second,
		fastest: 250 * time.Millisecond, slowest: 5 * time.Second, stop: 20 * time.Second, stopNotice: 30 * time.Second}
)

func paceOf(store *storage.Client) pace {
	if store.Billed() {
		return billedPace
	}
	return freePace
}

// waiter is a queued run in this process. A run sends one request at a time, so the fields need no
// mutex. Only the deletion of the queue entry can run concurrently, and the flags that it uses are
// atomic.
type waiter struct {
	name   string // the document name of the queue entry
	key    string
	owner  string
	pace   pace
	served atomic.Bool

	leaving atomic.Bool
	left    chan struct{} // closed once the queue entry has been removed

	entry state.QueueEntry // the queue entry as last written
	ahead []string         // names of the earlier entries as last listed, nearest first
	front []string         // names of the first entries, if only the ends of the queue were listed; see listEnds
	asked []int64          // tokens of the holders that this run has sent stop requests to

	// unordered is true if `ahead` may be incomplete and must be listed again. After a store
	// outage, runs are queued in the order in which they began waiting, so a run that reconnects
	// later can join in front of this one.
	unordered bool

	seen           time.Time // the store's time at the last check
	frozen, thawed time.Time // time of the last check before an outage, and end of the grace period after it; see asOf
	counted        time.Time // when moveToReserve last counted the standbys ahead

	token int64     // the key's token at the last check
	moved time.Time // when token last changed, by the host's clock

	turn   storage.View // the read that showed that it is this run's turn
	turnAt time.Time    // when turn was set, by the host's clock; zero if it is unset
}

// waiterOf returns the waiter for owner, or nil if that run is not queued.
func (q *queue) waiterOf(owner string) *waiter {
	q.mu.Lock()
	defer q.mu.Unlock()

	w := q.waiters[owner]
	if w == nil || w.served.Load() {
		return nil
	}
	return w
}

// ownEntry returns w's queue entry, or nil if w is nil (the run is not queued).
func (w *waiter) ownEntry() *state.QueueEntry {
	if w == nil {
		return nil
	}
	return &w.entry
}

// isNotBehind reports whether w is at or ahead of the named entry in the queue. It returns false if
// w is nil, because a run that has not joined the queue is behind every entry.
func (w *waiter) isNotBehind(name string) bool { return w != nil && name >= w.name }

// snapshot returns a partial copy of w with the same ticket. It reads only immutable fields, so it
// is safe to call concurrently with the run's own requests.
func (w *waiter) snapshot(r backends.Request, at state.Moment) *waiter {
	if w == nil {
		return nil
	}

	return &waiter{name: w.name, owner: w.owner, pace: w.pace, seen: at.Now,
		entry: state.QueueEntry{Replace: r.Replace, Ticket: path.Base(w.name)}}
}

// join assigns a ticket to the run and registers its waiter. The queue entry is written later, by
// refreshEntry.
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
		ticket, ahead = q.memoryOf(r.Owner).seen.ticket, nil
	case r.Ticket != 0:
		ticket, ahead = state.Ticket(r.Ticket, r.Owner), nil
	case r.Caution.Unordered:
		// Runs could not join the queue during the outage that has just ended, so position this run
		// by when it began waiting. queue.reorder later finds out which waiters are ahead of it.
		ticket, ahead = state.Ticket(at.Now.Add(-r.Waited).UnixMicro(), r.Owner), nil
	}

	if ahead == nil {
		front = nil
	}

	w := &waiter{name: storage.QueueEntries.Dir(r.Key) + ticket, key: r.Key, owner: r.Owner, pace: paceOf(q.store), ahead: ahead,
		front: front, seen: at.Now, moved: time.Now(), left: make(chan struct{})}
	w.entry = state.QueueEntry{Holder: r.Holder, Host: r.Host, PID: r.PID, RunID: r.RunID, Slots: r.Slots,
		Rerun: r.Rerun, Standby: r.Standby, Attempts: r.Attempts, Replace: r.Replace, Since: at.Now, Ticket: ticket,
		SeveralKeys: state.HasSeveralKeys(r), Schedule: r.Schedule}

	q.mu.Lock()
	q.waiters[r.Owner] = w
	q.mu.Unlock()

	return w, nil
}

// untilBeat returns the time until the queue entry must be refreshed.
func (w *waiter) untilBeat(at state.Moment) time.Duration {
	left := max(0, w.entry.Until.Sub(at.Now))
	return min(left-w.pace.life, 0) + w.pace.beat
}

// due reports whether the queue entry should be refreshed now. It returns true slightly early to
// save a separate wakeup.
func (w *waiter) due(at state.Moment) bool { return w.untilBeat(at) < w.pace.beat/3 }

// refreshEntry extends the expiry of w's queue entry. If the entry was deleted during an outage,
// refreshEntry recreates it at the same position in the queue.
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

// asOf returns the time that w should use to decide whether other waiters' queue entries have
// expired. This is normally the current time.
//
// All entries expire during a long store outage, so the first waiter to reconnect would jump the
// queue. For a short period after an outage, asOf therefore returns the time of w's last check
// before the outage. This lets the other waiters refresh their entries.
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

// hasMissedBeat reports whether w has not checked the key for so long that the store or this host
// must have been unavailable.
func (w *waiter) hasMissedBeat(at state.Moment) bool {
	return w != nil && at.Now.Sub(w.seen) > w.pace.life-w.pace.beat
}

func (w *waiter) giveTurn(v storage.View) {
	v.Stale = true
	w.turn, w.turnAt = v, time.Now()
}

// takeTurn returns the read that showed that it is w's turn, so that Acquire need not read the
// store again. It returns false if giveTurn has not saved a read in the last second, or if that
// read has already been taken.
func (w *waiter) takeTurn() (storage.View, bool) {
	if w == nil || time.Since(w.turnAt) > time.Second {
		return storage.View{}, false
	}

	w.turnAt = time.Time{}
	return w.turn, true
}

// interval returns the polling interval for a store without notifications. The interval grows with
// w's position in the queue, and with the time since the key last changed hands.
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

// leaveQueue removes the owner's queue entry, if any, and waits for the removal to finish.
func (q *queue) leaveQueue(ctx context.Context, owner string) {
	q.mu.Lock()
	w := q.waiters[owner]
	delete(q.memories, owner)
	q.mu.Unlock()

	if w != nil {
		q.leave(ctx, w)
	}
}

// leave deletes w's queue entry. If a deletion is already in progress, leave waits for it. It waits
// on a channel, because the fake clock in simulation tests does not advance while a goroutine is
// blocked on a mutex.
func (q *queue) leave(ctx context.Context, w *waiter) {
	if w.leaving.Swap(true) {
		<-w.left
		return
	}
	defer close(w.left)

	ctx, cancel := context.WithTimeout(ctx, q.store.Timeouts.Leave)
	defer cancel()
	if err := q.store.Raw.Delete(ctx, w.name); err != nil {
		_ = q.store.Raw.Delete(ctx, w.name) // retry once, because cancelling the wait may have broken the connection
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

// withdraw records in the key's document that w, a --replace run, has stopped waiting. Errors are
// ignored, because w's claim on the key expires at the same time as w's queue entry.
func (q *queue) withdraw(ctx context.Context, w *waiter) {
	_ = q.store.Change(ctx, w.key, "", func(d *state.Document, _ state.Moment) error {
		if !d.WithdrawReplacer(path.Base(w.name)) {
			return storage.ErrUnchanged
		}
		return nil
	})
}

// leaveAll deletes the queue entries of all waiters in this process, under one shared timeout.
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
