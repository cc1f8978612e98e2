package take

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Several combines the stores of a run with more than one --backend. All of them must grant the lease. Token, slot, status,
// history, done-marks and pauses come from the first.
type Several struct {
	backends.Backend // the first
	All              []backends.Backend
	refuser          int // which one refused last
}

// part returns the request for store i. Only the first gets the run id: a done-mark in another could not be undone if the
// first then reports the lease as lost.
func part(r backends.Request, i int) backends.Request {
	if i > 0 {
		r.RunID, r.Last = "", false
	}
	return r
}

// share gives one of n stores its part of the time, so that a silent store leaves some for the others.
func share(ctx context.Context, n int) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Until(deadline)/time.Duration(n))
}

// Acquire asks the stores in order. If one refuses, it abandons the earlier leases, so that no run holds one store while it
// waits for another. After an unknown answer, the caller asks again or abandons all.
func (s *Several) Acquire(ctx context.Context, r backends.Request) (backends.Lease, error) {
	var held leases
	for i, b := range s.All {
		l, err := b.Acquire(ctx, part(r, i))
		if err != nil {
			if backends.Positive(err) {
				err = s.refused(ctx, r, i, err)
			}
			return nil, err
		}
		held = append(held, heldIn{l, b.Name()})
	}
	return held, nil
}

// refused abandons the leases before store i. If the run gives up, the first store records the refusal.
func (s *Several) refused(ctx context.Context, r backends.Request, i int, err error) error {
	s.refuser = i
	if i == 0 {
		return err
	}
	_ = Abandon(&Several{All: s.All[:i]}, r, quickAbandon) // if this fails, they expire
	var held *backends.HeldError
	if errors.As(err, &held) {
		held.Reason = strings.TrimPrefix(held.Reason+"; on "+s.All[i].Name(), "; ")
	}
	if r.Last {
		_ = s.All[0].Record(ctx, r.Refused(err, time.Time{})) // the refusal stands, recorded or not
	}
	return err
}

// Wait waits at the store that refused, and then for a random moment: two runs that name the stores in different orders would
// otherwise come back together, and refuse each other for ever.
func (s *Several) Wait(ctx context.Context, r backends.Request) error {
	err := s.All[s.refuser].Wait(ctx, part(r, s.refuser))
	if s.refuser > 0 {
		backends.Sleep(ctx, rand.N(500*time.Millisecond))
	}
	return err
}

// Abandon goes in reverse order.
func (s *Several) Abandon(ctx context.Context, r backends.Request) error {
	var errs []error
	for i, b := range slices.Backward(s.All) {
		ctx, cancel := share(ctx, i+1)
		errs = append(errs, b.Abandon(ctx, part(r, i)))
		cancel()
	}
	return errors.Join(errs...)
}

// Attach finds the lease by its token in the first store, and by its holder in the others.
func (s *Several) Attach(ctx context.Context, key string, token int64) (backends.Lease, error) {
	first, err := s.Backend.Attach(ctx, key, token)
	if err != nil {
		return nil, err
	}
	states, err := s.Backend.Status(ctx, key)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(states, func(st backends.State) bool { return st.Token == token })
	if i < 0 {
		return nil, backends.ErrLost
	}
	held := leases{{first, s.Name()}}
	for _, b := range s.All[1:] {
		token, err := tokenIn(ctx, b, states[i])
		if err != nil {
			return nil, err
		}
		l, err := b.Attach(ctx, key, token)
		if err != nil {
			return nil, err
		}
		held = append(held, heldIn{l, b.Name()})
	}
	return held, nil
}

// Break breaks the lease in the first store, and the same run's leases in the others.
func (s *Several) Break(ctx context.Context, key string, token int64, by string) ([]backends.State, error) {
	broken, err := s.Backend.Break(ctx, key, token, by)
	for _, st := range broken {
		for _, b := range s.All[1:] {
			token, unknown := tokenIn(ctx, b, st)
			if unknown == nil {
				_, unknown = b.Break(ctx, key, token, by)
			}
			if unknown != nil && !backends.Positive(unknown) {
				err = unknown
			}
		}
	}
	return broken, err
}

// tokenIn returns the token that b gave to the run described by like, or ErrLost.
func tokenIn(ctx context.Context, b backends.Backend, like backends.State) (int64, error) {
	states, err := b.Status(ctx, like.Key)
	if err != nil {
		return 0, err
	}
	for _, st := range states {
		if st.State == backends.Held && st.Holder == like.Holder && st.Host == like.Host && st.PID == like.PID {
			return st.Token, nil
		}
	}
	return 0, fmt.Errorf("%w (on %s)", backends.ErrLost, b.Name())
}

// Close closes all stores.
func (s *Several) Close() error {
	var errs []error
	for _, b := range s.All {
		errs = append(errs, b.Close())
	}
	return errors.Join(errs...)
}

// leases has one lease for each store, in order. Losing one loses all.
type leases []heldIn

type heldIn struct {
	backends.Lease
	store string
}

// on adds the store's name to ErrLost.
func (h heldIn) on(err error) error {
	if errors.Is(err, backends.ErrLost) {
		return fmt.Errorf("%w (on %s)", err, h.store)
	}
	return err
}

// Grant returns the first store's grant, with the largest drift of all.
func (l leases) Grant() backends.Grant {
	g := l[0].Grant()
	for _, h := range l[1:] {
		g.Drift = max(g.Drift, h.Grant().Drift)
	}
	return g
}

// Files are those of all leases.
func (l leases) Files() (all []*os.File) {
	for _, h := range l {
		all = append(all, h.Files()...)
	}
	return all
}

// Renew goes on after a store that does not answer, so that it still notices a loss in another.
func (l leases) Renew(ctx context.Context, ttl time.Duration) (unknown error) {
	for i, h := range l {
		ctx, cancel := share(ctx, len(l)-i)
		err := h.on(h.Lease.Renew(ctx, ttl))
		cancel()
		if errors.Is(err, backends.ErrLost) {
			return err
		}
		if err != nil {
			unknown = err
		}
	}
	return unknown
}

// Release gives the leases back in reverse order. The first store, which has the record and the done-mark, comes last: by then
// it is known whether another lease was lost.
func (l leases) Release(ctx context.Context, end backends.End) error {
	var lost, unknown error
	for i, h := range slices.Backward(l) {
		ctx, cancel := share(ctx, i+1)
		err := h.on(backends.UntilAnswered(ctx, func() error { return h.Lease.Release(ctx, end) }))
		cancel()
		switch {
		case errors.Is(err, backends.ErrLost):
			lost, end.Outcome, end.Reason = err, backends.Lost, err.Error()
		case err != nil:
			unknown = err
		}
	}
	if lost != nil {
		return lost
	}
	return unknown
}
