// Package core names all that a backend of package lease can do.
//
// The exported interfaces of package backends must never gain a method, so they describe a backend in many small parts. But
// every backend comes from lease.New, and has them all. lockrun converts it once, where it opens a store. From there on the
// compiler sees to it that no wrapper forgets a method. A new ability is a method here, and needs no exported interface.
package core

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/snapshot"
)

// Backend is a backends.Backend with all abilities but [backends.Initer], which only some stores need. It differs in the
// methods that take a [Request] or [SurveyOptions]. The leases that it grants are each a [Lease].
type Backend interface {
	Acquire(ctx context.Context, r Request) (backends.Lease, error)
	Wait(ctx context.Context, r Request) error
	Probe(ctx context.Context, r Request) error

	Basics
	Abilities
}

// Basics are the other methods of backends.Backend.
type Basics interface {
	Name() string
	Abandon(ctx context.Context, r backends.Request) error
	Attach(ctx context.Context, key string, token int64) (backends.Lease, error)
	Status(ctx context.Context, keys ...string) ([]backends.State, error)
	History(ctx context.Context, q backends.Query) ([]backends.Record, error)
	Record(ctx context.Context, r backends.Record) error
	Break(ctx context.Context, key string, token int64, by string) ([]backends.State, error)
	Pause(ctx context.Context, key string, p backends.Pause) error
	Resume(ctx context.Context, key string) error
	Now(ctx context.Context) (time.Time, error)
	Close() error
}

// Abilities are what a [Backend] has beyond backends.Backend.
type Abilities interface {
	backends.BulkResumer
	backends.Claimer
	backends.Cleaner
	backends.Doctor
	backends.Expirer
	backends.Journal
	backends.Rememberer
	backends.Retirer
	backends.RulePauser
	backends.Scoped
	backends.Stopper
	snapshot.Reader
	snapshot.Store
	Surveyor
	TickKeeper

	// CloseIdleConnections gives a server that allows few connections all of them back, unless a run of this process has a
	// lease or a place in a queue. It does not block.
	CloseIdleConnections()

	// Enqueue gives a refused request its place in the queue at once, as Wait would, and returns the number of its ticket.
	Enqueue(ctx context.Context, r backends.Request) (ticket int64, _ error)

	// FirstToWarn reports true to only one of the runs of a key that ask with the same subject.
	FirstToWarn(ctx context.Context, key, subject, owner string) (bool, error)

	// MarkDone records a success that an operator declares, and marks its run id as done. It refuses with *backends.DoneError,
	// or with *backends.HeldError while that run has a slot. A request with the same Owner may be repeated.
	MarkDone(ctx context.Context, mark backends.Record) error
}

// Lease is a backends.Lease with all abilities.
type Lease interface {
	backends.Lease
	backends.StopChecker
	backends.Stoppable

	// Request returns what the lease itself says of its request: whose it is, and of which run.
	Request() backends.Request

	// Interrupted returns the attempt of the same run id before this lease, if that was interrupted. Otherwise it returns nil.
	Interrupted() *backends.Record

	// FirstRepeat returns the success of another host in the same minute, if this run seems to repeat that, and the key's last
	// runs show no such repeat. Otherwise it returns nil.
	FirstRepeat() *backends.Record

	// Syncers returns the stores that counted this lease as an attempt and could lose that write in
	// a power failure.
	Syncers() []backends.Syncer

	// Report tells the store how a job has ended, so long ago, and frees the lease. Unlike Release, it also works if the
	// lease is gone. It returns backends.ErrLost, as a [*BrokenError], only if an operator has broken the lease.
	Report(ctx context.Context, end backends.End, ago time.Duration) (Receipt, error)
}

// Receipt is what a store has found when it took a report.
type Receipt struct {
	Gone     bool // the lease had run out, or the store had lost it
	Repeated bool // another attempt of the job's run id had begun
}

// NoPlaceError is the failure of a wait whose place in the queue has never been written. No other run knows of this one.
type NoPlaceError struct{ Err error }

func (e *NoPlaceError) Error() string { return e.Err.Error() }
func (e *NoPlaceError) Unwrap() error { return e.Err }

// BrokenError is backends.ErrLost for a lease that an operator has broken.
type BrokenError struct {
	By string // the operator's words
}

func (e *BrokenError) Error() string { return backends.ErrLost.Error() }
func (e *BrokenError) Unwrap() error { return backends.ErrLost }

// Of converts what lease.New has returned, unless that is done already. It panics for any other backend, which is a bug.
func Of(b Basics) Backend {
	if public, ok := b.(interface{ Full() Backend }); ok {
		return public.Full()
	}
	return b.(Backend)
}

// Public undoes [Of], for the exported functions of package lease. It returns nil for a wrapper.
func Public(b Backend) backends.Backend {
	if own, ok := b.(interface{ Public() backends.Backend }); ok {
		return own.Public()
	}
	return nil
}

// LeaseOf converts what a [Backend] has granted. It panics like [Of].
func LeaseOf(l backends.Lease) Lease { return l.(Lease) }
