// Package holder implements the client side of a lease. It acquires, renews and releases the lease
// on one or more stores, and tracks how long the lease is valid. It is shared by the lockrun CLI
// and the Go API in package lock.
//
// The package does not deal with flags, messages or processes, and never stops the job. It
// publishes [Deadlines], which the caller enforces independently, so that a slow store cannot delay
// stopping the job.
package holder

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/waiting"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// Forever is the duration that means "wait indefinitely".
const Forever = waiting.Forever

// Options configure how a lease is acquired and renewed. The zero value does not wait, and derives
// Heartbeat and Grace from the TTL.
type Options struct {
	Wait    time.Duration // how long to wait for a key that is held or paused
	Standby time.Duration // how long to wait if the holder has the same run id

	With []Key // additional keys to acquire together with the request's key; see CheckKeys

	Heartbeat time.Duration
	Grace     time.Duration // how long the job has to stop before it is killed

	// CatchUp is the value of --catch-up: how far back a later run looks for ticks that did not
	// complete. It also extends the time for which [Lease.Release] retries writing the job's
	// result, because a later run that finds no result could repeat the job.
	CatchUp time.Duration

	MissedTick time.Time // see core.Request

	// Timeout limits one store request, including its retries. Zero selects the default.
	//
	// Releasing a lease can be retried for longer, because another host might rerun the job if its
	// result is missing. This applies only if Standby or CatchUp is set, or if Timeout is zero.
	Timeout time.Duration

	// Spent is the part of Timeout that the run has already used to read the store's clock or
	// history.
	Spent time.Duration

	// OnTerminal means that the run is interactive, so configuration errors are reported
	// immediately instead of being retried.
	OnTerminal bool

	// OnWait is called when a wait begins, and then every minute. It may be nil.
	OnWait func(*backends.HeldError)

	// OnBusy is called for each refusal after which the run waits. It may be nil.
	OnBusy func(context.Context, *backends.HeldError)

	// OnOutage is called once if the store goes down during a wait. It may be nil.
	OnOutage func(error)

	// These optional callbacks are passed on in core.Request, which documents them.
	OnFront, OnFree func()
	OnCrash         func(backends.Record)

	// Continues is true if the caller will start the job even when the store is unavailable
	// (--on-unavailable run or fallback).
	//
	// Even then, an outage does not let the run bypass a lease or pause that was already blocking
	// it. Acquire waits until that lease or pause is due to expire. If the run may not wait that
	// long, Acquire returns waiting.ErrLastSeen, and the job must not start.
	Continues bool

	MayOverlap bool // see core.Request.MayOverlap

	// Others lists the job's stores except the first. Before every lease request, [Veto] checks
	// them for a pause or an earlier success of the run id.
	Others []core.Backend

	// Clock is the time source for deadlines. The default is the boot clock.
	Clock func() time.Duration

	// AwaitingStore sets the following fields.
	started, nextTick time.Duration // when the wait for the store began, and when the next scheduled run is due
	onDown            func(error)
	contact           *contact // the store's observed availability, shared by all requests of the run
}

func (o Options) timeout() time.Duration {
	if o.Timeout == 0 {
		return backends.DefaultTimeout
	}
	return o.Timeout
}

// Now returns the current time from o.Clock, or from boottime.Now if o.Clock is nil.
func (o Options) Now() time.Duration {
	if o.Clock != nil {
		return o.Clock()
	}
	return boottime.Now()
}

// request returns r extended with the internal fields from o.
func (o Options) request(r backends.Request) core.Request {
	return core.Request{Request: r, ShowsPlace: o.OnWait != nil, MayOverlap: o.MayOverlap, MissedTick: o.MissedTick,
		Grace: o.Grace, OnFront: o.OnFront, OnFree: o.OnFree, OnCrash: o.OnCrash}
}

// ErrNoAnswer means that a call to a store did not return.
var ErrNoAnswer = errors.New("the store did not respond in time")

// Call calls f, and returns soon after ctx has ended or the limit has passed, even if a client
// library hangs. A panic becomes an error.
func Call[T any](ctx context.Context, limit time.Duration, f func(context.Context) (T, error)) (T, error) {
	ctx, cancel := dial.WithTimeout(ctx, limit)
	defer cancel()

	return detached(ctx, 100*time.Millisecond, f)
}

// Retry is like Call, but retries f after temporary failures.
func Retry[T any](ctx context.Context, limit time.Duration, f func(context.Context) (T, error)) (T, error) {
	return Call(ctx, limit, func(ctx context.Context) (value T, err error) {
		err = retry.UntilAnswered(ctx, func() error {
			value, err = f(ctx)
			return err
		})
		return value, err
	})
}

// retryAnyError is like Retry, but also retries errors that are classified as permanent, once a
// second. Use it after a lease has been granted: the configuration is then known to work, so any
// error may be temporary.
func retryAnyError[T any](ctx context.Context, limit time.Duration, f func(context.Context) (T, error)) (T, error) {
	return Call(ctx, limit, func(ctx context.Context) (value T, why error) {
		for {
			err := retry.UntilAnswered(ctx, func() (err error) {
				value, err = f(ctx)
				return err
			})
			if why == nil || !errors.Is(err, context.DeadlineExceeded) { // prefer an earlier, more specific error to a final timeout
				why = err
			}

			if !isUnanswered(err) || !retry.Sleep(ctx, backoff.Limit(ctx, time.Second)) {
				return value, why
			}
		}
	})
}

// detached calls f in a goroutine and returns its result. After ctx ends, it waits up to slack
// longer before returning ErrNoAnswer, because f's own error is usually more informative.
func detached[T any](ctx context.Context, slack time.Duration, f func(context.Context) (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	results := make(chan result, 1)

	go func() {
		defer panics.Catch(func(bug error) { results <- result{err: bug} })
		growStack()
		value, err := f(ctx)
		results <- result{value, err}
	}()

	select {
	case r := <-results:
		return r.value, r.err
	case <-ctx.Done():
	}

	select {
	case r := <-results:
		return r.value, r.err
	case <-time.After(slack):
		return *new(T), ErrNoAnswer
	}
}

// growStack grows a new goroutine's stack to the size that a request needs. Otherwise the runtime
// would double the stack three times during the request, which takes an eighth of a short run's
// time.
//
//go:noinline
func growStack() {
	var room [10 << 10]byte
	runtime.KeepAlive(&room)
}

// Close closes a store, waiting at most a second. It does not release any lease.
func Close(store core.Backend) {
	_, _ = Call(context.Background(), time.Second, func(context.Context) (struct{}, error) {
		return struct{}{}, store.Close()
	})
}
