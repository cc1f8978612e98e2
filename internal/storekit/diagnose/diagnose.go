// Package diagnose provides the checks that several stores run for the doctor command.
package diagnose

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
)

// Checked returns the result of the check named what, which ended with err. If err is nil, fine is
// used as the description.
func Checked(s backends.Store, what, fine string, err error) backends.Check {
	c := backends.Check{Backend: s.Name(), Check: what, OK: err == nil, Cause: fine}
	if err != nil {
		c.Cause = err.Error()
	}
	var known *backends.Error
	if errors.As(err, &known) {
		c.Cause, c.Remedy = known.Err.Error(), known.Remedy
	}
	return c
}

// CheckWrites checks write permission without writing anything. The last argument must be a
// version that no document has. CheckWrites attempts a Swap with that version, and relies on
// servers checking permissions before versions.
func CheckWrites(ctx context.Context, s backends.Store, never string) []backends.Check {
	_, _, err := s.Swap(ctx, "k/~", never, nil)
	if errors.Is(err, backends.ErrConflict) {
		err = nil
	}
	return []backends.Check{Checked(s, "write", "leases can be acquired", err)}
}

// ProbeWrites creates, updates and deletes a document, as a run does. The name must be unused, and
// outside the directories that package lease uses.
func ProbeWrites(ctx context.Context, s backends.Store, name string) error {
	created, _, err := s.Swap(ctx, name, "", []byte("{}"))
	if err == nil {
		_, _, err = s.Swap(ctx, name, created.Version, []byte("{}"))
	}
	if errors.Is(err, backends.ErrConflict) {
		err = backends.Permanent("the server acknowledged a write but did not store it", "check for triggers, policies and proxies that change requests")
	}

	return cmp.Or(err, s.Delete(ctx, name))
}

// CheckServers checks each of n servers individually by calling ask, because a cluster masks a dead
// server until another one fails.
func CheckServers(s backends.Store, n int, ask func(i int) error) backends.Check {
	errs := make([]error, n)
	_ = parallel.Each(n, func(i int) error { errs[i] = ask(i); return nil })
	down := slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(down) == 0 || len(down) == n {
		return Checked(s, "servers", "all servers respond", errors.Join(down...))
	}
	c := Checked(s, "servers", "", down[0])
	c.OK, c.Remedy = true, "restart that server; lockrun needs a majority of the servers"
	return c
}
