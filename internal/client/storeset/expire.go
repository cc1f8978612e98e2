package storeset

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// headStart is how long eachLease waits for one store before it also contacts the next.
const headStart = 300 * time.Millisecond

// Expire ends a run's leases on key and on the additional keys. All of the run's processes must be
// dead. If a store stays unavailable for longer than limit, its leases are left to expire on their
// own.
func (s *Set) Expire(ctx context.Context, key, owner string, limit time.Duration, additional ...string) error {
	return s.eachLease(ctx, key, owner, additional, func(m *Member, key, owner string) error { return m.expire(ctx, key, owner, limit) })
}

// eachLease calls end concurrently for each of a run's leases, with the lease's store, key and
// owner.
//
// Runs acquire leases from the first store to the last. eachLease works in the opposite order, so
// that a run that acquires the first lease finds the others already free.
func (s *Set) eachLease(ctx context.Context, key, owner string, additional []string, end func(m *Member, key, owner string) error) error {
	owners := map[string]string{key: owner}
	for _, name := range additional {
		owners[name] = holder.AdditionalOwner(owner, name)
	}
	keys := slices.Sorted(maps.Keys(owners))

	members := s.With(Leases)
	answers := make([]chan error, len(members))

	for i, m := range slices.Backward(members) {
		answered, done := context.WithCancel(ctx)
		answers[i] = make(chan error, 1)

		go func() {
			defer done()
			answers[i] <- parallel.Each(len(keys), func(n int) error { return end(m, keys[n], owners[keys[n]]) })
		}()
		retry.Sleep(answered, headStart)
	}

	var errs []error
	for _, answer := range answers {
		errs = append(errs, <-answer)
	}
	return errors.Join(errs...)
}

func (m *Member) expire(ctx context.Context, key, owner string, limit time.Duration) error {
	_, err := holder.Retry(ctx, limit, func(ctx context.Context) (none struct{}, err error) {
		store, err := m.Open()
		if err != nil {
			return none, err
		}
		return none, store.Expire(ctx, key, owner)
	})
	return err
}
