// Package lock runs a Go function under a lockrun lease. A service and a crontab line that use the same store and key exclude
// each other, and share one history.
//
// Go cannot kill a function. If the lease cannot be renewed, [Client.Run] cancels the function's context a grace before another
// holder can start. The function must return within that time, or hand its [Token] to the systems that it writes to, so that
// they can reject a stale one.
package lock

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/reopen"
	"github.com/lockrun/lockrun/lease"
)

// The errors of [Client.Run]. Test for them with [errors.Is]. If the function calls Run itself and returns that error, they
// speak of the inner function; [Skipped] tells the two apart.
var (
	// ErrHeld means that the function was not called, because another run has one of its keys, one of them is paused, or
	// no attempt is left. [errors.As] finds a [*backends.HeldError] with the details, unless an enclosing run has the key.
	ErrHeld = errors.New("skipped")

	// ErrDone means that the function was not called, because its tick or run id has already succeeded.
	ErrDone = errors.New("done")

	// ErrUnavailable means that the function was not called, because the store gave no certain answer. It is never a skip.
	ErrUnavailable = errors.New("unavailable")

	// ErrLost means that an operator broke the lease, or that the function was cancelled because the lease could not be kept.
	// The run does not count as a success.
	ErrLost = backends.ErrLost

	// ErrStopped means that lockrun stop, or a run with --replace, has asked the run to end. It does not count as a success.
	ErrStopped = errors.New("stopped")

	// ErrUnrecorded means that the function has returned, but the store did not confirm the release. The key stays taken until
	// the lease expires, and a tick or run id may then run again.
	ErrUnrecorded = errors.New("the release was not confirmed")
)

// Skipped reports whether [Client.Run] has returned [ErrHeld] or [ErrDone] without calling its function. An outage is never a
// skip, and neither is a function that returns the skip of an inner Run.
func Skipped(err error) bool {
	_, called := errors.AsType[*innerSkip](err)
	refused := errors.Is(err, ErrHeld) || errors.Is(err, ErrDone)

	return refused && !called
}

// innerSkip marks a skip that a function has returned. That function has run, and may have done half of its work.
type innerSkip struct{ error }

func (e *innerSkip) Unwrap() error { return e.error }

// connections is how many connections a client has at most to each server of its store.
const connections = 10

// Client uses one store. It is safe for concurrent use. All its runs share at most 10 connections to each server, and
// renewals go before other requests. While a release goes unanswered, the client opens one more connection.
type Client struct {
	store  full.Backend
	stores *storeset.Set // that store alone

	host string // only shown to people
	pid  int
}

// Open returns a client for the store at url, written as for lockrun --backend. driver is the Open function of that store's
// package, so a program links only the stores that it imports. Open does not use the network, and refuses another store's URL.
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

	c := &Client{store: full.Of(reopen.Enable(lease.New(store, options), again)), pid: os.Getpid()}
	c.stores = storeset.New(storeset.Opened(storeset.Backend, c.store))
	c.host, _ = os.Hostname()

	return c, nil
}

// Close frees the connections. Call it after the last Run has returned.
func (c *Client) Close() error { return c.store.Close() }

// Run takes the lease of key, calls fn while renewing it, and releases it. It returns fn's error, joined with any of its own.
//
// fn's context ends with ctx, when the lease is about to be lost, or when somebody stops the run; [context.Cause] says which.
// The lease is renewed until fn returns, even after that. A panic of fn is recorded as a failure, and goes on.
//
// A deadline of ctx is a timeout: if fn fails after it, the run has timed out, and no [Standby] repeats it. A cancellation is
// a shutdown of this host: if fn fails after that, a standby takes over.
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
		return fmt.Errorf("%w: %q is held by the run that this one is part of; give the inner one another key", ErrHeld, nested.Key)
	}

	switch e.Exit {
	case run.Interrupted:
		return errors.Unwrap(e.Refusal) // that of the context
	case run.Skipped:
		return fmt.Errorf("%w: %w", ErrHeld, e.Refusal)
	case run.Done:
		return fmt.Errorf("%w: %w", ErrDone, e.Refusal)
	case run.Unavailable, run.Internal:
		return fmt.Errorf("%w: %w", ErrUnavailable, e.Refusal)
	}
	return e.Refusal
}
