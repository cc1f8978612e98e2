package holder

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/waiting"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// composite holds the logic for a run that needs more than one lease: one in each store
// (stores.go), or one on each key (keys.go). Each store or key is called a part. The run acquires
// the leases of all parts, or of none.
//
// Until all parts have granted their leases, the job might not start, so the leases are marked as
// provisional. A provisional lease has a short TTL in case this host dies, and a competing run that
// finds one retries instead of skipping the job. When all leases have been granted, a renewal turns
// them into normal leases. If one is refused, the others are released, so a run never holds one
// lease while it waits for another.
//
// The fencing token, status and history come from parts[0]. Only one run may use a value of this
// type at a time.
type composite struct {
	core.Backend // parts[0]
	parts        []core.Backend
	concurrent   bool         // the parts may be requested concurrently, in any order
	refuser      atomic.Int32 // the index of the part that was refused most recently
}

// share returns a context with 1/n of the time remaining in ctx, so that an unresponsive store
// leaves time for the others.
func share(ctx context.Context, n int) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return dial.WithTimeout(ctx, time.Until(deadline)/time.Duration(n))
}

// provisionalTTL returns the initial TTL to use when a run needs several leases. The TTL is just
// long enough to keep one lease valid while the run acquires the rest.
func provisionalTTL(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return backends.DefaultTimeout
	}
	return max(time.Until(deadline), 0) + time.Second
}

// concurrently calls do in parallel for each index below n, and returns the errors by index.
func concurrently(n int, do func(i int) error) []error {
	errs := make([]error, n)
	_ = parallel.Each(n, func(i int) error {
		defer panics.Catch(func(bug error) { errs[i] = bug })

		errs[i] = do(i)
		return nil
	})

	return errs
}

// releaseEach releases a run's n leases by calling `do` with each index, and returns the errors by
// index. Unless concurrent is true, it releases them in reverse order of acquisition, so that a
// waiting run that acquires the first lease finds the others already free.
func releaseEach(ctx context.Context, n int, concurrent bool, do func(ctx context.Context, i int) error) []error {
	if concurrent {
		return concurrently(n, func(i int) error { return do(ctx, i) })
	}

	errs := make([]error, n)
	for i := n - 1; i >= 0; i-- {
		ctx, cancel := share(ctx, i+1)
		errs[i] = do(ctx, i)
		cancel()
	}
	return errs
}

// confirm completes an acquisition by combining the granted leases into one.
//
// The leases in granted[:provisional] were acquired with a short TTL, so confirm renews them to the
// full TTL. If one has already expired, confirm returns an error, and the caller must retry the
// acquisition.
func (c *composite) confirm(ctx context.Context, r backends.Request, granted []core.Lease, provisional int) (backends.Lease, error) {
	held := &leases{concurrent: c.concurrent}
	for i, lease := range granted {
		part := heldIn{Lease: lease}
		if !c.concurrent {
			part.store = c.parts[i].Name()
		}
		held.all = append(held.all, part)
	}

	if r.Provisional > 0 { // this lease is part of a larger composite lease, which will confirm it
		return held, nil
	}

	if hasAdvisoryPart(held) { // acquiring the fallback store's lease may have used up the time in ctx
		var cancel context.CancelFunc
		ctx, cancel = withAtLeast(ctx, advisoryTime/2)
		defer cancel()
	}

	errs := concurrently(provisional, func(i int) error {
		err := granted[i].Renew(ctx, r.TTL)
		if errors.Is(err, backends.ErrLost) {
			return &backends.Error{Op: "take the lease", Backend: c.parts[i].Name(),
				Err: errors.New("the lease expired before all keys and stores were locked")}
		}
		return err
	})
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	return held, nil
}

// refused handles a refusal from c.parts[i], one of the run's stores or keys. It releases the run's
// other leases, and saves i so that Wait can wait in the queue of the part that refused. If the run
// gives up instead, the refusal is recorded in c.parts[0], which holds the job's history.
func (c *composite) refused(ctx context.Context, r core.Request, i int, refusal error) error {
	c.refuser.Store(int32(i))

	others := &composite{parts: slices.Delete(slices.Clone(c.parts), i, i+1), concurrent: c.concurrent}
	_ = abandon(others, r.Request, quickAbandon) // if this fails, the provisional leases expire

	// If the run is giving up, record the refusal in the job's history. Invalid requests are not
	// recorded, and neither are runs on a host that is drained for maintenance.
	recordable := !core.IsDrained(refusal) && !errors.As(refusal, new(*backends.UsageError))
	if i > 0 && endsRun(r.Request, refusal) && recordable {
		_ = c.Record(ctx, r.Refused(refusal, time.Time{})) // best effort: the run is refused either way
	}
	return refusal
}

// endsRun reports whether the run must give up after the store has refused the request r. It must
// if the refusal is permanent, or if the key is busy and r was the run's last try.
func endsRun(r backends.Request, refusal error) bool {
	kind := waiting.KindOf(refusal)
	return kind == waiting.Final || (kind == waiting.Taken && r.Last)
}

// waitingAt returns the element of c.parts that most recently refused the run a lease.
func (c *composite) waitingAt() core.Backend { return c.parts[c.refuser.Load()] }

// Enqueue joins the queue of the store or key that refused the run.
func (c *composite) Enqueue(ctx context.Context, r backends.Request) (int64, error) {
	return c.waitingAt().Enqueue(ctx, r)
}

// LastSeen returns the lease or pause that was last seen blocking the run, or nil.
func (c *composite) LastSeen(r backends.Request) *backends.HeldError {
	return c.waitingAt().LastSeen(r)
}

// Abandon releases all of the run's leases without adding a record to the history.
func (c *composite) Abandon(ctx context.Context, r backends.Request) error {
	return errors.Join(releaseEach(ctx, len(c.parts), c.concurrent, func(ctx context.Context, i int) error {
		return c.parts[i].Abandon(ctx, r)
	})...)
}

// CloseIdleConnections closes the idle connections of every backend in c.parts.
func (c *composite) CloseIdleConnections() {
	for _, part := range c.parts {
		part.CloseIdleConnections()
	}
}
