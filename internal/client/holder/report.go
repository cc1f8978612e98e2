package holder

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/backoff"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/panics"
)

// A job with a tick or run id must not run again just because the store was down when it ended. Without its record, a waiter
// or a later catch-up would take it for crashed. So the holder goes on reporting for as long as those may come, also after the
// lease has run out. They in turn give it a few seconds once the store is back; see package waiting.
//
// The same goes for a job with --pause-after, whose key would otherwise be paused for a crash that never was.

const (
	shortestReport = 2 * time.Minute
	longestReport  = 24 * time.Hour

	// quickTry limits the requests that are sent beside a slow one. A request that was lost in the outage would otherwise
	// use up the seconds that a standby waits.
	quickTry = 1500 * time.Millisecond
)

// report tells the store how one job has ended.
type report struct {
	*Lease
	end     backends.End
	endedAt time.Duration // on the boot clock

	passwordRejected atomic.Bool
}

// delivery is the result of a try.
type delivery struct {
	at time.Time // the end of the run by the store's clock
	full.Receipt
	err error
}

func newReport(l *Lease, end backends.End) *report {
	r := &report{Lease: l, end: end, endedAt: l.options.Now()}
	if end.Outcome == backends.Lost { // the guard has killed the job in time, even if this process was frozen
		r.endedAt = min(r.endedAt, l.Deadlines().Expiry)
	}
	return r
}

// deliver returns when the store has answered, the time for the report is over, or ctx ends.
func (r *report) deliver(ctx context.Context) (time.Time, error) {
	if r.end.Outcome == backends.Lost { // whoever repeats the job is right to, so this is only worth a moment
		result := r.try(ctx, min(r.options.timeout(), 2*time.Second))
		return result.at, result.err
	}

	result := r.try(ctx, r.options.timeout())
	if r.worthRepeating(ctx, result.err) {
		result = r.repeat(ctx, result)
	}

	r.repeated.Store(result.Repeated)
	r.vanished.Store(result.Gone && !r.expired())
	return result.at, result.err
}

// repeat tries again and again, with the whole timeout each time. Beside that it sends quick tries, and the first answer counts.
func (r *report) repeat(ctx context.Context, result delivery) delivery {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	quick := make(chan delivery, 1)
	go func() {
		defer close(quick)
		if answer, answered := r.tryQuickly(ctx); answered {
			quick <- answer
			cancel()
		}
	}()

	for r.worthRepeating(ctx, result.err) {
		if r.OnLateReport != nil {
			r.OnLateReport(result.err, r.expired())
		}
		result = r.try(ctx, min(r.options.timeout(), max(r.timeLeft(), time.Second)))
	}

	cancel()
	if answer, answered := <-quick; answered && isUnanswered(result.err) {
		return answer
	}
	return result
}

// tryQuickly sends short requests from the moment at which a standby could take the lease.
func (r *report) tryQuickly(ctx context.Context) (_ delivery, answered bool) {
	if !r.mayBeLate() || !r.sleepUntil(ctx, r.Deadlines().Expiry, time.Minute) {
		return delivery{}, false
	}

	for {
		result := r.try(ctx, quickTry)
		if !isUnanswered(result.err) || panics.Is(result.err) || ctx.Err() != nil {
			return result, !isUnanswered(result.err)
		}
	}
}

// try repeats the request until it is answered, within the limit.
func (r *report) try(ctx context.Context, limit time.Duration) delivery {
	result, err := retryAnyError(r.withDeadlines(ctx, limit), limit, func(ctx context.Context) (result delivery, err error) {
		end := r.end
		end.At = new(time.Time)

		result.Receipt, err = r.granted.Report(ctx, end, r.options.Now()-r.endedAt)
		result.at = *end.At
		return result, err
	})

	if errors.Is(err, backends.ErrLogin) {
		r.passwordRejected.Store(true)
	}

	result.err = err
	return result
}

// withDeadlines adds the backoff deadlines of a try that lasts for limit: the lease's expiry, and the end of the report.
func (r *report) withDeadlines(ctx context.Context, limit time.Duration) context.Context {
	if r.decidesRepeat() {
		limit = max(limit, r.timeLeft())
	}

	ctx = backoff.WithDeadline(ctx, limit)
	return backoff.WithDeadline(ctx, r.Deadlines().Expiry-r.options.Now())
}

// mayBeLate reports whether harm could come of it if the store never heard of this end.
func (r *report) mayBeLate() bool {
	return (r.req.RunID != "" || r.req.PauseAfter > 0) && r.end.Outcome.Started()
}

func (r *report) expired() bool { return r.options.Now() >= r.Deadlines().Expiry }

// worthRepeating reports whether to go on after a try that has ended with err.
func (r *report) worthRepeating(ctx context.Context, err error) bool {
	if !isUnanswered(err) || panics.Is(err) || ctx.Err() != nil {
		return false
	}

	return (r.decidesRepeat() || errors.Is(err, backends.ErrThrottled)) && r.timeLeft() > 0
}

// decidesRepeat reports whether another host could repeat the job only because this report is missing.
func (r *report) decidesRepeat() bool {
	// After a signal, a standby takes over from a failure in any case.
	shutDown := r.leaving() && r.end.Outcome != backends.Succeeded
	return r.mayBeLate() && !shutDown
}

// leaving reports whether somebody waits for this process to exit.
func (r *report) leaving() bool { return r.end.Signal != "" }

// timeLeft returns how much longer to report.
func (r *report) timeLeft() time.Duration {
	// Other hosts have the same options. So this is how long one of them may be there to repeat the job.
	o := r.options
	limit := min(max(o.Standby, o.CatchUp, o.Wait, shortestReport), longestReport)

	switch {
	case o.Timeout != 0 && o.Standby == 0 && o.CatchUp == 0:
		limit = o.Timeout
	case r.leaving() || !r.mayBeLate():
		limit = min(shortestReport, r.Deadlines().Expiry-r.endedAt)
	case r.passwordRejected.Load(): // after an attempt just before the expiry, the next one is not due within shortestReport
		limit = max(limit, shortestReport+backoff.Postponement)
	}

	return max(r.endedAt+limit-r.options.Now(), 0)
}

// Repeated reports whether another attempt of the run id had begun when a late report reached the store.
func (l *Lease) Repeated() bool { return l.repeated.Load() }

// Vanished reports whether the store no longer had the lease at the release, although that had not run out.
func (l *Lease) Vanished() bool { return l.vanished.Load() }
