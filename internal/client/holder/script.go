package holder

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
)

// This file renews and releases detached leases, which another process has acquired on behalf of a
// script.

// longestAttach is how long to wait for an unavailable store when releasing the lease of a script
// that succeeded. It is long enough for a server restart or a leader election. The limit cannot be
// derived from the lease's run id and TTL, because they would have to be read from that same store.
const longestAttach = 20 * time.Second

// RenewDetached renews a lease that another process acquired, and returns its TTL. A ttl of 0 keeps
// the current TTL.
func RenewDetached(ctx context.Context, store core.Backend, key string, token int64, ttl time.Duration, o Options) (time.Duration, error) {
	return firstContact(ctx, o, o.timeout(), func(ctx context.Context) (time.Duration, error) {
		granted, err := Attach(ctx, store, key, token)
		if err != nil {
			return 0, err
		}

		ttl := cmp.Or(ttl, granted.Grant().TTL)
		return ttl, granted.Renew(ctx, ttl)
	})
}

// NoStatusError reports that a lease was released, but that its run id was recorded as failed
// because the script gave no outcome.
type NoStatusError struct{ RunID string }

func (e *NoStatusError) Error() string { return "no outcome was given for the run id " + e.RunID }

// ReleaseDetached releases a lease that another process acquired, and returns how long the lease
// was held. An empty end.Outcome counts as a success only if the lease has no run id, because a
// run id that has succeeded never runs again. Otherwise the error is a *NoStatusError.
func ReleaseDetached(ctx context.Context, store core.Backend, key string, token int64, end backends.End, o Options) (time.Duration, error) {
	limit := o.timeout()
	if end.Outcome == backends.Succeeded || end.Outcome == "" {
		limit = cmp.Or(o.Timeout, longestAttach)
	}

	granted, err := firstContact(ctx, o, limit, func(ctx context.Context) (core.Lease, error) {
		return Attach(ctx, store, key, token)
	})
	if err != nil {
		return 0, err
	}

	now, err := retryAnyError(ctx, limit, store.Now)
	if err != nil {
		return 0, err
	}

	var noStatus error
	if runID := granted.Request().RunID; end.Outcome == "" && runID != "" {
		end.Outcome, end.Reason = backends.Failed, "released without --status"
		noStatus = &NoStatusError{RunID: runID}
	}
	end.Outcome = cmp.Or(end.Outcome, backends.Succeeded)

	end.Duration = max(now.Sub(granted.Grant().AcquiredAt), 0)
	ctx = backoff.WithDeadline(ctx, limit)
	_, err = retryAnyError(ctx, limit, func(ctx context.Context) (none struct{}, _ error) { return none, granted.Release(ctx, end) })

	return end.Duration, cmp.Or(err, noStatus)
}

// firstContact calls f, the process's first request to the store, and retries it for up to limit.
//
// An error that looks permanent is retried too, unless the run is interactive, where a possible
// configuration error should be shown immediately. ErrVersion (incompatible data in the store) is
// never retried.
func firstContact[T any](ctx context.Context, o Options, limit time.Duration, f func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	ctx = backoff.WithDeadline(ctx, limit)
	value, err := Retry(ctx, limit, f)
	if !backends.IsPermanent(err) || o.OnTerminal || errors.Is(err, backends.ErrVersion) {
		return value, err
	}
	return retryAnyError(ctx, limit, f)
}
