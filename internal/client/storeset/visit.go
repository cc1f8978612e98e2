package storeset

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/dial"
	"github.com/lockrun/lockrun/internal/full"
)

// Visit is one operation's way through the stores. It has the one rule for a store that is down:
//
// The store is not asked again, and the others are. If the operation needs it, the operation ends with [Down].
// Otherwise [Set.LeftOut] hears of it, and the result stands.
type Visit struct {
	set   *Set
	needs Role
	down  []*Member
	errs  Down
}

// Down has the errors of the stores that an operation needed, and that did not answer.
type Down []error

// Error puts them on one line.
func (d Down) Error() string {
	texts := make([]string, len(d))
	for i, err := range d {
		texts[i] = err.Error()
	}

	return strings.Join(texts, "; ")
}

// Unwrap returns the errors.
func (d Down) Unwrap() []error { return d }

// Visit begins an operation that needs the stores with these roles.
func (s *Set) Visit(needs Role) *Visit { return &Visit{set: s, needs: needs} }

// Each calls do for each store that has one of the roles and is not down. An error of do means that it is.
func (v *Visit) Each(roles Role, do func(*Member, full.Backend) error) {
	for _, m := range v.set.With(roles) {
		v.Ask(m, func(b full.Backend) error { return do(m, b) })
	}
}

// Ask is Each for one store. It reports whether the store has answered.
func (v *Visit) Ask(m *Member, do func(full.Backend) error) bool {
	if slices.Contains(v.down, m) {
		return false
	}

	b, err := m.Open()
	if err == nil {
		err = do(b)
	}
	if err != nil {
		v.fail(m, err)
	}

	return err == nil
}

func (v *Visit) fail(m *Member, err error) {
	v.down = append(v.down, m)

	switch {
	case m.Is(v.needs):
		v.errs = append(v.errs, err)
	case v.set.LeftOut != nil && !errors.Is(err, context.Canceled):
		v.set.LeftOut(m, err)
	}
}

// Err returns Down if a store that the operation needs is down, and otherwise nil.
func (v *Visit) Err() error {
	if len(v.errs) == 0 {
		return nil
	}
	return v.errs
}

// request calls do within the timeout.
func (s *Set) request(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := dial.WithTimeout(ctx, s.Timeout)
	defer cancel()

	return do(ctx)
}

// retry is request for something that is safe to repeat.
func (s *Set) retry(ctx context.Context, do func(context.Context) error) error {
	return s.request(ctx, func(ctx context.Context) error {
		return backends.UntilAnswered(ctx, func() error { return do(ctx) })
	})
}

// answered treats "there was nothing to do" as the answer that it is.
func answered(err error) error {
	if errors.Is(err, backends.ErrNotHeld) {
		return nil
	}
	return err
}
