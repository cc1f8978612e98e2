package holder

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/dial"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/jitter"
)

// stores are the stores of one run. All of them must grant the lease, with the same slot, and each of them can refuse a
// run id as done.
type stores struct{ several }

// Combine returns a backend whose leases are held on all the stores. It serves one run at a time.
func Combine(all ...full.Backend) full.Backend {
	if len(all) == 1 {
		return all[0]
	}
	return &stores{several{Backend: all[0], parts: all}}
}

// Acquire asks the stores in order, because each has to grant the slot of the one before. After an unknown answer, the
// caller asks again or abandons all.
func (s *stores) Acquire(ctx context.Context, r full.Request) (backends.Lease, error) {
	var granted []full.Lease
	last := len(s.parts) - 1

	var extra time.Duration
	if slices.ContainsFunc(s.parts, isAdvisory) {
		extra = advisoryTime
	}

	for i, store := range s.parts {
		if isAdvisory(store) {
			var cancel context.CancelFunc
			ctx, cancel = withAtLeast(ctx, advisoryTime)
			defer cancel()
		}

		part := r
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
			return nil, s.refused(ctx, r.Request, i, err)
		}

		slot := lease.Grant().Slot
		if i > 0 && slot != r.FirstSlot {
			return s.acquireFrom(ctx, r, max(slot, r.FirstSlot), s.parts[:i+1])
		}

		r.FirstSlot = slot
		granted = append(granted, full.LeaseOf(lease))
	}

	return s.confirm(ctx, r.Request, granted, last)
}

// acquireInTime asks one store, and keeps a tenth of the time back. Otherwise a slow store could answer at the last moment, and
// the next request would time out instead. A run that may go on without a store would then leave out the wrong one.
func acquireInTime(ctx context.Context, store full.Backend, r full.Request) (backends.Lease, error) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = dial.WithTimeout(ctx, time.Until(deadline)-time.Until(deadline)/10)
		defer cancel()
	}
	return store.Acquire(ctx, r)
}

// acquireFrom starts again with a higher slot, because the stores that were asked have granted different ones.
func (s *stores) acquireFrom(ctx context.Context, r full.Request, slot int, asked []full.Backend) (backends.Lease, error) {
	if err := Combine(asked...).Abandon(ctx, r.Request); err != nil {
		return nil, err
	}

	r.FirstSlot = slot
	return s.Acquire(ctx, r)
}

// Wait waits at the store that refused, and then for a random moment: two runs that name the stores in different orders would
// otherwise come back together, and refuse each other for ever. Stores that have different slots free would not wait at all.
func (s *stores) Wait(ctx context.Context, r full.Request) error {
	err := s.waitingAt().Wait(ctx, r)
	if s.refuser.Load() > 0 || r.Slots > 1 {
		backends.Sleep(ctx, jitter.N(500*time.Millisecond))
	}

	return err
}

// Probe asks the store at which the run waits.
func (s *stores) Probe(ctx context.Context, r full.Request) error {
	return probe(ctx, s.waitingAt(), r, backends.DefaultTimeout)
}

// Attach finds the lease by its token in the first store, and by its owner in the others.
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

// attachEach finds the leases that the stores still have of the run described by like.
func (s *stores) attachEach(ctx context.Context, like backends.State) (full.Lease, error) {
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

// attachLike finds the lease that a store gave to the run described by like.
func attachLike(ctx context.Context, store full.Backend, like backends.State) (full.Lease, error) {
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
	return full.LeaseOf(lease), nil
}

// Break breaks the lease in the first store, and the same run's leases in the others.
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

// tokenIn returns the token that a store gave to the run described by like, or ErrLost.
func tokenIn(ctx context.Context, store full.Backend, like backends.State) (int64, error) {
	states, err := store.Status(ctx, like.Key)
	if err != nil {
		return 0, err
	}

	i := slices.IndexFunc(states, func(st backends.State) bool {
		samePID := st.Host == like.Host && st.PID == like.PID // for a lease of 0.1.0, which has no owner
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
