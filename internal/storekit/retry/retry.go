// Package retry provides the timeouts and the loop with which requests to a store are retried.
package retry

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/dial"
)

// UntilAnswered retries f with backoff until f succeeds, returns a refusal (see
// [backends.IsRefusal]) or a permanent error, or ctx is done. f must be idempotent.
func UntilAnswered(ctx context.Context, f func() error) error {
	var why error // the last try often just times out, so prefer an earlier error
	for back := (backoff.Delays{First: 20 * time.Millisecond, Most: 500 * time.Millisecond}); ; {
		err := f()
		if err == nil || backends.IsRefusal(err) || backends.IsPermanent(err) {
			return err
		}
		if why == nil || !errors.Is(err, context.DeadlineExceeded) {
			why = err
		}
		if !Sleep(ctx, backoff.Limit(ctx, back.Next())) {
			return why
		}
	}
}

// Within calls f with a context that times out after d.
func Within[T any](ctx context.Context, d time.Duration, f func(context.Context) (T, error)) (T, error) {
	ctx, cancel := dial.WithTimeout(ctx, d)
	defer cancel()
	return f(ctx)
}

// Sleep waits for d and returns true. It returns false if ctx is done first, or if its deadline has
// passed. In the second case ctx.Err can still be nil, so take the error from [Ended].
func Sleep(ctx context.Context, d time.Duration) bool {
	if ctx.Err() != nil {
		return false
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return Ended(ctx) == nil
	}
}

// Ended is like ctx.Err, but returns context.DeadlineExceeded as soon as the deadline has passed. A
// dial can time out at the deadline just before ctx itself is cancelled.
func Ended(ctx context.Context) error {
	if d, ok := ctx.Deadline(); ok && ctx.Err() == nil && !time.Now().Before(d) {
		return context.DeadlineExceeded
	}
	return ctx.Err()
}
