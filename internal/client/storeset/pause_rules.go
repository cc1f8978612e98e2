package storeset

import (
	"context"

	"github.com/lockrun/lockrun/internal/core"
)

// PauseRules implements survey.Source. It omits the rules of a store that is only a fallback,
// because [Set.Resume] does not end them.
func (r Report) PauseRules(ctx context.Context) (all []core.PauseRule, mainErr error) {
	r.Visit(0).Each(Any, func(m *Member, b core.Backend) error {
		if !m.keepsRules() {
			return nil
		}

		return r.request(ctx, func(ctx context.Context) error {
			rules, err := b.PauseRules(ctx)
			if all = append(all, rules...); m == r.Main() {
				mainErr = err
			}
			return err
		})
	})
	return all, mainErr
}
