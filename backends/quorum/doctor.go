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
)

// Scope implements backends.Scoped.
func (q *Store) Scope(ctx context.Context) (string, error) {
	scopes := make([]string, len(q.of))
	err := backends.Each(len(q.of), func(i int) (err error) {
		scopes[i] = q.of[i].Name()
		if s, ok := q.of[i].(backends.Scoped); ok {
			scopes[i], err = s.Scope(ctx)
		}
		return err
	})

	return "a majority of: " + strings.Join(scopes, "; "), err
}

// Doctor implements backends.Doctor.
func (q *Store) Doctor(ctx context.Context) []backends.Check {
	clocks := make(chan backends.Check)
	go func() { clocks <- q.checkClocks(ctx) }()

	found := make([][]backends.Check, len(q.of))
	_ = backends.Each(len(q.of), func(i int) error {
		if d, ok := q.of[i].(backends.Doctor); ok {
			found[i] = d.Doctor(ctx)
		}
		return nil
	})

	return slices.Concat(slices.Concat(found...), q.findAliases(ctx), []backends.Check{<-clocks})
}

// findAliases has a finding if two hosts are one server. Each is asked to create the same document, and only the second
// name of a server finds it there. A server that fails is for its own checks to report.
func (q *Store) findAliases(ctx context.Context) []backends.Check {
	name := "doctor/" + rand.Text()
	found := make([]backends.Check, len(q.of))

	_ = backends.Each(len(q.of), func(i int) error {
		own := fmt.Sprint(i, " ", q.of[i].Name())
		is, _, err := q.of[i].Swap(ctx, name, "", []byte(own))
		if errors.Is(err, backends.ErrConflict) && is.Version != "" && string(is.Data) != own {
			_, other, _ := strings.Cut(string(is.Data), " ")
			found[i] = backends.Checked(q, "servers", "", backends.Permanent(
				fmt.Sprintf("%s and %s are the same server", other, q.of[i].Name()), "specify at least three different servers"))
		}
		return nil
	})
	_ = backends.Each(len(q.of), func(i int) error { return q.of[i].Delete(ctx, name) }) // nobody reads it if it stays

	return slices.DeleteFunc(found, func(c backends.Check) bool { return c.Cause == "" })
}

// checkClocks finds a wrong clock while the others still outvote it.
func (q *Store) checkClocks(ctx context.Context) backends.Check {
	offsets := make([]time.Duration, len(q.of))
	err := backends.Each(len(q.of), func(i int) error {
		_, now, err := q.of[i].Load(ctx, "k/now") // even a user for only some keys can read it
		offsets[i] = time.Until(now)
		return err
	})
	if err != nil {
		return backends.Checked(q, "clocks", "not checked, because a server is not responding", nil)
	}

	ahead, behind := slices.Index(offsets, slices.Max(offsets)), slices.Index(offsets, slices.Min(offsets))
	skew := offsets[ahead] - offsets[behind]

	check := backends.Checked(q, "clocks", "the servers' clocks agree", nil)
	if skew > time.Second {
		check.Cause = fmt.Sprintf("%s is %v ahead of %s", q.of[ahead].Name(), skew.Round(time.Second), q.of[behind].Name())
		check.Remedy = fmt.Sprintf("run NTP on all servers: if clock skew exceeds %v, jobs may stop when one server fails", maxSkew)
	}

	return check
}
