// Package hedge sends hedged requests to the servers of a cluster, so that a hanging server does
// not block the caller.
package hedge

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// headStart is the delay before the next server is tried. A healthy server responds sooner, so the
// others get no extra load.
const headStart = 250 * time.Millisecond

type outcome[T any] struct {
	value T
	err   error
}

// First calls try for servers 0 to n-1, and returns the first successful result. It starts the next
// call when a call fails or headStart has passed. Each call must honour its context, which is
// cancelled when First returns. Results that arrive later are passed to discard.
//
// If all calls fail, First returns the most informative error.
func First[T any](ctx context.Context, n int, try func(context.Context, int) (T, error), discard func(T)) (T, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	returned := make(chan struct{})
	defer close(returned)

	outcomes := make(chan outcome[T])
	run := func(i int) {
		value, err := try(ctx, i)

		select {
		case outcomes <- outcome[T]{value: value, err: err}:
		case <-returned:
			if err == nil {
				discard(value)
			}
		}
	}

	var failure outcome[T]
	for started, failed := 0, 0; failed < n; {
		if started < n {
			go run(started)
			started++
		}

		select {
		case <-time.After(headStart):
		case o := <-outcomes:
			if o.err == nil {
				return o.value, nil
			}

			failed++
			if weight(o.err) > weight(failure.err) {
				failure = o
			}
		}
	}

	return failure.value, failure.err
}

// weight ranks errors by how informative they are.
func weight(err error) int {
	switch {
	case err == nil:
		return 0
	case backends.IsPermanent(err):
		return 3
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return 1
	}

	return 2
}

// AttemptTimeout returns how long to wait for one server, so that time remains to try another. That
// is half of timeout or half of ctx's remaining time, whichever is less.
func AttemptTimeout(ctx context.Context, timeout time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline))
	}

	return timeout / 2
}
