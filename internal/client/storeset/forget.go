package storeset

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// ForgetRequest specifies what [Set.Forget] removes.
type ForgetRequest struct {
	Key      string
	RunID    string                              // if set, forget only that this run id succeeded; otherwise remove the whole key
	Progress func(store string, sum core.Pruned) // may be nil
}

// InUse is the error that Forget returns if a run holds or is waiting for the key. Nothing has been
// removed.
type InUse struct {
	Store string
	By    *backends.HeldError
}

// Error returns a message that names the store and the run that is using the key.
func (e *InUse) Error() string {
	return fmt.Sprintf("cannot remove data from %s while the key is in use: %v", e.Store, e.By)
}

// Forget removes a key from all stores. If r.RunID is set, it removes only the marker that this run
// id has succeeded. It returns *InUse if a run is using the key or run id, and ErrNotHeld if there
// is nothing to remove.
//
// If any store is unavailable, Forget removes nothing, because a success marker left in that store
// would still prevent the run id from running again.
func (s *Set) Forget(ctx context.Context, r ForgetRequest) error {
	if len(s.Members) > 1 { // a single store needs no separate check, because it checks and removes atomically
		if err := s.checkUnused(ctx, r); err != nil {
			return err
		}
	}

	found := false
	for _, m := range s.Members {
		err := r.forgetIn(ctx, m)
		held, refused := errors.AsType[*backends.HeldError](err)

		switch {
		case err == nil:
			found = true
		case errors.Is(err, backends.ErrNotHeld):
		case found: // do not wrap err, or callers would treat this partial failure as a refusal
			return fmt.Errorf("removed the data from some stores, but not from %s: %v; run lockrun forget again", m.Name(), err)
		case refused:
			return &InUse{Store: m.Name(), By: held}
		default:
			return err
		}
	}

	if !found {
		return backends.ErrNotHeld
	}
	return nil
}

// checkUnused returns an error if any store is unavailable, or shows that the key or run id is in
// use.
func (s *Set) checkUnused(ctx context.Context, r ForgetRequest) (refusal error) {
	v := s.Visit(Any)
	v.Each(Any, func(_ *Member, b core.Backend) error {
		states, err := retry.Within(ctx, s.Timeout, func(ctx context.Context) ([]backends.State, error) { return b.Status(ctx, r.Key) })
		if user := r.userIn(states); user != nil && refusal == nil {
			refusal = &InUse{Store: b.Name(), By: user}
		}
		return err
	})

	if refusal != nil {
		return refusal
	}
	return v.Err()
}

// userIn returns the holder or waiter that prevents the removal, or nil.
func (r ForgetRequest) userIn(states []backends.State) *backends.HeldError {
	for _, s := range states {
		runsThisID := r.RunID == s.RunID && !s.Ended
		switch {
		case s.State == backends.Held && (r.RunID == "" || runsThisID):
			return &backends.HeldError{Key: s.Key, Holder: s.Holder, Token: s.Token, Since: *s.AcquiredAt, Until: *s.ExpiresAt, Reason: s.Reason}
		case len(s.Queue) > 0 && r.RunID == "":
			return &backends.HeldError{Key: s.Key, Holder: s.Queue[0].Holder, Since: s.Queue[0].Since, Reason: backends.Waiting}
		}
	}

	return nil
}

func (r ForgetRequest) forgetIn(ctx context.Context, m *Member) error {
	b, err := m.Open()
	if err != nil {
		return err
	}

	if r.RunID != "" {
		return b.ForgetRun(ctx, r.Key, r.RunID)
	}
	return b.Forget(ctx, r.Key, func(sum core.Pruned) {
		if r.Progress != nil {
			r.Progress(b.Name(), sum)
		}
	})
}
