package backends

import (
	"context"
	"time"
)

// UntilAnswered calls f until its answer is definite, its error is permanent, or ctx ends. f must be safe to repeat.
func UntilAnswered(ctx context.Context, f func() error) error {
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, 500*time.Millisecond) {
		err := f()
		if err == nil || Positive(err) || IsPermanent(err) || !Sleep(ctx, pause) {
			return err
		}
	}
}

// Within calls f with a context that ends after d.
func Within[T any](ctx context.Context, d time.Duration, f func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return f(ctx)
}

// Sleep waits for d, and reports false if ctx ends first or has already ended.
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
		return true
	}
}

// Ended is like ctx.Err, but also covers the moment when a dialler has timed out at ctx's deadline and ctx has not noticed yet.
func Ended(ctx context.Context) error {
	if d, ok := ctx.Deadline(); ok && ctx.Err() == nil && !time.Now().Before(d) {
		return context.DeadlineExceeded
	}
	return ctx.Err()
}
