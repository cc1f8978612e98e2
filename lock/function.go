package lock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// keepAfter is the delay before the goroutines that renew and monitor the lease are started. Many
// functions return sooner, and so avoid the cost of those goroutines.
const keepAfter = 10 * time.Millisecond

// function adapts the user's Go function to the job interface of package run.
type function struct {
	run.Unprepared

	fn       func(context.Context) error
	run      *run.Run
	shutdown run.ContextShutdown

	ctx    context.Context // context passed to fn
	cancel context.CancelCauseFunc

	watching sync.Once

	// stop records why lockrun cancelled fn. context.Cause(ctx) is not enough, because it would
	// lose the reason if the caller had cancelled the context first.
	stop atomic.Pointer[stop]

	err error // error returned by fn
}

// stop is the reason why lockrun cancelled the function's context.
type stop struct {
	cause run.Cause
	err   error
}

// Deadlines implements run.Job. The first call starts a goroutine that cancels f.fn's context when
// the lease is about to expire, and later calls do nothing. The goroutine has its own timer,
// because a renewal request may hang.
func (f *function) Deadlines(holder.Deadlines) {
	f.watching.Do(func() {
		go func() {
			if f.run.Lease.AwaitOverdue(f.ctx) {
				f.Stop(run.LeaseLost, f.run.Lease.Cause())
			}
		}()
	})
}

// Stop cancels the function's context. Only the first call has an effect.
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

// Work calls the user's function and passes the result to the `ended` callback. If the function
// panics, Work calls the callback before the panic propagates.
func (f *function) Work(_ func(), ended func(run.Result)) {
	result := run.Result{Tries: 1, StartedAt: boottime.Now(), Panicked: true} // Panicked is cleared if f.fn returns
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

	if f.err != nil || result.Panicked { // do not store the error text in the history, because it may contain secrets
		result.Failed, result.Detail = true, "the function has failed"
	}

	// Record why the caller's context ended, because that determines whether a standby repeats a
	// failed run. Cancellation counts as a shutdown of this host, so a standby takes over. An
	// exceeded deadline counts as a timeout, and the run is not repeated, because it would time out
	// on the standby too.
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

// errorOf converts the ending of a run that acquired its lease into ErrLost, ErrStopped or
// ErrUnrecorded. It returns nil if none applies, even if f.fn returned an error.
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
