package backends

import (
	"context"
	"errors"
	"slices"
)

// Checked is what a Doctor found: that all is well, or an error.
func Checked(s Store, what, well string, err error) Check {
	c := Check{Backend: s.Name(), Check: what, OK: err == nil, Cause: well}
	if err != nil {
		c.Cause = err.Error()
	}
	var known *Error
	if errors.As(err, &known) {
		c.Cause, c.Remedy = known.Err.Error(), known.Remedy
	}
	return c
}

// CheckWrites examines for a Doctor whether documents can be written. It asks for a write whose condition cannot hold, since no
// document has the version never. So nothing is written, but servers look at rights first.
func CheckWrites(ctx context.Context, s Store, never string) []Check {
	_, _, err := s.Swap(ctx, "k/~", never, nil)
	if errors.Is(err, ErrConflict) {
		err = nil
	}
	return []Check{Checked(s, "write", "leases can be taken", err)}
}

// CheckServers examines for a Doctor whether each of n servers answers, since together they hide that one is down until the next
// one goes. ask asks one of them.
func CheckServers(s Store, n int, ask func(i int) error) Check {
	errs := make([]error, n)
	_ = Each(n, func(i int) error { errs[i] = ask(i); return nil })
	down := slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(down) == 0 || len(down) == n {
		return Checked(s, "servers", "all of them answer", errors.Join(down...))
	}
	c := Checked(s, "servers", "", down[0])
	c.OK, c.Remedy = true, "start it again; lockrun needs most of them"
	return c
}
