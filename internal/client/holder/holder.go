// Package holder is the holder's side of a lease. It asks for it, waits, renews it, knows until when it can be trusted, and
// releases it, on one store or several. The command and package lock share it.
//
// It knows nothing of flags, messages or processes. In particular it never stops the work: it publishes [Deadlines], and the
// caller enforces them alone, so that no store can delay that.
package holder

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/backoff"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/client/waiting"
	"github.com/lockrun/lockrun/internal/dial"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/panics"
)

// Forever is a wait without a limit.
const Forever = waiting.Forever

// Options say how to get and keep a lease. The zero value does not wait, and derives the rest from the TTL.
type Options struct {
	Wait    time.Duration // for a key that is held or paused
	Standby time.Duration // the same, if the holder has our run id

	With []Key // further keys, which are taken together with the request's own; see CheckKeys

	Heartbeat time.Duration
	Grace     time.Duration // the time that the work gets to stop

	// CatchUp is for how long a later start would make up for this run's tick. See [Lease.Release].
	CatchUp time.Duration

	// Timeout limits one request, including its retries. If it is set, and neither Standby nor CatchUp is, it also limits a
	// release that would be tried for longer.
	Timeout time.Duration

	// Spent is how much of that timeout the run has used just before, to read the store's clock or its history.
	Spent time.Duration

	// OnTerminal says that a person waits for the result, and is to hear of a mistake at once.
	OnTerminal bool

	// OnWait is called when a wait begins, and then every minute. It may be nil.
	OnWait func(*backends.HeldError)

	// OnOutage is called once if the store goes down during a wait. It may be nil.
	OnOutage func(error)

	// See full.Request. They may be nil.
	OnFront, OnFree func()
	OnCrash         func(backends.Record)

	// Continues says that the caller runs the work even if the store is down. So an outage ends the wait, but only once the lease
	// or pause that was in the way must be over. If the wait is over first, the answer is waiting.ErrLastSeen.
	Continues bool

	// Others are the job's stores besides the first. Each has a [Veto] before every request for the lease.
	Others []full.Backend

	// Clock is that of the deadlines. If it is nil, that is the boot clock.
	Clock func() time.Duration

	// AwaitingStore sets these.
	started, nextTick time.Duration // see waiting.Run
	onDown            func(error)
	contact           *contact // shared by all requests of the run, from the first
}

func (o Options) timeout() time.Duration {
	if o.Timeout == 0 {
		return backends.DefaultTimeout
	}
	return o.Timeout
}

// Now reads the clock.
func (o Options) Now() time.Duration {
	if o.Clock != nil {
		return o.Clock()
	}
	return boottime.Now()
}

// request returns r with what the options add to it.
func (o Options) request(r backends.Request) full.Request {
	return full.Request{Request: r, ShowsPlace: o.OnWait != nil, OnFront: o.OnFront, OnFree: o.OnFree, OnCrash: o.OnCrash}
}

// ErrNoAnswer means that a call to a store did not return.
var ErrNoAnswer = errors.New("the store did not answer in time")

// Call calls f, and returns soon after ctx has ended or the limit has passed, even if a client library hangs. A panic becomes
// an error.
func Call[T any](ctx context.Context, limit time.Duration, f func(context.Context) (T, error)) (T, error) {
	ctx, cancel := dial.WithTimeout(ctx, limit)
	defer cancel()

	return detached(ctx, 100*time.Millisecond, f)
}

// Retry is Call for a request that is repeated until it is answered.
func Retry[T any](ctx context.Context, limit time.Duration, f func(context.Context) (T, error)) (T, error) {
	return Call(ctx, limit, func(ctx context.Context) (value T, err error) {
		err = backends.UntilAnswered(ctx, func() error {
			value, err = f(ctx)
			return err
		})
		return value, err
	})
}

// persist is Retry for a request about a lease that the store has granted. Then no error is a typing mistake, and any may
// be over in a moment. So it also repeats those that Retry takes for permanent, once a second.
func retryAnyError[T any](ctx context.Context, limit time.Duration, f func(context.Context) (T, error)) (T, error) {
	return Call(ctx, limit, func(ctx context.Context) (value T, why error) {
		for {
			err := backends.UntilAnswered(ctx, func() (err error) {
				value, err = f(ctx)
				return err
			})
			if why == nil || !errors.Is(err, context.DeadlineExceeded) { // the last try often just times out
				why = err
			}

			if !isUnanswered(err) || !backends.Sleep(ctx, backoff.Limit(ctx, time.Second)) {
				return value, why
			}
		}
	})
}

// detached calls f in the background. Once ctx has ended it waits only for the slack, since f's own error would explain more.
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

// growStack gives a new goroutine the stack that a request needs. To double it three times, deep in the request, would
// take an eighth of a short run's time.
//
//go:noinline
func growStack() {
	var room [10 << 10]byte
	runtime.KeepAlive(&room)
}

// Close closes a store, and gives up after a second. It releases nothing.
func Close(store full.Backend) {
	_, _ = Call(context.Background(), time.Second, func(context.Context) (struct{}, error) {
		return struct{}{}, store.Close()
	})
}
