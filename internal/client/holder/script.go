package holder

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/backoff"
	"github.com/lockrun/lockrun/internal/full"
)

// This file renews and releases a detached lease: one that another process has taken for a script.

// longestAttach is how long a success looks for its detached lease. Only the store knows whether that has a run id, and how
// long it lasts. This is enough for a restart or an election.
const longestAttach = 20 * time.Second

// RenewDetached restarts the TTL of a detached lease, and returns it. If ttl is 0, that stays as it was.
func RenewDetached(ctx context.Context, store full.Backend, key string, token int64, ttl time.Duration, o Options) (time.Duration, error) {
	return firstContact(ctx, o, o.timeout(), func(ctx context.Context) (time.Duration, error) {
		granted, err := Attach(ctx, store, key, token)
		if err != nil {
			return 0, err
		}

		ttl := cmp.Or(ttl, granted.Grant().TTL)
		return ttl, granted.Renew(ctx, ttl)
	})
}

// ReleaseDetached releases a detached lease. It returns how long the lease was held.
func ReleaseDetached(ctx context.Context, store full.Backend, key string, token int64, end backends.End, o Options) (time.Duration, error) {
	limit := o.timeout()
	if end.Outcome == backends.Succeeded {
		limit = cmp.Or(o.Timeout, longestAttach)
	}

	granted, err := firstContact(ctx, o, limit, func(ctx context.Context) (full.Lease, error) {
		return Attach(ctx, store, key, token)
	})
	if err != nil {
		return 0, err
	}

	now, err := retryAnyError(ctx, limit, store.Now)
	if err != nil {
		return 0, err
	}

	end.Duration = max(now.Sub(granted.Grant().AcquiredAt), 0)
	ctx = backoff.WithDeadline(ctx, limit)
	_, err = retryAnyError(ctx, limit, func(ctx context.Context) (none struct{}, _ error) { return none, granted.Release(ctx, end) })

	return end.Duration, err
}

// firstContact is persist for the first request of a process, whose command line may be wrong. So a person at a terminal
// hears of an error at once, and so does everybody if the store is of another version.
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
