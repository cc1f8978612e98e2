package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/caught"
	"github.com/lockrun/lockrun/internal/config"
)

// leaseState is the state of a lease as its holder sees it.
//
//	held ──unknown answer──▶ doubtful ──good renewal──▶ held
//	  │                         │
//	  └──ErrLost, deadline──▶ lost ◀──ErrLost, deadline──┘
//	any but lost ──stop──▶ done
//
// lost and done are final: an answer that arrives later changes nothing.
type leaseState int

const (
	stateHeld     leaseState = iota // the last renewal was answered, and the lease is ours until its deadline
	stateDoubtful                   // renewals go unanswered; still ours until the deadline of the last good one
	stateLost                       // definitely gone, or its deadline has passed
	stateDone                       // released, or about to be
)

// timing is what the deadlines of one lease are computed from.
type timing struct {
	TTL     time.Duration // as granted by the store
	Drift   time.Duration // subtracted for clocks that run at different rates
	Every   time.Duration // renewal interval
	Grace   time.Duration // between TERM and KILL
	Timeout time.Duration // bound on one exchange with the store
}

// newTiming computes the timing of a lease. If an explicit grace fills the lease, it is shortened by the clock drift.
func newTiming(g backends.Grant, cfg *config.Config) timing {
	t := timing{TTL: g.TTL, Drift: g.Drift, Every: cfg.Heartbeat, Timeout: cfg.BackendTimeout}
	t.Grace = min(cfg.Grace, t.TTL-t.Drift-t.Every)
	// A beat that is sent only when TERM is due would come too late whatever its answer.
	t.Every = min(t.Every, (t.TTL-t.Drift-t.margin()-t.Grace)*3/4)
	return t
}

// margin is the gap between KILL and the end of the lease, because killed processes take time to stop on a busy host. It is a
// twentieth of the lease and at most a second, or less if an explicit grace leaves no room.
func (t timing) margin() time.Duration {
	m := min(max(t.TTL/20, 20*time.Millisecond), time.Second)
	if rest := (t.TTL - t.Drift - t.Grace - t.Every) / 2; rest < m {
		m = max(rest, 0)
	}
	return m
}

// deadlines returns when TERM and KILL are due, and when another run may get the lease. sentAt is when the last successful
// request was sent.
func (t timing) deadlines(sentAt time.Duration) (term, kill, until time.Duration) {
	until = sentAt + t.TTL - t.Drift
	kill = until - t.margin()
	return kill - t.Grace, kill, until
}

// keeper renews a lease and knows how long it can be trusted. It never touches the job. The supervisor gets each new deadline
// through onDeadline and enforces it alone, so nothing here can delay a kill.
type keeper struct {
	backends.Lease
	askedAt    time.Duration // when the request was sent that the store granted
	t          timing
	now        func() time.Duration            // a clock that goes on during suspend
	onDeadline func(term, kill time.Duration)  // after each good renewal; must not block
	onState    func(s leaseState, cause error) // after each change of state; must not block

	mu     sync.Mutex
	state  leaseState
	sentAt time.Duration // when the last good request was sent
	cause  error         // of doubtful and lost
	onLost func()        // nil until whenLost
}

// newKeeper takes a lease that was requested at sentAt. Renewals begin with start.
func newKeeper(lease backends.Lease, t timing, sentAt time.Duration, now func() time.Duration) *keeper {
	return &keeper{
		Lease: lease, askedAt: sentAt, t: t, now: now, sentAt: sentAt,
		onDeadline: func(term, kill time.Duration) {},
		onState:    func(leaseState, error) {},
	}
}

// deadlines returns the current deadlines.
func (k *keeper) deadlines() (term, kill, until time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.t.deadlines(k.sentAt)
}

// current returns the state. A deadline that has passed counts as a loss, even if no renewal has noticed yet.
func (k *keeper) current() leaseState {
	_, _, until := k.deadlines()
	if k.now() >= until {
		k.to(stateLost, errDeadline)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.state
}

var errDeadline = errors.New("no renewal was answered in time")

// start begins the renewals from a timer, so a short job costs no goroutine. A panic loses the lease, since nobody renews it.
func (k *keeper) start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	first := time.AfterFunc(min(k.checkEvery(), k.t.Every), func() {
		defer caught.Panic(func(bug error) { k.to(stateLost, bug) })
		k.run(ctx)
	})
	return func() { first.Stop(); cancel() }
}

// run renews when it is time, until the lease is lost, stop is called or ctx ends.
func (k *keeper) run(ctx context.Context) {
	retry := k.retryDelays()
	for due := k.lastSent() + k.t.Every; k.await(ctx, due) && k.current() < stateLost; {
		err := k.beat(ctx)
		switch {
		case k.current() >= stateLost:
			return
		case err == nil:
			retry = k.retryDelays()
			due = k.lastSent() + k.t.Every
		default:
			due = k.now() + retry.Next()
		}
	}
}

// await waits until due, and returns false if ctx ends first. It sleeps in steps, because Go's timers stop while the host is
// suspended and the lease does not.
func (k *keeper) await(ctx context.Context, due time.Duration) bool {
	for {
		left := due - k.now()
		if left <= 0 {
			return ctx.Err() == nil
		}
		if !backends.Sleep(ctx, min(left, k.checkEvery())) {
			return false
		}
	}
}

// checkEvery is the length of those steps.
func (k *keeper) checkEvery() time.Duration { return max(k.t.Every/4, time.Second) }

// retryDelays start short, so that several renewals can be tried before TERM is due.
func (k *keeper) retryDelays() backends.Backoff {
	return backends.Backoff{First: min(max(k.t.Every/20, 10*time.Millisecond), 250*time.Millisecond), Most: k.t.Every}
}

// beat sends one renewal. The new deadline counts from before the request, because the store may count from any later moment.
func (k *keeper) beat(ctx context.Context) error {
	sentAt := k.now()
	ctx, cancel := context.WithTimeout(ctx, k.timeout(sentAt))
	defer cancel()
	err := k.Renew(ctx, k.t.TTL)
	switch {
	case err == nil:
		k.renewed(sentAt)
	case errors.Is(err, backends.ErrLost):
		k.to(stateLost, err)
	default:
		k.to(stateDoubtful, err)
	}
	return err
}

// timeout limits one renewal, so that a lost request leaves time for another before TERM is due.
func (k *keeper) timeout(now time.Duration) time.Duration {
	term, _, until := k.deadlines()
	left := (term - now) / 2
	if left <= 0 {
		left = until - now
	}
	return min(k.t.Timeout, max(left, 20*time.Millisecond))
}

// renewed moves the deadline, unless the answer came after the lease ran out. By then the job is being killed.
func (k *keeper) renewed(sentAt time.Duration) {
	now := k.now()
	k.mu.Lock()
	_, _, until := k.t.deadlines(k.sentAt)
	if k.state >= stateLost || now >= until {
		k.mu.Unlock()
		k.to(stateLost, errDeadline)
		return
	}
	k.sentAt = sentAt
	term, kill, _ := k.t.deadlines(sentAt)
	k.mu.Unlock()
	k.onDeadline(term, kill)
	k.to(stateHeld, nil)
}

// lastSent is when the last good request was sent.
func (k *keeper) lastSent() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.sentAt
}

// stop ends the renewals and returns the state until then. A renewal in flight is harmless: it cannot revive a released lease.
func (k *keeper) stop() leaseState {
	was := k.current()
	k.to(stateDone, nil)
	return was
}

// to changes the state and calls the callbacks. lost and done are final.
func (k *keeper) to(s leaseState, cause error) {
	k.mu.Lock()
	changed := k.state != s && k.state < stateLost
	var lost func()
	if changed {
		k.state = s
		if cause != nil && !(errors.Is(cause, errDeadline) && k.cause != nil) {
			k.cause = cause // the last answer says more than that the deadline has passed
		}
		if s == stateLost {
			lost = k.onLost
		}
	}
	k.mu.Unlock()
	if lost != nil {
		lost()
	}
	if changed {
		k.onState(s, cause)
	}
}

// why returns the reason why the lease is lost or in doubt.
func (k *keeper) why() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.cause == nil {
		return errDeadline
	}
	return k.cause
}

// whenLost calls f when the lease is lost, or now if it already is. It replaces the earlier callback. f must not block.
func (k *keeper) whenLost(f func()) {
	k.mu.Lock()
	k.onLost = f
	already := k.state == stateLost
	k.mu.Unlock()
	if already {
		f()
	}
}

// panicked reports whether a renewal hit a bug. Do not use the store after that: the panic may have left a mutex locked.
func (k *keeper) panicked() bool { return caught.Is(k.why()) }
