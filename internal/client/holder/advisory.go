package holder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/waiting"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/refusal"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/reword"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// Advisory makes a store optional: the store can still refuse a run, for example because the key is
// held, but if it is unavailable the run continues without it. Use [Combine] to join the result to
// the required stores.
//
// Advisory is used for the fallback store while the main store is available. The run still tries to
// lock the fallback store, to avoid overlapping with a host that cannot reach the main store and
// locks only the fallback.
//
// note is prepended to the reason in each run record. onFailure is called the first time that the
// store fails.
func Advisory(store core.Backend, note string, onFailure func(error)) core.Backend {
	return &advisory{Backend: store, note: note, onFailure: onFailure}
}

type advisory struct {
	core.Backend
	note      string
	onFailure func(error)
	reported  sync.Once

	sightings    sync.Map                      // by owner, the *core.Sightings of this store; see remembering
	failingSince atomic.Pointer[time.Duration] // by boottime.Now; nil if the latest Acquire got a response

	passwordRejected atomic.Bool
}

// advisoryTime is the minimum time allowed for acquiring the lease in the optional fallback store,
// even if a slow main store has used up the timeout. Otherwise the job would start without that
// lease, and could overlap with a run that holds a lease only in the fallback store.
//
// About half of the time is for the request itself. The rest is for renewing the run's other leases
// afterwards.
const advisoryTime = 2500 * time.Millisecond

func isAdvisory(store core.Backend) bool {
	_, ok := store.(*advisory)
	return ok
}

func hasAdvisoryPart(l core.Lease) bool {
	switch l := l.(type) {
	case advisoryLease, noLease:
		return true
	case *leases:
		return slices.ContainsFunc(l.all, func(part heldIn) bool { return hasAdvisoryPart(part.Lease) })
	}
	return false
}

// holdsAdvisory reports whether an optional store has granted a part of l.
func holdsAdvisory(l core.Lease) bool {
	if l, isCombined := l.(*leases); isCombined {
		return slices.ContainsFunc(l.all, func(part heldIn) bool { return holdsAdvisory(part.Lease) })
	}
	_, isGranted := l.(advisoryLease)
	return isGranted
}

// withAtLeast extends the deadline of ctx so that at least d remains. A cancellation of ctx still
// applies.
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

// try sends a request to the optional (advisory) store. The request gets half of the time remaining
// in ctx, which leaves the other half for the required stores.
func (a *advisory) try(ctx context.Context, request func(context.Context) error) {
	// Do not extend the timeout for slow DNS lookups, because the run's leases in the other stores
	// could expire in the meantime.
	half, cancel := share(dial.LimitAllowance(ctx, 0), 2)
	defer cancel()

	err := request(half)
	if errors.Is(err, backends.ErrLogin) {
		a.passwordRejected.Store(true)
	}
	if isUnanswered(err) && ctx.Err() == nil {
		a.reported.Do(func() { a.onFailure(err) })
	}
}

func (a *advisory) Acquire(ctx context.Context, r core.Request) (backends.Lease, error) {
	var granted backends.Lease
	var refused error

	r.Caution = backends.Caution{} // only the required stores may delay a run after an outage
	r = a.remembering(r)

	// Allow a rejected password one more attempt before withoutResponse gives up on this store.
	if seen, since := r.Sightings.Blocker(), a.failingSince.Load(); seen != nil && since != nil {
		ctx = backoff.WithDeadline(ctx, *since+seen.Left-boottime.Now())
	}

	a.try(ctx, func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, r.TTL/4) // the leases already granted are not being renewed yet
		defer cancel()

		granted, err = a.Backend.Acquire(ctx, r)
		if backends.IsRefusal(err) || errors.Is(err, backends.ErrVersion) {
			refused = err
			return nil
		}
		return err
	})

	if granted == nil && refused == nil {
		return a.withoutResponse(r)
	}

	a.failingSince.Store(nil)
	if refused != nil {
		return nil, refused
	}
	return advisoryLease{Lease: core.LeaseOf(granted), store: a}, nil
}

// withoutResponse lets the run continue without this store's lease, unless the run has seen another
// run's lease there that may still be valid.
func (a *advisory) withoutResponse(r core.Request) (backends.Lease, error) {
	now := boottime.Now()
	a.failingSince.CompareAndSwap(nil, &now)
	since := cmp.Or(a.failingSince.Load(), &now)

	switch seen := r.Sightings.Blocker(); {
	case seen == nil, seen.Paused, now >= *since+seen.Left:
		return noLease{store: a, req: r.Request}, nil
	case r.Last, r.JobGivesUp: // the run does not count as skipped, because the key may in fact be free
		why := fmt.Sprintf("the fallback store %s is unavailable, and the job on %s may still hold its lock there", a.Name(), seen.Holder)
		return nil, reword.Wrap(why, waiting.ErrLastSeen)
	default:
		return nil, new(*seen)
	}
}

// remembering keeps this store's leases apart from the run's other sightings, so that they do not
// delay the switch to this store if a required store fails. This store then refuses the run itself.
func (a *advisory) remembering(r core.Request) core.Request {
	own, _ := a.sightings.LoadOrStore(r.Owner, new(core.Sightings))
	if r.Sightings != nil {
		r.Sightings.Of(own, onlyReservation{own.(*core.Sightings)})
	}

	r.Sightings = own.(*core.Sightings)
	return r
}

// onlyReservation lets a standby learn that its tick has started in the fallback store.
type onlyReservation struct{ *core.Sightings }

func (onlyReservation) Blocker() *backends.HeldError { return nil }

// isLasting reports whether the refusal err can block a run for long. It is false for the brief
// refusals that runs cause each other in a required store while they all wait for the fallback.
func isLasting(err error) bool {
	held, ok := errors.AsType[*backends.HeldError](err)
	return ok && !held.Transient && held.Cause.Kind != refusal.Waiter
}

func (a *advisory) Wait(ctx context.Context, r core.Request) error {
	return a.Backend.Wait(ctx, a.remembering(r))
}

// Probe always returns nil, as if the key were free. If the key is held in this store, the run finds
// out only when it calls Acquire.
func (a *advisory) Probe(context.Context, core.Request) error { return nil }

func (a *advisory) Abandon(ctx context.Context, r backends.Request) error {
	a.try(ctx, func(ctx context.Context) error { return a.Backend.Abandon(ctx, r) })
	return nil
}

// advisoryLease is a lease from an optional store. Its methods suppress errors, so losing this
// lease never stops the job.
type advisoryLease struct {
	core.Lease
	store *advisory
}

func (l advisoryLease) Renew(ctx context.Context, ttl time.Duration) error {
	l.store.try(ctx, func(ctx context.Context) error { return l.Lease.Renew(ctx, ttl) })
	return nil
}

func (l advisoryLease) Release(ctx context.Context, end backends.End) error {
	l.store.try(ctx, func(ctx context.Context) error { return l.Lease.Release(ctx, Noted(end, l.store.note)) })
	return nil
}

func (l advisoryLease) Report(ctx context.Context, end backends.End, ago time.Duration) (receipt core.Receipt, _ error) {
	l.store.try(ctx, func(ctx context.Context) (err error) {
		receipt, err = l.Lease.Report(ctx, Noted(end, l.store.note), ago)
		receipt.Unanswered = isUnanswered(err)
		return err
	})
	return core.Receipt{Repeated: receipt.Repeated, Duplicate: receipt.Duplicate, Unanswered: receipt.Unanswered,
		PasswordRejected: l.store.passwordRejected.Load()}, nil
}

// Noted returns end with note prepended to its Reason. The note explains to readers of the history
// why the run used an optional store.
func Noted(end backends.End, note string) backends.End {
	end.Reason = strings.TrimSuffix(note+"; "+end.Reason, "; ")
	return end
}

// noLease is a placeholder lease. It lets a run continue when an optional store does not respond to
// the lease request.
type noLease struct {
	store *advisory
	req   backends.Request
}

var _ core.Lease = noLease{}

func (l noLease) Grant() backends.Grant                    { return backends.Grant{Slot: l.req.FirstSlot} }
func (l noLease) Request() backends.Request                { return l.req }
func (noLease) Interrupted() *backends.Record              { return nil }
func (noLease) Announced() bool                            { return false }
func (noLease) Files() []*os.File                          { return nil }
func (noLease) Syncers() []backends.Syncer                 { return nil }
func (noLease) Renew(context.Context, time.Duration) error { return nil }
func (noLease) StopRequested(context.Context) bool         { return false }
func (noLease) AwaitStop(context.Context) (string, error)  { return "", errors.ErrUnsupported }

// Release cleans up after a lease request that got no response, because the store may have granted
// the lease anyway.
func (l noLease) Release(ctx context.Context, _ backends.End) error {
	return l.store.Abandon(ctx, l.req)
}

func (l noLease) Report(ctx context.Context, end backends.End, _ time.Duration) (core.Receipt, error) {
	err := l.Release(ctx, end)
	return core.Receipt{PasswordRejected: l.store.passwordRejected.Load()}, err
}
