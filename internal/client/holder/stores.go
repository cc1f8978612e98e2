package holder

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/jitter"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// stores is a backend that acquires a run's lease in several stores. All of them must grant the
// lease, so a run id is refused if any one store shows that it has already succeeded. If the key
// has several slots (it allows concurrent runs), the run must get the same slot number in every
// store.
type stores struct {
	composite
	leavesFallback atomic.Bool // the latest refusal makes the run wait in a required store; see isLasting
}

// Combine returns a backend that acquires each lease in all of the given stores. Concurrent runs
// must not share the returned backend.
func Combine(all ...core.Backend) core.Backend {
	if len(all) == 1 {
		return all[0]
	}
	return &stores{composite: composite{Backend: all[0], parts: all}}
}

// Acquire acquires the lease in every store. If a store fails, the caller must retry or call
// Abandon.
//
// The requests are sequential because each depends on the previous response: with --slots, the run
// must request the same slot number that the previous store granted.
func (s *stores) Acquire(ctx context.Context, r core.Request) (backends.Lease, error) {
	var granted []core.Lease
	last := len(s.parts) - 1

	var extra time.Duration
	if slices.ContainsFunc(s.parts, isAdvisory) {
		extra = advisoryTime
	}

	var outranks []string
	if r.Replace {
		r.OnOutranked = func(owners []string) { outranks = append(outranks, owners...) }
	}

	for i, store := range s.parts {
		if isAdvisory(store) {
			var cancel context.CancelFunc
			ctx, cancel = withAtLeast(ctx, advisoryTime)
			defer cancel()
		}

		part := r
		part.Outranks = outranks
		if i > 0 {
			part.PauseAfter, part.OnCrash = 0, nil // only the first store sees all runs of the job
		}
		if i < last || r.Provisional > 0 {
			part.Provisional = max(r.Provisional, provisionalTTL(ctx)+extra)
		}

		lease, err := acquireInTime(ctx, store, part)
		if refusal, held := errors.AsType[*backends.HeldError](err); held && i > 0 {
			on(store, refusal)
		}
		switch {
		case isUnanswered(err):
			return nil, err
		case err != nil:
			s.leavesFallback.Store(!isAdvisory(store) && isLasting(err))
			return nil, s.refused(ctx, r, i, err)
		}

		slot := lease.Grant().Slot
		if i > 0 && slot != r.FirstSlot {
			return s.acquireFrom(ctx, r, max(slot, r.FirstSlot), s.parts[:i+1])
		}

		r.FirstSlot = slot
		granted = append(granted, core.LeaseOf(lease))
	}

	return s.confirm(ctx, r.Request, granted, last)
}

// acquireInTime requests the lease from one store, with a timeout of 90% of the time remaining in
// ctx.
//
// The other 10% is kept for the stores that follow. Without it, a slow store could respond at the
// last moment, and the request to the next store would time out. --on-unavailable would then drop
// that healthy store instead of the slow one.
func acquireInTime(ctx context.Context, store core.Backend, r core.Request) (backends.Lease, error) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = dial.WithTimeout(ctx, time.Until(deadline)-time.Until(deadline)/10)
		defer cancel()
	}
	return store.Acquire(ctx, r)
}

// acquireFrom starts over after two stores have granted different slot numbers, because a run must
// hold the same slot in every store. It releases the leases in the `asked` stores, and requests
// them again with `slot` as the lowest acceptable slot number.
func (s *stores) acquireFrom(ctx context.Context, r core.Request, slot int, asked []core.Backend) (backends.Lease, error) {
	if err := Combine(asked...).Abandon(ctx, r.Request); err != nil {
		return nil, err
	}

	r.FirstSlot = slot
	return s.Acquire(ctx, r)
}

// Wait waits in the queue of the store that refused the run. In two cases it then sleeps for a
// short random time.
//
// If the refusal did not come from the first store, a competing run may list the stores in a
// different order. Without the sleep, the two runs could retry in lockstep and block each other
// indefinitely.
//
// If the key has several slots, the run needs the same slot in every store, but each store may have
// a different one free. The wait then returns immediately and the run is refused again, so the
// sleep prevents a busy loop.
func (s *stores) Wait(ctx context.Context, r core.Request) error {
	// A run that waits in another store would not notice the release of a lease in the fallback.
	for _, store := range s.parts {
		if fallback, ok := store.(*advisory); ok && s.leavesFallback.Load() {
			fallback.sightings.Clear()
		}
	}

	err := s.waitingAt().Wait(ctx, r)
	if s.refuser.Load() > 0 || r.Slots > 1 {
		retry.Sleep(ctx, jitter.N(500*time.Millisecond))
	}

	return err
}

// Probe probes the store that the run is waiting for.
func (s *stores) Probe(ctx context.Context, r core.Request) error {
	return probe(ctx, s.waitingAt(), r, backends.DefaultTimeout)
}

// Attach looks up a run's existing leases in all stores. Each store issues its own fencing tokens,
// so token identifies only the lease in the first store. The other leases are found by that lease's
// owner.
func (s *stores) Attach(ctx context.Context, key string, token int64) (backends.Lease, error) {
	states, err := s.Status(ctx, key)
	if err != nil {
		return nil, err
	}

	i := slices.IndexFunc(states, func(st backends.State) bool { return st.Token == token })
	if i < 0 {
		return nil, backends.ErrLost
	}

	return s.attachEach(ctx, states[i])
}

// attachEach looks up a run's lease in each store, and combines the leases that still exist into
// one. The run is identified by the key, owner and process in `like`.
func (s *stores) attachEach(ctx context.Context, like backends.State) (core.Lease, error) {
	held := &leases{}
	for _, store := range s.parts {
		lease, err := attachLike(ctx, store, like)
		if err := held.attach(heldIn{Lease: lease, store: store.Name()}, err); err != nil {
			return nil, err
		}
	}

	if len(held.all) == 0 {
		return nil, held.gone
	}
	return held, nil
}

// attachLike finds the lease in store whose key, owner and process match the given state.
func attachLike(ctx context.Context, store core.Backend, like backends.State) (core.Lease, error) {
	if combined, ok := store.(*stores); ok {
		return combined.attachEach(ctx, like)
	}

	token, err := tokenIn(ctx, store, like)
	if err != nil {
		return nil, err
	}

	lease, err := store.Attach(ctx, like.Key, token)
	if err != nil {
		return nil, err
	}
	return core.LeaseOf(lease), nil
}

// Break forcibly ends a lease in the first store, and then ends the same run's leases in the other
// stores.
func (s *stores) Break(ctx context.Context, key string, token int64, by string) ([]backends.State, error) {
	broken, failure := s.Backend.Break(ctx, key, token, by)

	for _, state := range broken {
		for _, store := range s.parts[1:] {
			token, err := tokenIn(ctx, store, state)
			if err == nil {
				_, err = store.Break(ctx, key, token, by)
			}
			if isUnanswered(err) {
				failure = err
			}
		}
	}

	return broken, failure
}

// tokenIn returns the fencing token of the lease in store whose key, owner and process match the
// given state. It returns ErrLost if there is no such lease.
func tokenIn(ctx context.Context, store core.Backend, like backends.State) (int64, error) {
	states, err := store.Status(ctx, like.Key)
	if err != nil {
		return 0, err
	}

	i := slices.IndexFunc(states, func(st backends.State) bool {
		samePID := st.Host == like.Host && st.PID == like.PID // needed for leases of lockrun 0.1.0, which have no owner ID
		return st.State == backends.Held && st.Owner == like.Owner && samePID
	})
	if i < 0 {
		return 0, fmt.Errorf("%w (on %s)", backends.ErrLost, store.Name())
	}

	return states[i].Token, nil
}

// Close closes all stores.
func (s *stores) Close() error {
	var errs []error
	for _, store := range s.parts {
		errs = append(errs, store.Close())
	}

	return errors.Join(errs...)
}
