package storeset

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// Visit tracks which stores have failed during one operation.
//
// After a store fails, the operation skips it and continues with the others. If the store is
// required, the operation ends with a [Down] error. Otherwise the failure is only reported to
// [Set.LeftOut].
type Visit struct {
	set   *Set
	needs Role
	down  []*Member
	errs  Down
}

// Down lists the errors of the required stores that were unavailable during an operation.
type Down []error

// Error joins the error messages into one line.
func (d Down) Error() string {
	texts := make([]string, len(d))
	for i, err := range d {
		texts[i] = err.Error()
	}

	return strings.Join(texts, "; ")
}

// Unwrap returns the errors.
func (d Down) Unwrap() []error { return d }

// Visit starts tracking store failures for one operation. The operation fails only if an
// unavailable store has one of the roles in `needs`.
func (s *Set) Visit(needs Role) *Visit { return &Visit{set: s, needs: needs} }

// Each calls the callback for each store that has one of the roles and has not failed yet. If the
// callback returns an error, the store is marked as unavailable.
func (v *Visit) Each(roles Role, do func(*Member, core.Backend) error) {
	for _, m := range v.set.With(roles) {
		v.Ask(m, func(b core.Backend) error { return do(m, b) })
	}
}

// Ask opens the store m and passes it to the callback, unless m has already failed during this
// operation. It reports whether the callback ran and succeeded. Any error marks m as unavailable.
func (v *Visit) Ask(m *Member, do func(core.Backend) error) bool {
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

// Err returns an error of type [Down] if any required store was unavailable, and nil otherwise.
func (v *Visit) Err() error {
	if len(v.errs) == 0 {
		return nil
	}
	return v.errs
}

// request calls do with a context that expires after s.Timeout.
func (s *Set) request(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := dial.WithTimeout(ctx, s.Timeout)
	defer cancel()

	return do(ctx)
}

// retry repeats the callback until the store responds or s.Timeout expires. The callback must be
// idempotent.
func (s *Set) retry(ctx context.Context, do func(context.Context) error) error {
	return s.request(ctx, func(ctx context.Context) error {
		return retry.UntilAnswered(ctx, func() error { return do(ctx) })
	})
}

// answered converts ErrNotHeld to nil, because ErrNotHeld is a normal response and not a store
// failure.
func answered(err error) error {
	if errors.Is(err, backends.ErrNotHeld) {
		return nil
	}
	return err
}
