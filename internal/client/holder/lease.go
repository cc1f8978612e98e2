package holder

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// State is the state of a lease as its holder sees it. The transitions are:
//
//	Held                ──failed renewal──────▶ Unconfirmed
//	Unconfirmed         ──successful renewal──▶ Held
//	Held, Unconfirmed   ──ErrLost or expiry───▶ Lost
//	Held, Unconfirmed   ──StopRenewing────────▶ Done
//
// Lost and Done are final, so a response that arrives later is ignored.
type State int

// The states of a lease.
const (
	Held        State = iota // the last renewal succeeded, and the lease is valid until it expires
	Unconfirmed              // renewals are failing, but the lease has not expired yet
	Lost                     // definitely gone, or expired
	Done                     // released, or about to be
)

var errExpired = errors.New("no renewal was confirmed in time")

// Listener holds the callbacks for changes to a lease. They may be nil, and must not block.
type Listener struct {
	Deadlines func(Deadlines)            // called initially, and after each successful renewal
	State     func(s State, cause error) // called after each state change
	Stop      func(reason string)        // called on a stop request; renewals continue while the job stops
}

// Lease is a granted lease together with its state and deadlines. Its methods are safe for
// concurrent use.
type Lease struct {
	backends.Grant
	Timing  Timing
	AskedAt time.Duration // when the request that acquired the lease was sent

	// OnLateReport, if not nil, is called before Release retries recording the job's result.
	// expired is true if the lease has expired by then. Set this field before calling Release.
	OnLateReport func(err error, expired bool)

	store    core.Backend
	req      backends.Request
	granted  core.Lease
	options  Options
	listener Listener
	failures atomic.Int64 // the number of failed renewals
	repeated atomic.Bool  // see Repeated
	vanished atomic.Bool  // see Vanished

	duplicated atomic.Bool // see Duplicated
	paused     atomic.Bool // see Paused

	pending atomic.Pointer[PendingRelease] // see Pending

	wake      atomic.Pointer[context.CancelFunc] // ends the current sleep of renewLoop
	stopWatch context.CancelFunc                 // ends watchRivals; nil if it was not started

	mu     sync.Mutex
	state  State
	sentAt time.Duration // when the last successful request was sent
	cause  error         // why the state is Unconfirmed or Lost
}

func newLease(store core.Backend, req backends.Request, granted core.Lease, sentAt time.Duration, o Options) *Lease {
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

// Files returns any open files on which the lease depends, such as lock files. They must stay open
// while the lease is held.
func (l *Lease) Files() []*os.File { return l.granted.Files() }

// Interrupted returns the record of the run id's previous attempt if that attempt was interrupted,
// and nil otherwise.
func (l *Lease) Interrupted() *backends.Record { return l.granted.Interrupted() }

// FailedRenewals counts the renewals that did not succeed.
func (l *Lease) FailedRenewals() int { return int(l.failures.Load()) }

// Deadlines returns the times at which the job must be stopped and the lease expires. Each renewal
// postpones them.
func (l *Lease) Deadlines() Deadlines { return l.Timing.Deadlines(l.lastSent()) }

func (l *Lease) lastSent() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.sentAt
}

// State returns the lease's current state. An expired lease is reported as Lost, even if no renewal
// has failed yet.
func (l *Lease) State() State {
	if l.options.Now() >= l.Deadlines().Expiry {
		l.enter(Lost, errExpired)
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	return l.state
}

// Overdue reports whether the lease has ended or is about to expire, in which case the job must
// stop or must not start.
func (l *Lease) Overdue() bool {
	return l.options.Now() >= l.Deadlines().Stop || l.State() >= Lost
}

// AwaitOverdue returns true as soon as the deadline for stopping the job has passed, or false if
// ctx ends first. It does not contact the store.
func (l *Lease) AwaitOverdue(ctx context.Context) bool {
	for !l.Overdue() {
		if !l.sleepUntil(ctx, l.Deadlines().Stop, time.Second) {
			return false
		}
	}
	return true
}

// Cause returns the latest reason why the lease is lost or unconfirmed.
func (l *Lease) Cause() error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.cause == nil {
		return errExpired
	}
	return l.cause
}

// Panicked reports whether the store client panicked while maintaining the lease. If so, do not use
// the store again, because the panic may have left a mutex locked.
func (l *Lease) Panicked() bool { return panics.Is(l.Cause()) }

// enter moves the lease to state s, and saves the error that caused the change. It does nothing if
// the lease is already in a final state.
func (l *Lease) enter(s State, cause error) {
	l.mu.Lock()
	was := l.state
	if was >= Lost {
		l.mu.Unlock()
		return
	}

	l.state = s
	saysLess := s == Done || (cause == errExpired && l.cause != nil) // keep the last renewal error, which explains the expiry
	if !saysLess {
		l.cause = cause
	}
	l.mu.Unlock()

	if s != was && l.listener.State != nil {
		l.listener.State(s, cause)
	}
}
