package holder

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// This file sends a finished job's result to the store, and retries if the store is unavailable.
//
// Retrying matters for a job with a tick or run id. If its result is missing, a waiting run or a
// later run with --catch-up assumes that the job crashed, and runs it again. The retries therefore
// continue for as long as such a run could start, even after the lease has expired. To let the
// result arrive first, the other runs wait a few seconds after the store recovers; see package
// waiting.
//
// Retrying also matters with --pause-after, because a run that is wrongly counted as a crash could
// pause the key.

const (
	shortestReport = 2 * time.Minute
	longestReport  = 24 * time.Hour

	// afterRejection replaces shortestReport once the store has rejected the password. The backoff
	// can delay the next login by two minutes, and a standby that has only just been rejected waits
	// for that login before it takes over.
	afterRejection = 2*shortestReport + backoff.Postponement

	// quickTry is the request timeout in tryQuickly, which resends a job's result alongside the
	// normal retries. After an outage, a standby host waits only a few seconds for the result
	// before it reruns the job. With the normal timeout, a single hung request could use up that
	// time.
	quickTry = 1500 * time.Millisecond
)

// report delivers the result of one job to the store.
type report struct {
	*Lease
	end     backends.End
	endedAt time.Duration // when the job ended, on the boot clock

	passwordRejected atomic.Bool
}

// delivery is the outcome of one try to send a job's result to the store.
type delivery struct {
	at time.Time // the end of the run by the store's clock
	core.Receipt
	err error
}

func newReport(l *Lease, end backends.End) *report {
	r := &report{Lease: l, end: end, endedAt: l.options.Now()}
	if end.Outcome == backends.Lost { // the guard process killed the job before the lease expired, even if lockrun was frozen
		r.endedAt = min(r.endedAt, l.Deadlines().Expiry)
	}
	return r
}

// deliver sends the job's result to the store. It retries until the store responds, the retry
// period is over, or ctx ends.
func (r *report) deliver(ctx context.Context) (time.Time, error) {
	if r.end.Outcome == backends.Lost { // a lost run may be repeated anyway, so try only briefly
		result := r.try(ctx, min(r.options.timeout(), 2*time.Second))
		r.duplicated.Store(result.Duplicate)
		r.notePending(result)
		return result.at, result.err
	}

	result := r.send(ctx)
	r.notePending(result)

	r.repeated.Store(result.Repeated)
	r.duplicated.Store(result.Duplicate)
	r.vanished.Store(result.Gone && !r.expired())
	return result.at, result.err
}

// send sends the job's result, and returns the store's response. It runs two retry loops
// concurrently. One uses the normal timeout, which a slow store needs. The other uses a short
// timeout, so that a hanging request does not delay the result once the store has recovered.
func (r *report) send(ctx context.Context) delivery {
	retries, cancel := context.WithCancel(ctx)
	defer cancel()

	quick := make(chan delivery, 1)
	go func() {
		defer close(quick)
		if answer, answered := r.tryQuickly(retries); answered {
			quick <- answer
			cancel()
		}
	}()

	// A quick try does not cancel the first try, because it may have skipped a slow fallback store.
	result := r.try(ctx, r.options.timeout())
	for r.worthRepeating(retries, result.err) {
		if r.OnLateReport != nil {
			r.OnLateReport(result.err, r.expired())
		}
		result = r.try(retries, min(r.options.timeout(), max(r.timeLeft(), time.Second)))
	}

	cancel()
	if answer, answered := <-quick; answered && isUnanswered(result.err) {
		return answer
	}
	return result
}

// tryQuickly keeps resending the job's result with a short timeout, in case the normal retry loop
// is stuck in a request. It starts only two tries before the lease expires, because a waiting host
// cannot run the job again until then, and never before the first normal try has become slow.
func (r *report) tryQuickly(ctx context.Context) (_ delivery, answered bool) {
	start := max(r.Deadlines().Expiry-2*quickTry, r.endedAt+quickTry)
	if !r.decidesRepeat() || !r.sleepUntil(ctx, start, time.Minute) {
		return delivery{}, false
	}

	for {
		result := r.try(ctx, quickTry)
		if !isUnanswered(result.err) || panics.Is(result.err) || ctx.Err() != nil {
			return result, !isUnanswered(result.err)
		}
	}
}

// try sends the job's result to the store, and retries until the store responds or limit has
// elapsed.
func (r *report) try(ctx context.Context, limit time.Duration) delivery {
	result, err := retryAnyError(r.withDeadlines(ctx, limit), limit, func(ctx context.Context) (result delivery, err error) {
		end := r.end
		end.At = new(time.Time)

		result.Receipt, err = r.granted.Report(ctx, end, r.options.Now()-r.endedAt)
		result.at = *end.At
		r.paused.CompareAndSwap(false, result.Paused)
		if errors.Is(err, backends.ErrLogin) {
			r.passwordRejected.Store(true)
		}
		return result, err
	})

	result.err = err
	return result
}

// withDeadlines returns a context that makes the backoff shorten its delays, so that a failed
// request is retried before the lease expires, and before the run gives up sending its result.
// These two deadlines affect only the backoff and never cancel the context.
//
// limit is the timeout of the current try.
func (r *report) withDeadlines(ctx context.Context, limit time.Duration) context.Context {
	if r.decidesRepeat() {
		limit = max(limit, r.timeLeft())
	}

	ctx = backoff.WithDeadline(ctx, limit)
	return backoff.WithDeadline(ctx, r.Deadlines().Expiry-r.options.Now())
}

// mayBeLate reports whether the job's result is still worth sending after the lease has expired.
// Without the result, the run counts as a crash, which could cause its run id to be run again or
// --pause-after to pause the key.
func (r *report) mayBeLate() bool {
	return (r.req.RunID != "" || r.req.PauseAfter > 0) && r.end.Outcome.Started()
}

func (r *report) expired() bool { return r.options.Now() >= r.Deadlines().Expiry }

// worthRepeating reports whether to send the job's result again after a try has failed with err.
func (r *report) worthRepeating(ctx context.Context, err error) bool {
	if !isUnanswered(err) || panics.Is(err) || ctx.Err() != nil {
		return false
	}

	return (r.decidesRepeat() || errors.Is(err, httpclient.ErrThrottled)) && r.timeLeft() > 0
}

// decidesRepeat reports whether recording the job's result could prevent another host from running
// the job again.
func (r *report) decidesRepeat() bool {
	// If the job failed while lockrun was shutting down, a standby host reruns it whether or not
	// the result is recorded.
	shutDown := r.leaving() && r.end.Outcome != backends.Succeeded
	return r.mayBeLate() && !shutDown
}

// leaving reports whether this process has received a shutdown signal, and so should exit soon.
func (r *report) leaving() bool { return r.end.Signal != "" }

// timeLeft returns how much longer the run may retry writing the job's result.
func (r *report) timeLeft() time.Duration {
	// Another host that finds no result may rerun the job, so keep retrying for as long as such a
	// rerun could start. Estimate that period from this run's options, assuming that all hosts use
	// the same options.
	o := r.options
	limit := min(max(o.Standby, o.CatchUp, o.Wait, shortestReport), longestReport)

	switch {
	case o.Timeout != 0 && o.Standby == 0 && o.CatchUp == 0:
		limit = o.Timeout
	case r.leaving() || !r.mayBeLate():
		limit = min(shortestReport, r.Deadlines().Expiry-r.endedAt)
	case r.passwordRejected.Load():
		limit = max(limit, afterRejection)
	}

	return max(r.endedAt+limit-r.options.Now(), 0)
}

// Repeated reports whether the job was started again (with the same run id) before this run's
// result reached the store.
func (l *Lease) Repeated() bool { return l.repeated.Load() }

// Duplicated reports whether the release found that another run had overlapped the job or repeated
// its success.
func (l *Lease) Duplicated() bool { return l.duplicated.Load() }

// Paused reports whether --pause-after had paused the key once the result was recorded. That can
// happen to a run without the option, because the limit of a concurrent run applies.
func (l *Lease) Paused() bool { return l.paused.Load() }

// Vanished reports whether the release found the lease missing from the store even though it had
// not expired.
func (l *Lease) Vanished() bool { return l.vanished.Load() }
