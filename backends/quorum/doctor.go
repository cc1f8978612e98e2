package quorum

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/manual"
	"github.com/lockrun/lockrun/internal/storekit/diagnose"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
)

// Scope implements [backends.Scoped].
func (q *Store) Scope(ctx context.Context) (string, error) {
	scopes := make([]string, len(q.stores))
	err := parallel.Each(len(q.stores), func(i int) (err error) {
		scopes[i] = q.stores[i].Name()
		if s, ok := q.stores[i].(backends.Scoped); ok {
			scopes[i], err = s.Scope(ctx)
		}
		return err
	})

	return "a majority of: " + strings.Join(scopes, "; "), err
}

// Doctor implements [backends.Doctor]. It checks each member, compares their clocks, and detects
// hosts that are the same server.
func (q *Store) Doctor(ctx context.Context) []backends.Check {
	clocks := make(chan backends.Check)
	go func() { clocks <- q.checkClocks(ctx) }()

	found := make([][]backends.Check, len(q.stores))
	_ = parallel.Each(len(q.stores), func(i int) error {
		if d, ok := q.stores[i].(backends.Doctor); ok {
			found[i] = d.Doctor(ctx)
		}
		return nil
	})

	return slices.Concat(slices.Concat(found...), q.findAliases(ctx), []backends.Check{<-clocks})
}

// findAliases reports hosts that are the same server. It creates the same document through every
// host, so a conflict reveals a second name for one server. Other errors are left for the member's
// own checks to report.
func (q *Store) findAliases(ctx context.Context) []backends.Check {
	name := "doctor/" + rand.Text()
	found := make([]backends.Check, len(q.stores))

	_ = parallel.Each(len(q.stores), func(i int) error {
		own := fmt.Sprint(i, " ", q.stores[i].Name())
		is, _, err := q.stores[i].Swap(ctx, name, "", []byte(own))
		if errors.Is(err, backends.ErrConflict) && is.Version != "" && string(is.Data) != own {
			_, other, _ := strings.Cut(string(is.Data), " ")
			found[i] = diagnose.Checked(q, "servers", "", backends.Permanent(
				fmt.Sprintf("%s and %s are the same server", other, q.stores[i].Name()),
				"specify at least three different servers; if jobs already use this URL, move them to the new servers and another prefix by following "+manual.Move))
		}
		return nil
	})
	_ = parallel.Each(len(q.stores), func(i int) error { return q.stores[i].Delete(ctx, name) }) // a leftover is harmless

	return slices.DeleteFunc(found, func(c backends.Check) bool { return c.Cause == "" })
}

// checkClocks warns about a wrong clock while the other members still outvote it.
func (q *Store) checkClocks(ctx context.Context) backends.Check {
	offsets := make([]time.Duration, len(q.stores))
	err := parallel.Each(len(q.stores), func(i int) error {
		_, now, err := q.stores[i].Load(ctx, "k/now") // readable even with a per-key ACL
		offsets[i] = time.Until(now)
		return err
	})
	if err != nil {
		return diagnose.Checked(q, "clocks", "not checked, because a server is not responding", nil)
	}

	ahead, behind := slices.Index(offsets, slices.Max(offsets)), slices.Index(offsets, slices.Min(offsets))
	skew := offsets[ahead] - offsets[behind]

	check := diagnose.Checked(q, "clocks", "the servers' clocks agree", nil)
	if skew > time.Second {
		check.Cause = fmt.Sprintf("%s is %v ahead of %s", q.stores[ahead].Name(), skew.Round(time.Second), q.stores[behind].Name())
		check.Remedy = fmt.Sprintf("run NTP on all servers: if clock skew exceeds %v, jobs may stop when one server fails", maxSkew)
	}

	return check
}
