// Package multi combines several backends, so that a lease is held on all of them.
//
// Deprecated: Use package lock to acquire a lock from each store.
package multi

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
)

// New returns a backend that grants a lease only if all the given backends do. Reports, pauses and
// resumes use only the first backend. The duration is ignored, because each operation is bounded by
// its context.
//
// Deprecated: Use package lock to acquire a lock from each store.
func New(all []backends.Backend, _ time.Duration) backends.Backend {
	if len(all) == 1 {
		return all[0]
	}

	stores := make([]core.Backend, len(all))
	for i, b := range all {
		stores[i] = foreign{Backend: b}
	}

	together := holder.Combine(stores...)
	return combined{Basics: together, stores: together}
}

// combined hides the optional interfaces that would reach only the first backend.
type combined struct {
	core.Basics
	stores core.Backend
}

func (c combined) Acquire(ctx context.Context, r backends.Request) (backends.Lease, error) {
	return c.stores.Acquire(ctx, core.Plain(r))
}

func (c combined) Wait(ctx context.Context, r backends.Request) error {
	return c.stores.Wait(ctx, core.Plain(r))
}

func (c combined) Probe(ctx context.Context, r backends.Request) error {
	return c.stores.Probe(ctx, core.Plain(r))
}

func (c combined) LastSeen(r backends.Request) *backends.HeldError { return c.stores.LastSeen(r) }

// foreign adapts a backend that may be implemented outside lockrun. It implements only the optional
// methods needed to acquire a lease, and [combined] hides the others.
type foreign struct {
	backends.Backend
	core.Abilities
}

func (f foreign) Wait(ctx context.Context, r core.Request) error {
	return f.Backend.Wait(ctx, r.Request)
}

func (f foreign) Probe(ctx context.Context, r core.Request) error {
	if prober, ok := f.Backend.(backends.Prober); ok {
		return prober.Probe(ctx, r.Request)
	}
	return nil
}

func (f foreign) LastSeen(r backends.Request) *backends.HeldError {
	if rememberer, ok := f.Backend.(backends.Rememberer); ok {
		return rememberer.LastSeen(r)
	}
	return nil
}

func (f foreign) Acquire(ctx context.Context, r core.Request) (backends.Lease, error) {
	l, err := f.Backend.Acquire(ctx, r.Request)
	if err != nil {
		return nil, err
	}
	return foreignLease{Lease: l, request: r.Request}, nil
}

func (f foreign) Attach(ctx context.Context, key string, token int64) (backends.Lease, error) {
	l, err := f.Backend.Attach(ctx, key, token)
	if err != nil {
		return nil, err
	}

	attached := foreignLease{Lease: l}
	if own, ok := l.(core.Lease); ok {
		attached.request = own.Request()
	}
	return attached, nil
}

type foreignLease struct {
	backends.Lease
	request backends.Request
}

var _ core.Lease = foreignLease{}

func (l foreignLease) Request() backends.Request { return l.request }

func (foreignLease) Interrupted() *backends.Record { return nil }
func (foreignLease) FirstRepeat() *backends.Record { return nil }
func (foreignLease) PreviousRun() *backends.Record { return nil }
func (foreignLease) Syncers() []backends.Syncer    { return nil }

func (foreignLease) HasRival(context.Context) bool { return false }

func (l foreignLease) AwaitStop(ctx context.Context) (string, error) {
	if stoppable, ok := l.Lease.(backends.Stoppable); ok {
		return stoppable.AwaitStop(ctx)
	}
	return "", errors.ErrUnsupported
}

func (l foreignLease) StopRequested(ctx context.Context) bool {
	checker, ok := l.Lease.(backends.StopChecker)
	return ok && checker.StopRequested(ctx)
}

// Report can only call Release, so it fails once the lease has expired.
func (l foreignLease) Report(ctx context.Context, end backends.End, _ time.Duration) (core.Receipt, error) {
	return core.Receipt{}, l.Release(ctx, end)
}
