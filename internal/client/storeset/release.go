package storeset

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// Unreleased describes a finished run whose release got no response.
type Unreleased struct {
	holder.PendingRelease

	Key, Owner string
	With       []string
	Outage     bool // the run continued without one of its backends
}

// Timeout returns the timeout with which to open the stores for [Set.RepeatRelease].
//
// It is long, because MySQL counts each abandoned connection towards max_connect_errors, and then
// blocks the host or proxy for all its clients. It is only a fraction of the remaining lease, so
// that a lost request can still be repeated, even if a client library waits for it that long. The
// cap leaves time for a second request in the minute for which a container waits.
func (u Unreleased) Timeout(backendTimeout time.Duration) time.Duration {
	return max(min((u.Until-u.From)/6, 30*time.Second), backendTimeout)
}

// RepeatRelease repeats the release in each store until the store responds or the lease has
// expired. The timeout doubles whenever it is reached. now is the clock that the times in u refer
// to.
func (s *Set) RepeatRelease(ctx context.Context, u Unreleased, now func() time.Duration) error {
	if !retry.Sleep(ctx, u.From-now()) {
		return retry.Ended(ctx)
	}

	return s.eachLease(ctx, u.Key, u.Owner, u.With, func(m *Member, key, owner string) (err error) {
		end, isAdvisory := u.End, m.Is(Fallback) && !u.Outage
		if isAdvisory {
			end = holder.Noted(end, BesideNote+s.Name())
		}

		report := func(ctx context.Context) (none struct{}, _ error) {
			store, err := m.Open()
			if err != nil {
				return none, err
			}
			return none, store.ReportFor(ctx, key, owner, end, now()-u.EndedAt)
		}

		delays := backoff.Delays{First: 100 * time.Millisecond, Most: 2 * time.Second}
		timeout := s.Timeout
		for now() < u.Until {
			sentAt := now()
			_, err = holder.Call(ctx, min(timeout, u.Until-sentAt), report)
			if now()-sentAt >= timeout {
				timeout *= 2
			}

			// A broken fallback store that has granted no lease must not keep a container waiting.
			isUnusable := isAdvisory && !u.HoldsAdvisory && backends.IsPermanent(err)
			if err == nil || backends.IsRefusal(err) || isUnusable || !retry.Sleep(ctx, delays.Next()) {
				break
			}
		}
		return err
	})
}
