package lease

import (
	"context"
	"errors"
	"fmt"
	"path"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// pace is how often a store is asked by those who wait for something.
type pace struct {
	beat             time.Duration // a waiter writes its place
	life             time.Duration // a place lasts after that; with a blurred clock, a dead waiter blocks for 2 s more
	fastest, slowest time.Duration // the first waiter looks, if the store reports no changes
	stop             time.Duration // a holder looks for a request to stop, likewise
}

var (
	freePace = pace{beat: 5 * time.Second, life: 12 * time.Second,
		fastest: 25 * time.Millisecond, slowest: 250 * time.Millisecond, stop: 2 * time.Second}
	billedPace = pace{beat: 15 * time.Second, life: 40 * time.Second,
		fastest: 250 * time.Millisecond, slowest: 5 * time.Second, stop: 20 * time.Second}
)

func (b *backend) pace() pace {
	if s, ok := b.store.(backends.Metered); ok && s.Billed() {
		return billedPace
	}
	return freePace
}

// leaveTime bounds the removal of a place, which would end by itself.
const leaveTime = 700 * time.Millisecond

// waiter is a run of this process that has a place. A run sends one request at a time, so only leaving is guarded.
type waiter struct {
	name   string // of its place
	owner  string
	pace   pace
	served atomic.Bool

	leaving atomic.Bool
	left    chan struct{} // closed when the place is gone

	place place    // as last written
	ahead []string // as last listed, the nearest first
	asked []int64  // the tokens of the holders that it has asked to stop

	seen           time.Time // the store's clock at the last look
	frozen, thawed time.Time // see asOf

	token int64     // the key's, at the last look
	moved time.Time // when that changed, by the host's clock

	turn   view      // in which the run may take the lease
	turnAt time.Time // by the host's clock; zero: there is no such view
}

// waiterOf returns nil if the owner has no place.
func (b *backend) waiterOf(owner string) *waiter {
	b.mu.Lock()
	defer b.mu.Unlock()

	w := b.waiters[owner]
	if w == nil || w.served.Load() {
		return nil
	}
	return w
}

// snapshot returns a waiter with the same ticket, for use beside the run's own requests. It reads only what never changes.
func (w *waiter) snapshot(r backends.Request, at moment) *waiter {
	if w == nil {
		return nil
	}

	return &waiter{name: w.name, owner: w.owner, pace: w.pace, seen: at.now,
		place: place{Replace: r.Replace, ticket: path.Base(w.name)}}
}

// join draws a ticket. It is higher than all that can be seen, since a store's clock may have only whole seconds.
func (b *backend) join(ctx context.Context, d *document, r backends.Request, at moment) (*waiter, error) {
	ahead, err := b.listAhead(ctx, d, nil)
	if err != nil {
		return nil, err
	}

	last := max(d.Queue.Served, d.Queue.Replacer)
	if len(ahead) > 0 {
		last = max(last, path.Base(ahead[0]))
	}
	number, _ := splitTicket(last)
	ticket := fmt.Sprintf("%016d-%s", max(number+1, at.now.UnixMicro()), r.Owner)

	w := &waiter{name: queuePrefix(r.Key) + ticket, owner: r.Owner, pace: b.pace(), ahead: ahead,
		seen: at.now, moved: time.Now(), left: make(chan struct{})}
	w.place = place{Holder: r.Holder, Host: r.Host, PID: r.PID, RunID: r.RunID, Slots: r.Slots,
		Rerun: r.Rerun, Standby: r.Standby, Replace: r.Replace, Since: at.now, ticket: ticket}

	b.mu.Lock()
	b.waiters[r.Owner] = w
	b.mu.Unlock()

	return w, nil
}

// untilBeat is how long the place need not be written.
func (w *waiter) untilBeat(at moment) time.Duration {
	left := max(0, w.place.Until.Sub(at.now))
	return min(left-w.pace.life, 0) + w.pace.beat
}

// due reports whether the place is to be written. A waiter that is awake anyway does so a little early.
func (w *waiter) due(at moment) bool { return w.untilBeat(at) < w.pace.beat/3 }

// keepPlace writes the place. One that was removed during an outage comes back with its old ticket.
func (b *backend) keepPlace(ctx context.Context, w *waiter, at moment) error {
	ctx, cancel := lingering(ctx)
	defer cancel()

	p := w.place
	p.Until = at.now.Add(w.pace.life)

	for {
		v, err := b.write(ctx, w.name, p.item.Version, marshal(p))
		p.item = v.items[0]
		if err == nil {
			w.place = p
		}
		if !errors.Is(err, backends.ErrConflict) {
			return err
		}
	}
}

// asOf returns the time at which others must have lived to count. After an outage all places have run out, so it stands
// still until the others have had time to come back.
func (w *waiter) asOf(at moment) time.Time {
	if w == nil {
		return at.now
	}

	if at.now.Sub(w.seen) > w.pace.life-w.pace.beat {
		w.frozen, w.thawed = w.seen, at.now.Add(w.pace.life/2)
	}
	w.seen = at.now

	if at.now.Before(w.thawed) {
		return w.frozen
	}
	return at.now
}

func (w *waiter) giveTurn(v view) {
	v.old = true
	w.turn, w.turnAt = v, time.Now()
}

// takeTurn returns the view that has just ended the wait, once.
func (w *waiter) takeTurn() (view, bool) {
	if w == nil || time.Since(w.turnAt) > time.Second {
		return view{}, false
	}

	w.turnAt = time.Time{}
	return w.turn, true
}

// interval is how long to sleep on a store that reports no changes. It is short at the front of a queue that moves.
func (w *waiter) interval(d *document, ahead []string) time.Duration {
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
func (b *backend) leaveQueue(ctx context.Context, owner string) {
	b.mu.Lock()
	w := b.waiters[owner]
	b.mu.Unlock()

	if w != nil {
		b.leave(ctx, w)
	}
}

// leave removes the place once. A second caller waits for the first, on a channel: simulated time stops at a mutex.
func (b *backend) leave(ctx context.Context, w *waiter) {
	if w.leaving.Swap(true) {
		<-w.left
		return
	}
	defer close(w.left)

	ctx, cancel := context.WithTimeout(ctx, leaveTime)
	defer cancel()
	if err := b.store.Delete(ctx, w.name); err != nil {
		_ = b.store.Delete(ctx, w.name) // ending the wait may have broken the connection
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiters[w.owner] == w {
		delete(b.waiters, w.owner)
	}
}
