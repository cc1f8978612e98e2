package holder

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/panics"
)

// State is the state of a lease as its holder sees it.
//
//	Held ──unknown answer──▶ Doubtful ──good renewal──▶ Held
//	  │                         │
//	  └──ErrLost, expiry──▶ Lost ◀──ErrLost, expiry──┘
//	any but Lost ──StopRenewing──▶ Done
//
// Lost and Done are final: an answer that arrives later changes nothing.
type State int

// The states of a lease.
const (
	Held        State = iota // the last renewal was answered, and the lease is ours until its expiry
	Unconfirmed              // renewals go unanswered; still ours until the expiry of the last good one
	Lost                     // definitely gone, or expired
	Done                     // released, or about to be
)

var errExpired = errors.New("no renewal was answered in time")

// Listener is told what happens to a lease. Its functions may be nil. They must not block.
type Listener struct {
	Deadlines func(Deadlines)            // at the start, and after each good renewal
	State     func(s State, cause error) // after each change
	Stop      func(reason string)        // somebody asks the work to stop; the lease is kept meanwhile
}

// Lease is a granted lease. It knows how long it can be trusted. Its methods are safe for concurrent use.
type Lease struct {
	backends.Grant
	Timing  Timing
	AskedAt time.Duration // when the request was sent that the store granted

	// OnLateReport is called whenever the store has not taken the end of the job, and Release tries again. expired says that
	// the lease has run out by now. It may be nil. Set it before Release.
	OnLateReport func(err error, expired bool)

	store    full.Backend
	req      backends.Request
	granted  full.Lease
	options  Options
	listener Listener
	failures atomic.Int64 // of renewals
	repeated atomic.Bool  // see Repeated
	vanished atomic.Bool  // see Vanished

	mu     sync.Mutex
	state  State
	sentAt time.Duration // when the last good request was sent
	cause  error         // of Doubtful and Lost
}

func newLease(store full.Backend, req backends.Request, granted full.Lease, sentAt time.Duration, o Options) *Lease {
	return &Lease{
		Grant:   granted.Grant(),
		Timing:  NewTiming(granted.Grant(), o),
		AskedAt: sentAt,
		store:   store,
		req:     req,
		granted: granted,
		options: o,
		sentAt:  sentAt,
	}
}

// Files returns the files that must stay open for the lease to last.
func (l *Lease) Files() []*os.File { return l.granted.Files() }

// Interrupted returns the attempt of the same run id before this one, if that was interrupted. Otherwise it returns nil.
func (l *Lease) Interrupted() *backends.Record { return l.granted.Interrupted() }

// FailedRenewals counts the renewals that did not succeed.
func (l *Lease) FailedRenewals() int { return int(l.failures.Load()) }

// Deadlines returns the current deadlines.
func (l *Lease) Deadlines() Deadlines { return l.Timing.Deadlines(l.lastSent()) }

func (l *Lease) lastSent() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.sentAt
}

// State returns the state. An expiry counts as a loss, even if no renewal has noticed yet.
func (l *Lease) State() State {
	if l.options.Now() >= l.Deadlines().Expiry {
		l.enter(Lost, errExpired)
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	return l.state
}

// Overdue reports whether the work must stop, or must not begin.
func (l *Lease) Overdue() bool {
	return l.options.Now() >= l.Deadlines().Stop || l.State() >= Lost
}

// AwaitOverdue returns true as soon as the deadline for stopping has passed, or false if ctx ends first. It asks no store.
func (l *Lease) AwaitOverdue(ctx context.Context) bool {
	for !l.Overdue() {
		if !l.sleepUntil(ctx, l.Deadlines().Stop, time.Second) {
			return false
		}
	}
	return true
}

// Cause returns the latest reason why the lease is lost or in doubt.
func (l *Lease) Cause() error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.cause == nil {
		return errExpired
	}
	return l.cause
}

// Panicked reports whether a renewal hit a bug. Do not use the store after that: the panic may have left a mutex locked.
func (l *Lease) Panicked() bool { return panics.Is(l.Cause()) }

// enter changes the state and its cause, unless the state is final.
func (l *Lease) enter(s State, cause error) {
	l.mu.Lock()
	was := l.state
	if was >= Lost {
		l.mu.Unlock()
		return
	}

	l.state = s
	saysLess := s == Done || (cause == errExpired && l.cause != nil) // than the last answer, which tells why the time ran out
	if !saysLess {
		l.cause = cause
	}
	l.mu.Unlock()

	if s != was && l.listener.State != nil {
		l.listener.State(s, cause)
	}
}
