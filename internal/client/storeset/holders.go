package storeset

import (
	"context"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// runLeases lists the leases of one run, in the order of the stores.
type runLeases []lease

// lease is the state of a lease, together with the store that granted it.
type lease struct {
	backends.State
	member *Member
}

// holders returns the runs that hold key in any store. If token is not 0, it returns only the run
// that has this token in some store.
func (v *Visit) holders(ctx context.Context, key string, token int64) (all []runLeases) {
	v.Each(Leases, func(m *Member, b core.Backend) error {
		var states []backends.State
		err := v.set.retry(ctx, func(ctx context.Context) (err error) {
			states, err = b.Status(ctx, key)
			return err
		})

		for _, s := range states {
			i := slices.IndexFunc(all, func(h runLeases) bool { return SameRun(h[0].State, s) })
			switch {
			case i >= 0:
				all[i] = append(all[i], lease{s, m})
			case s.State == backends.Held:
				all = append(all, runLeases{{s, m}})
			}
		}
		return err
	})

	return slices.DeleteFunc(all, func(h runLeases) bool {
		return token != 0 && !slices.ContainsFunc(h, func(l lease) bool { return l.Token == token })
	})
}
