// Package lock runs a Go function under a distributed lock. The lock is a lease: it expires unless
// it is renewed. A Go service and a lockrun command that use the same store and key (lock name)
// exclude each other and share one history.
//
// Go cannot kill a running function. If the lease cannot be renewed, [Client.Run] cancels the
// function's context one [Grace] period before another holder can acquire the key. The function
// must either return within that period, or pass its fencing [Token] to the systems that it writes
// to, so that they can reject stale writes.
package lock

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/reopen"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/lease"
)

// Errors returned by [Client.Run]. Test for them with [errors.Is].
//
// If the function passed to Run calls Run again and returns that call's error, errors.Is cannot
// tell which of the two calls failed. Use [Skipped] to test whether the outer call was skipped.
var (
	// ErrHeld means that the function was not called, because a requested key is held by another
	// run or is paused, or because the [Attempts] limit was reached. For the details, use
	// [errors.As] with a [*backends.HeldError]. The error contains no HeldError if Run was called
	// from inside another Run that holds the same key.
	ErrHeld = errors.New("skipped")

	// ErrDone means that the function was not called, because a run with the same scheduled time or
	// run id has already succeeded.
	ErrDone = errors.New("done")

	// ErrUnavailable means that the function was not called, because the store neither granted nor
	// refused the lease, for example during an outage. [Skipped] returns false for this error.
	ErrUnavailable = errors.New("unavailable")

	// ErrLost means that an operator forcibly released the lease, or that the function was
	// cancelled because the lease could not be renewed. The run does not count as a success.
	ErrLost = backends.ErrLost

	// ErrStopped means that the function was cancelled by "lockrun stop" or by another run started
	// with --replace. The run does not count as a success.
	ErrStopped = errors.New("stopped")

	// ErrUnrecorded means that the function has returned, but the store did not confirm the release
	// of the lease. The release may still have been stored. If it was not, the key remains held
	// until the lease expires, after which the same scheduled time or run id may run again.
	ErrUnrecorded = errors.New("the store did not confirm that the lock was released")
)

// Skipped reports whether err means that [Client.Run] returned [ErrHeld] or [ErrDone] without
// calling its function. It returns false for a store outage. It also returns false if the function
// was called and returned ErrHeld or ErrDone from a nested Run.
func Skipped(err error) bool {
	_, called := errors.AsType[*innerSkip](err)
	refused := errors.Is(err, ErrHeld) || errors.Is(err, ErrDone)

	return refused && !called
}

// innerSkip wraps an ErrHeld or ErrDone that the user's function returned from a nested Run.
// Skipped returns false for the wrapped error, because the outer function did run and may have
// completed part of its work.
type innerSkip struct{ error }

func (e *innerSkip) Unwrap() error { return e.error }

// connections is the size of a Client's connection pool for each store server.
const connections = 10

// Client acquires leases from one store. It is safe for concurrent use. All its runs share at most
// 10 connections to each server, and lease renewals take priority over other requests. If a release
// request gets no response, the client temporarily opens one extra connection to retry it.
type Client struct {
	store  core.Backend
	stores *storeset.Set // a set whose only member is store

	host string // host name, for display only
	pid  int
}

// Open returns a client for the store at url, which has the same format as lockrun's --backend
// option. driver is the Open function of that store's package, so a program links only the stores
// that it imports. Open does not use the network. It returns an error if url does not match driver.
func Open(driver backends.OpenFunc, url string) (*Client, error) {
	u, err := backends.ParseURL(url)
	if err != nil {
		return nil, err
	}

	options := backends.Options{Timeout: backends.DefaultTimeout, Connections: connections}
	store, again, err := reopen.Open(driver, u, options)
	if err != nil {
		return nil, err
	}

	c := &Client{store: core.Of(reopen.Enable(lease.New(store, options), again)), pid: os.Getpid()}
	c.stores = storeset.New(storeset.Opened(storeset.Backend, c.store))
	c.host, _ = os.Hostname()

	return c, nil
}

// Close closes the client's connections. Call it after the last Run has returned.
func (c *Client) Close() error { return c.store.Close() }

// Run acquires the lease on key, calls fn while renewing the lease, and then releases the lease. It
// returns fn's error, joined with any error from Run itself.
//
// The context passed to fn is cancelled when ctx is done, when the lease is about to be lost, or
// when a stop is requested; [context.Cause] returns the reason. Even after cancellation, Run keeps
// renewing the lease until fn returns. If fn panics, Run records a failure and the panic
// propagates.
//
// If fn fails after ctx's deadline has passed, the run is recorded as timed out, and no [Standby]
// repeats it. If fn fails after ctx was cancelled, Run assumes that this host is shutting down, and
// a standby takes over.
func (c *Client) Run(ctx context.Context, key string, fn func(context.Context) error, options ...Option) error {
	spec, err := c.newSpec(key, options)
	if err != nil {
		return err
	}
	if outer := scopeOf(ctx); outer != nil {
		spec.Enclosure = outer
	}

	job := &function{fn: fn, shutdown: run.ContextShutdown{Context: ctx}}
	job.run = run.New(spec, c.stores, boottime.Now, &job.shutdown)
	job.ctx, job.cancel = context.WithCancelCause(ctx)
	defer job.cancel(nil)

	e := job.run.Do(job)
	if e.Refusal != nil {
		return refusalOf(e)
	}

	if Skipped(job.err) {
		job.err = &innerSkip{job.err}
	}

	own := job.errorOf(e)
	if own == nil || errors.Is(job.err, own) {
		return job.err
	}
	return errors.Join(own, job.err)
}

// refusalOf returns the error of a run that did not get its lease.
func refusalOf(e run.Ending) error {
	if nested, ok := errors.AsType[*run.NestedError](e.Refusal); ok {
		return fmt.Errorf("%w: %q is held by an enclosing call of Run; use a different key for the nested call", ErrHeld, nested.Key)
	}

	switch e.Exit {
	case run.Interrupted:
		return errors.Unwrap(e.Refusal) // the context's error
	case run.Skipped:
		return fmt.Errorf("%w: %w", ErrHeld, e.Refusal)
	case run.Done:
		return fmt.Errorf("%w: %w", ErrDone, e.Refusal)
	case run.Unavailable, run.Internal:
		return fmt.Errorf("%w: %w", ErrUnavailable, e.Refusal)
	}
	return e.Refusal
}
