package storeset

import (
	"context"

	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// PruneRequest specifies what to prune. The callbacks may be nil.
type PruneRequest struct {
	core.PruneOptions

	Begin func(store string) // called before a store's first Progress or OnIdle callback
	End   func(store string, sum core.Pruned)
}

// Prune deletes data that is past its retention period from each store. It deletes nothing unless
// all stores with the Backend or Record role are available.
func (s *Set) Prune(ctx context.Context, r PruneRequest) error {
	v := s.Visit(Backend | Record)

	if len(s.Members) > 1 {
		v.Each(Any, func(_ *Member, b core.Backend) error {
			_, err := retry.Within(ctx, s.Timeout, b.Now)
			return err
		})
	}
	if v.Err() != nil {
		return v.Err()
	}

	v.Each(Any, func(_ *Member, b core.Backend) error { return r.pruneIn(ctx, b) })
	return v.Err()
}

func (r PruneRequest) pruneIn(ctx context.Context, b core.Backend) error {
	if r.Begin != nil {
		r.Begin(b.Name())
	}

	sum, err := b.Prune(ctx, r.PruneOptions)
	if err == nil && r.End != nil {
		r.End(b.Name(), sum)
	}

	return err
}
