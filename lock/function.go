package lock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/run"
)

// keepAfter is how long a function runs before its lease is looked after. Many return sooner, and then need no goroutines.
const keepAfter = 10 * time.Millisecond

// function is a Go function as the job of a run.
type function struct {
	run.Unprepared

	fn       func(context.Context) error
	run      *run.Run
	shutdown run.ContextShutdown

	ctx    context.Context // the function's
	cancel context.CancelCauseFunc

	watching sync.Once

	// stop is kept apart from ctx, so that it is known even if the caller has cancelled first.
	stop atomic.Pointer[stop]

	err error // the function's
}

// stop is why a function was told to return.
type stop struct {
	cause run.Cause
	err   error
}

// Deadlines watches the lease with a timer of its own, since a renewal may hang.
func (f *function) Deadlines(holder.Deadlines) {
	f.watching.Do(func() {
		go func() {
			if f.run.Lease.AwaitOverdue(f.ctx) {
				f.Stop(run.LeaseLost, f.run.Lease.Cause())
			}
		}()
	})
}

// Stop ends the function's context. The first cause stays.
func (f *function) Stop(cause run.Cause, why error) {
	err := fmt.Errorf("%w: %v", ErrStopped, why)
	if cause == run.LeaseLost {
		err = lossOf(why)
	}

	if f.stop.CompareAndSwap(nil, &stop{cause: cause, err: err}) {
		f.cancel(err)
	}
}

func lossOf(cause error) error {
	if errors.Is(cause, ErrLost) {
		return ErrLost
	}
	return fmt.Errorf("%w: %v", ErrLost, cause)
}

// Work calls the function. If that panics, the run is ended on the way, and the panic goes on.
func (f *function) Work(_ func(), ended func(run.Result)) {
	result := run.Result{Tries: 1, StartedAt: boottime.Now(), Panicked: true} // unless it returns
	scope := newScope(f.ctx, f.run)

	defer func() {
		scope.ended.Store(true)
		ended(f.complete(result))
	}()

	f.err = f.fn(context.WithValue(f.ctx, scopeKey{}, scope))
	result.Panicked = false
}

// complete fills in the result of a function that has just ended.
func (f *function) complete(result run.Result) run.Result {
	result.Duration = boottime.Now() - result.StartedAt

	if f.err != nil || result.Panicked { // its error may hold secrets, so the text stays out of the history
		result.Failed, result.Detail = true, "the function has failed"
	}

	// A cancellation is this host's shutdown, so a standby takes over. A deadline would cut off the standby too.
	contextEnded := f.shutdown.TellJob()
	switch {
	case contextEnded && errors.Is(f.shutdown.Context.Err(), context.Canceled):
		result.Signal = "cancellation"
	case contextEnded && result.Failed:
		result.Cause, result.Detail = run.TimeIsUp, "the deadline of its context"
	}

	if stop := f.stop.Load(); stop != nil {
		result.Cause = stop.cause
	}
	return result
}

// errorOf returns what lockrun itself has to say about the end of a run that had its lease.
func (f *function) errorOf(e run.Ending) (err error) {
	switch {
	case errors.Is(e.ReleaseErr, ErrLost):
		return e.ReleaseErr
	case e.Outcome == backends.Lost, e.Exit == run.Lost:
		return lossOf(f.run.Lease.Cause())
	case e.Outcome == backends.Stopped:
		err = f.stop.Load().err
	}

	if e.ReleaseErr != nil {
		return errors.Join(err, fmt.Errorf("%w: %w", ErrUnrecorded, e.ReleaseErr))
	}
	return err
}
