package lease

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/replication"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/sys/panics"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// A release is a hedged request: if the store does not respond promptly, a second attempt runs
// concurrently on a new connection. The client cannot tell a dead connection from a slow server, so
// the first attempt keeps its whole timeout.
//
// Both attempts may reach the server. Each is a compare-and-swap of the key's document, so the
// later one conflicts and then finds the record of the earlier one, exactly like a retry after a
// lost response.

// hedgeDelay is the delay before a second, concurrent attempt to release a lease. It is capped at a
// third of the timeout.
const hedgeDelay = time.Second

var (
	errSuperseded   = backends.Permanent("the request to release the lease has already finished", "")
	errUnknownLease = backends.Permanent("the new connection reached a different store from the one that granted the lease", "")
)

// route is the store connection used by one attempt to release a lease.
type route struct {
	*backend
	minToken int64        // if the key's fencing token is below this, the connection leads to a different store
	over     *atomic.Bool // set once the release has finished; nil if there is only one attempt
}

// check returns an error if this attempt to release the lease must not write d, either because the
// release has already finished or because d comes from the wrong store.
func (r route) check(d *state.Document) error {
	switch {
	case r.over != nil && r.over.Load():
		return errSuperseded
	case d.Token < r.minToken:
		// This is not the store that granted the lease. For example, the kubeconfig may now select
		// another cluster.
		return errUnknownLease
	}
	return nil
}

// recorded is the result of a successful attempt to release a lease.
type recorded struct {
	d       *state.Document
	at      state.Moment
	ended   time.Time // when the job ended, by the store's clock
	receipt core.Receipt
	broken  *core.BrokenError
	output  string // the name that the run's record gives to the job's output
}

// outputName names the output of rec. It keeps a name that an earlier request has stored, because
// each request computes a slightly different end time.
func (r *recorded) outputName(rec backends.Record) string {
	r.output = cmp.Or(r.output, storage.OutputName(rec))
	return r.output
}

// releaseAttempt records a run's result in the key's document. It must be safe to call
// concurrently.
type releaseAttempt func(context.Context, route) (recorded, error)

// release calls attempt to record the run's result. If that call is slow, release may make a
// second, concurrent call on a new connection. It then cleans up using the connection that
// succeeded.
func (l *held) release(ctx context.Context, end backends.End, attempt releaseAttempt) (recorded, error) {
	ctx, cancel := context.WithCancel(replication.Track(ctx))
	defer cancel()

	result := attemptResult{via: l.b}
	if deadline, limited := ctx.Deadline(); limited && l.b.spare.open != nil && ctx.Err() == nil {
		result = (&hedge{held: l, attempt: attempt}).run(ctx, deadline)
	} else {
		result.recorded, result.err = attempt(ctx, route{backend: l.b})
	}

	if result.err != nil {
		return result.recorded, result.err
	}
	return result.recorded, l.finish(ctx, result.via, end, result.recorded)
}

type attemptResult struct {
	recorded
	via *backend
	err error
}

// hedge holds the state of one lease release, which starts a second, concurrent attempt if the
// first is slow.
type hedge struct {
	*held
	attempt releaseAttempt
	hedged  atomic.Bool // the second attempt has started
	over    atomic.Bool
}

// run starts the first attempt to release the lease, and starts a second attempt on a new
// connection if the first is slow. It returns the result of the first attempt, unless the second
// succeeds sooner. The connection that produced the result stays open until ctx ends, so that the
// caller can use it for cleanup.
func (h *hedge) run(ctx context.Context, deadline time.Time) attemptResult {
	defer h.over.Store(true)

	// Once this function has returned, cancelling ctx must not cancel the first release attempt.
	// That attempt may still be stuck on a dead connection after the second has succeeded. A
	// timeout makes the store client discard the connection, whereas after a cancellation the
	// client would reuse it.
	firstCtx, cancelFirst := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	detach := context.AfterFunc(ctx, func() {
		if time.Now().Before(deadline) {
			cancelFirst()
		}
	})
	defer detach()

	// The buffer is large enough that no sender blocks: each of the two attempts sends at most one
	// result, and the second attempt may also report a panic while closing its connection.
	results := make(chan attemptResult, 3)
	onPanic := func(bug error) { results <- attemptResult{err: bug} }

	second := time.AfterFunc(min(hedgeDelay, time.Until(deadline)/3), func() {
		defer panics.Catch(onPanic)
		h.second(ctx, results)
	})
	defer second.Stop()

	go func() {
		defer cancelFirst()
		defer panics.Catch(onPanic)
		results <- h.first(firstCtx)
	}()

	result := <-results
	panics.Resume(result.err)
	return result
}

// first makes the initial attempt to release the lease, using the existing connections. If it fails
// before the second attempt has started, it returns the error. If it fails later, it retries,
// because returning an error would cancel the second attempt.
func (h *hedge) first(ctx context.Context) attemptResult {
	result := attemptResult{via: h.b}

	err := retry.UntilAnswered(ctx, func() error {
		result.recorded, result.err = h.attempt(ctx, route{backend: h.b, over: &h.over})
		if !h.hedged.Load() || h.over.Load() {
			return nil
		}
		return result.err
	})
	if err != nil {
		result.err = err
	}
	return result
}

// second makes a second attempt to release the lease, on a new connection. It discards errors,
// because a server that rejects new connections may still respond to the first attempt.
func (h *hedge) second(ctx context.Context, results chan<- attemptResult) {
	via, err := h.b.spare.get()
	if err != nil {
		return
	}
	defer h.b.spare.put()
	h.hedged.Store(true)

	result := attemptResult{via: via}
	err = retry.UntilAnswered(ctx, func() (err error) {
		result.recorded, err = h.attempt(ctx, route{backend: via, minToken: h.slot.Token, over: &h.over})
		return err
	})
	if err == nil {
		results <- result
		<-ctx.Done()
	}
}
