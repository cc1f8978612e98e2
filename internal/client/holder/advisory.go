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
	"github.com/lockrun/lockrun/internal/dial"
	"github.com/lockrun/lockrun/internal/full"
)

// Advisory wraps store so that it can still refuse a run, but its failures are ignored. Use [Combine] to join it to
// the required stores.
//
// A fallback store is advisory while the main store is available. Holding its lease ensures mutual exclusion with runs that
// have fallen back. note is added to the reason of each record, and onFailure is called for the first failure.
func Advisory(store full.Backend, note string, onFailure func(error)) full.Backend {
	return &advisory{Backend: store, note: note, onFailure: onFailure}
}

type advisory struct {
	full.Backend
	note      string
	onFailure func(error)
	reported  sync.Once
}

// advisoryTime is the minimum time allowed for two steps, which get about half each: acquiring the fallback store's lease, and
// confirming the other leases. Without this minimum, a slow main store could use up the timeout, and the job could overlap
// with a run that holds only the fallback's lease.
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

// try sends a request to the optional (advisory) store. The request gets half of the time remaining in ctx, which leaves the
// other half for the required stores.
func (a *advisory) try(ctx context.Context, request func(context.Context) error) {
	// DNS lookups must not extend this request, because the leases in the other stores could expire in the meantime.
	half, cancel := share(dial.LimitAllowance(ctx, 0), 2)
	defer cancel()

	if err := request(half); isUnanswered(err) && ctx.Err() == nil {
		a.reported.Do(func() { a.onFailure(err) })
	}
}

func (a *advisory) Acquire(ctx context.Context, r full.Request) (backends.Lease, error) {
	var granted backends.Lease
	var refusal error

	r.Caution = backends.Caution{} // only the required stores may delay a run after an outage

	a.try(ctx, func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, r.TTL/4) // the leases already granted are not being renewed yet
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

// Probe and LastSeen never report a blocker. An advisory store can refuse a run only in Acquire.
func (a *advisory) Probe(context.Context, full.Request) error     { return nil }
func (a *advisory) LastSeen(backends.Request) *backends.HeldError { return nil }

func (a *advisory) Abandon(ctx context.Context, r backends.Request) error {
	a.try(ctx, func(ctx context.Context) error { return a.Backend.Abandon(ctx, r) })
	return nil
}

// advisoryLease is a lease from an advisory store. It suppresses errors, so losing it never stops the job.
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

// noted prefixes end.Reason with the note that explains why the run held this store's lease.
func (a *advisory) noted(end backends.End) backends.End {
	end.Reason = strings.TrimSuffix(a.note+"; "+end.Reason, "; ")
	return end
}

// noLease is a placeholder for the lease of an advisory store that did not respond.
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

// Release releases any lease that the failed request may have created.
func (l noLease) Release(ctx context.Context, _ backends.End) error {
	return l.store.Abandon(ctx, l.req)
}

func (l noLease) Report(ctx context.Context, end backends.End, _ time.Duration) (full.Receipt, error) {
	return full.Receipt{}, l.Release(ctx, end)
}
