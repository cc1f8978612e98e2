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

// ReleaseDetached releases a lease that another process acquired, and returns how long the lease
// was held.
func ReleaseDetached(ctx context.Context, store core.Backend, key string, token int64, end backends.End, o Options) (time.Duration, error) {
	limit := o.timeout()
	if end.Outcome == backends.Succeeded {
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

	end.Duration = max(now.Sub(granted.Grant().AcquiredAt), 0)
	ctx = backoff.WithDeadline(ctx, limit)
	_, err = retryAnyError(ctx, limit, func(ctx context.Context) (none struct{}, _ error) { return none, granted.Release(ctx, end) })

	return end.Duration, err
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
