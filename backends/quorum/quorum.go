// Package quorum makes one store of several independent ones. It works while most of them do.
//
// The algorithm is CASPaxos (Denis Rystsov, 2018), see change. A store that comes back empty has forgotten documents, and may
// then vote for an old one. So leases are safe if one store forgets at a time, and heartbeats reach all of them in between.
package quorum

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Store is a backends.Store.
type Store struct {
	name     string
	readOnly bool
	of       []backends.Store
	all      []int  // the numbers of all stores
	id       string // makes ballots of different processes different

	mu   sync.Mutex
	blur time.Duration
}

// Of opens each host of a URL as a store of its own. The stores have to be Watchers.
func Of(open backends.OpenFunc) backends.OpenFunc {
	return func(u *backends.URL, o backends.Options) (backends.Store, error) {
		q := &Store{name: u.String(), readOnly: o.ReadOnly, id: rand.Text()}
		for i, host := range u.Hosts {
			one := *u
			one.Scheme, one.Hosts = strings.TrimSuffix(u.Scheme, "+quorum"), []string{host}
			s, err := open(&one, o)
			if err != nil {
				return nil, err
			}
			q.of, q.all = append(q.of, s), append(q.all, i)
		}
		hosts := slices.Clone(u.Hosts)
		slices.Sort(hosts)
		if len(slices.Compact(hosts)) < max(3, len(q.of)) {
			return nil, u.Wrong("it does not name three different servers or more", u.Scheme+"://h1,h2,h3")
		}
		return q, nil
	}
}

func (q *Store) Name() string { return q.name }

func (q *Store) Close() (err error) {
	for _, s := range q.of {
		err = cmp.Or(err, s.Close())
	}
	return err
}

// Doctor implements backends.Doctor.
func (q *Store) Doctor(ctx context.Context) []backends.Check {
	found := make([][]backends.Check, len(q.of))
	_ = backends.Each(len(q.of), func(i int) error {
		if d, ok := q.of[i].(backends.Doctor); ok {
			found[i] = d.Doctor(ctx)
		}
		return nil
	})
	return slices.Concat(found...)
}

// majority is how many stores are more than half.
func (q *Store) majority() int { return len(q.of)/2 + 1 }

// patience is how long to wait for the other stores once a majority has answered. A dead or frozen one costs this once per
// change.
const patience = 20 * time.Millisecond

// each calls f for some of the stores at once, and returns the answers by store. It fails without a majority.
func each[T any](ctx context.Context, q *Store, some []int, f func(ctx context.Context, i int) (T, error)) (map[int]T, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		i   int
		is  T
		err error
	}
	answers, began := make(chan answer, len(some)), time.Now()
	for _, i := range some {
		go func() { is, err := f(ctx, i); answers <- answer{i, is, err} }()
	}
	good, errs, conflicts := map[int]T{}, []error{}, 0
	var late <-chan time.Time
	for n := 0; n < len(some); n++ {
		select {
		case a := <-answers:
			if a.err == nil {
				good[a.i] = a.is
			} else if errs = append(errs, a.err); errors.Is(a.err, backends.ErrConflict) {
				conflicts++
			}
			if late == nil && len(good)+conflicts >= q.majority() {
				late = time.After(max(patience, 2*time.Since(began)))
			}
		case <-late:
			n = len(some)
		}
	}
	switch {
	case len(good) >= q.majority():
		return good, nil
	case conflicts > 0:
		return nil, backends.ErrConflict
	}
	first := &backends.Error{Err: errs[0]}
	errors.As(errs[0], &first)
	return nil, &backends.Error{Err: fmt.Errorf("only %d of %d servers answer; %w", len(good), len(q.of), first.Err), Remedy: first.Remedy,
		Permanent: !slices.ContainsFunc(errs, func(err error) bool { return !backends.IsPermanent(err) })}
}

// List returns what any store has.
func (q *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	lists, err := each(ctx, q, q.all, func(ctx context.Context, i int) ([]string, error) { return q.of[i].List(ctx, prefix) })
	for _, list := range lists {
		names = append(names, list...)
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// Delete may miss a store that does not answer. Then the document may come back, which does no harm.
func (q *Store) Delete(ctx context.Context, names ...string) error {
	_, err := each(ctx, q, q.all, func(ctx context.Context, i int) (bool, error) { return true, q.of[i].Delete(ctx, names...) })
	return err
}

// Blur implements backends.Blurred.
func (q *Store) Blur() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.blur
}

// clock combines the times of a majority, whose clocks may differ. The result lies between low and high.
//
// More than half of all stores are at or above low, and more than half at or below high. So the low of one answer is never above
// the high of another, whichever stores gave them, except for the time that has passed. That is what leases need: they run from
// high, and others judge them by low. One clock of three may be wrong by years.
func (q *Store) clock(times []time.Time) time.Time {
	slices.SortFunc(times, time.Time.Compare)
	low, high := times[len(times)-q.majority()], times[q.majority()-1]
	half := max(0, high.Sub(low)/2)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.blur = max(q.blur, half)
	return low.Add(half)
}
