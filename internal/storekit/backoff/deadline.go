// Package backoff chooses the delays between retries, and keeps them from running past a deadline.
//
// A deadline is the moment after which a success comes too late: the job is stopped, the lease
// expires, or the run gives up. It usually outlasts the timeout of a single request, so it travels
// in the context as a value and cancels nothing. The code that knows the deadline calls
// [WithDeadline], retry loops pass their delays through [Limit], and the [Throttle] for rejected
// passwords reads the same deadline.
package backoff

import (
	"context"
	"slices"
	"time"
)

// minDelay is the shortest delay to which Limit reduces a longer one. It bounds the number of
// attempts near a deadline.
const minDelay = 50 * time.Millisecond

type deadlinesKey struct{}

// WithDeadline adds a deadline at time.Now().Add(left). The deadlines that ctx already has remain
// in effect.
func WithDeadline(ctx context.Context, left time.Duration) context.Context {
	if left <= 0 {
		return ctx
	}
	return context.WithValue(ctx, deadlinesKey{}, append(deadlines(ctx), time.Now().Add(left)))
}

// Inherit adds the nearest deadline of from to ctx, for a request that is sent on behalf of several
// callers.
func Inherit(ctx, from context.Context) context.Context {
	left, _ := timeLeft(from)
	return WithDeadline(ctx, left)
}

func deadlines(ctx context.Context) []time.Time {
	all, _ := ctx.Value(deadlinesKey{}).([]time.Time)
	return slices.Clip(all)
}

// timeLeft returns the time until the nearest deadline that has not passed.
func timeLeft(ctx context.Context) (nearest time.Duration, found bool) {
	for _, deadline := range deadlines(ctx) {
		if left := time.Until(deadline); left > 0 && (!found || left < nearest) {
			nearest, found = left, true
		}
	}
	return nearest, found
}

// Limit caps delay at half the time until the nearest deadline. Attempts therefore become more
// frequent as the deadline approaches, and the caller need not know how long a request takes.
func Limit(ctx context.Context, delay time.Duration) time.Duration {
	left, found := timeLeft(ctx)
	if !found {
		return delay
	}
	return min(delay, max(left/2, minDelay))
}
