package holder

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/full"
)

// Advisory returns a store that can refuse a run, but whose failure stops nothing. Combine it with the stores that decide.
//
// A fallback is held like this while the main store works. Otherwise a run that has fallen back and one that has not would
// know nothing of each other. note goes into the records, and onFailure is told of the first failure.
func Advisory(store full.Backend, note string, onFailure func(error)) full.Backend {
	return &advisory{Backend: store, note: note, onFailure: onFailure}
}

type advisory struct {
	full.Backend
	note      string
	onFailure func(error)
	reported  sync.Once
}

// advisoryTime is the minimum time for acquiring an advisory store's lease and then confirming the other leases, each of which
// gets about half. Without it, a slow main store would use up the timeout, and the job would ignore a run that holds only
// the fallback's lease.
const advisoryTime = 2500 * time.Millisecond

func isAdvisory(store full.Backend) bool {
	_, ok := store.(*advisory)
	return ok
}

func hasAdvisoryPart(l full.Lease) bool {
	switch l := l.(type) {
	case advisoryLease, noLease:
		return true
	case *leases:
		return slices.ContainsFunc(l.all, func(part heldIn) bool { return hasAdvisoryPart(part.Lease) })
	}
	return false
}

// withAtLeast extends the deadline of ctx so that at least d remains. A cancellation of ctx still applies.
func withAtLeast(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if deadline, limited := ctx.Deadline(); !limited || time.Until(deadline) >= d {
		return ctx, func() {}
	}

	extended, cancel := context.WithTimeout(context.WithoutCancel(ctx), d)
	stop := context.AfterFunc(ctx, func() {
		if errors.Is(ctx.Err(), context.Canceled) {
			cancel()
		}
	})
	return extended, func() { stop(); cancel() }
}

// try sends a request within half of the time, and leaves the rest to the stores that decide.
func (a *advisory) try(ctx context.Context, request func(context.Context) error) {
	half, cancel := share(ctx, 2)
	defer cancel()

	if err := request(half); isUnanswered(err) && ctx.Err() == nil {
		a.reported.Do(func() { a.onFailure(err) })
	}
}

func (a *advisory) Acquire(ctx context.Context, r full.Request) (backends.Lease, error) {
	var granted backends.Lease
	var refusal error

	r.Caution = backends.Caution{} // the doubts are about the stores that decide

	a.try(ctx, func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, r.TTL/4) // the other leases are running out meanwhile
		defer cancel()

		granted, err = a.Backend.Acquire(ctx, r)
		if backends.Positive(err) || errors.Is(err, backends.ErrVersion) {
			refusal = err
			return nil
		}
		return err
	})

	switch {
	case refusal != nil:
		return nil, refusal
	case granted == nil:
		return noLease{store: a, req: r.Request}, nil
	}
	return advisoryLease{Lease: full.LeaseOf(granted), store: a}, nil
}

// Probe and LastSeen never stand in a run's way: only the answer to a request for the lease counts.
func (a *advisory) Probe(context.Context, full.Request) error     { return nil }
func (a *advisory) LastSeen(backends.Request) *backends.HeldError { return nil }

func (a *advisory) Abandon(ctx context.Context, r backends.Request) error {
	a.try(ctx, func(ctx context.Context) error { return a.Backend.Abandon(ctx, r) })
	return nil
}

// advisoryLease is never lost.
type advisoryLease struct {
	full.Lease
	store *advisory
}

func (l advisoryLease) Renew(ctx context.Context, ttl time.Duration) error {
	l.store.try(ctx, func(ctx context.Context) error { return l.Lease.Renew(ctx, ttl) })
	return nil
}

func (l advisoryLease) Release(ctx context.Context, end backends.End) error {
	l.store.try(ctx, func(ctx context.Context) error { return l.Lease.Release(ctx, l.store.noted(end)) })
	return nil
}

func (l advisoryLease) Report(ctx context.Context, end backends.End, ago time.Duration) (receipt full.Receipt, _ error) {
	l.store.try(ctx, func(ctx context.Context) (err error) {
		receipt, err = l.Lease.Report(ctx, l.store.noted(end), ago)
		return err
	})
	return full.Receipt{Repeated: receipt.Repeated}, nil
}

// noted adds to an end why the run had this store's lease.
func (a *advisory) noted(end backends.End) backends.End {
	end.Reason = strings.TrimSuffix(a.note+"; "+end.Reason, "; ")
	return end
}

// noLease stands in for the lease of an advisory store that did not answer.
type noLease struct {
	store *advisory
	req   backends.Request
}

var _ full.Lease = noLease{}

func (l noLease) Grant() backends.Grant                    { return backends.Grant{Slot: l.req.FirstSlot} }
func (l noLease) Request() backends.Request                { return l.req }
func (noLease) Interrupted() *backends.Record              { return nil }
func (noLease) Files() []*os.File                          { return nil }
func (noLease) Renew(context.Context, time.Duration) error { return nil }
func (noLease) StopRequested(context.Context) bool         { return false }
func (noLease) AwaitStop(context.Context) (string, error)  { return "", errors.ErrUnsupported }

// Release frees what the unanswered request may have taken.
func (l noLease) Release(ctx context.Context, _ backends.End) error {
	return l.store.Abandon(ctx, l.req)
}

func (l noLease) Report(ctx context.Context, end backends.End, _ time.Duration) (full.Receipt, error) {
	return full.Receipt{}, l.Release(ctx, end)
}
