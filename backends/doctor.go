package backends

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

// Checked returns the finding for a check that ended with err. fine is the text if err is nil.
func Checked(s Store, what, fine string, err error) Check {
	c := Check{Backend: s.Name(), Check: what, OK: err == nil, Cause: fine}
	if err != nil {
		c.Cause = err.Error()
	}
	var known *Error
	if errors.As(err, &known) {
		c.Cause, c.Remedy = known.Err.Error(), known.Remedy
	}
	return c
}

// CheckWrites checks that documents can be written. It tries a write at the version never, which no document has. So nothing is
// written, but servers check rights first.
func CheckWrites(ctx context.Context, s Store, never string) []Check {
	_, _, err := s.Swap(ctx, "k/~", never, nil)
	if errors.Is(err, ErrConflict) {
		err = nil
	}
	return []Check{Checked(s, "write", "leases can be acquired", err)}
}

// ProbeWrites creates, changes and deletes a document, as a run does. The name must be new, and in no folder of package lease.
func ProbeWrites(ctx context.Context, s Store, name string) error {
	created, _, err := s.Swap(ctx, name, "", []byte("{}"))
	if err == nil {
		_, _, err = s.Swap(ctx, name, created.Version, []byte("{}"))
	}
	if errors.Is(err, ErrConflict) {
		err = Permanent("the server acknowledged a write but did not store it", "check for triggers, policies and proxies that change requests")
	}

	return cmp.Or(err, s.Delete(ctx, name))
}

// CheckServers asks each of n servers on its own, since a cluster hides a dead server until the next one fails.
func CheckServers(s Store, n int, ask func(i int) error) Check {
	errs := make([]error, n)
	_ = Each(n, func(i int) error { errs[i] = ask(i); return nil })
	down := slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(down) == 0 || len(down) == n {
		return Checked(s, "servers", "all servers respond", errors.Join(down...))
	}
	c := Checked(s, "servers", "", down[0])
	c.OK, c.Remedy = true, "restart that server; lockrun needs a majority of the servers"
	return c
}
