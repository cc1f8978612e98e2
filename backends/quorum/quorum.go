// Package quorum makes one store of several independent ones. It works while most of them do.
//
// The algorithm is CASPaxos (Denis Rystsov, 2018), see change. A store that comes back empty has forgotten documents, and may
// then vote for an old one. So leases are safe if one store forgets at a time, and heartbeats reach all of them in between.
//
// It is no backends.Remover. A store that missed a removal would bring the document back, and might outvote a newer one.
package quorum

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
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

	backlogs []*backlog // by store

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
			q.backlogs = append(q.backlogs, newBacklog(s, o.WithDefaults().Timeout))
		}
		hosts := slices.Clone(u.Hosts)
		slices.Sort(hosts)
		if len(slices.Compact(hosts)) < max(3, len(q.of)) {
			return nil, u.Wrong("the URL must name at least three different servers", u.Scheme+"://h1,h2,h3")
		}
		return q, nil
	}
}

func (q *Store) Name() string { return q.name }

// Close gives slow stores a moment to catch up.
func (q *Store) Close() error {
	return backends.Each(len(q.of), func(i int) error {
		q.backlogs[i].close()
		return q.of[i].Close()
	})
}

// majority is how many stores are more than half.
func (q *Store) majority() int { return len(q.of)/2 + 1 }

// patience is how long to wait for the other stores once a majority has answered. A dead or frozen one costs this once per
// change.
const patience = 20 * time.Millisecond

// longPatience applies when there is a reason to hear from a slow store.
const longPatience = 500 * time.Millisecond

// each calls f for some of the stores at once, and returns the answers by store. It fails without a majority.
func each[T any](ctx context.Context, q *Store, some []int, f func(ctx context.Context, i int) (T, error)) (map[int]T, error) {
	return gather(ctx, q, some, f, func(map[int]T) time.Duration { return patience })
}

// gather is like each, but wait decides from a majority's answers how long to wait for the next one.
func gather[T any](
	ctx context.Context, q *Store, some []int, f func(context.Context, int) (T, error), wait func(map[int]T) time.Duration,
) (map[int]T, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	type answer struct {
		store int
		value T
		err   error
	}
	answers, began := make(chan answer, len(some)), time.Now()
	for _, i := range some {
		go func() {
			value, err := f(ctx, i)
			answers <- answer{store: i, value: value, err: err}
		}()
	}

	good, errs, conflicts := map[int]T{}, []error{}, 0
	var late <-chan time.Time
collect:
	for range some {
		var a answer
		select {
		case a = <-answers:
		case <-late:
			break collect
		}

		switch {
		case a.err == nil:
			good[a.store] = a.value
		case errors.Is(a.err, backends.ErrConflict):
			conflicts++
		default:
			errs = append(errs, a.err)
		}

		if len(good)+conflicts >= q.majority() {
			late = time.After(max(wait(good), 2*time.Since(began)))
		}
	}

	switch {
	case len(good) >= q.majority():
		return good, nil
	case conflicts > 0:
		return nil, backends.ErrConflict
	}

	return nil, q.noMajority(len(good), errs)
}

func (q *Store) noMajority(answered int, errs []error) error {
	first := &backends.Error{Err: errs[0]}
	errors.As(errs[0], &first)

	return &backends.Error{
		Err:       fmt.Errorf("only %d of %d servers responded; %w", answered, len(q.of), first.Err),
		Remedy:    first.Remedy,
		Permanent: !slices.ContainsFunc(errs, func(err error) bool { return !backends.IsPermanent(err) }),
	}
}

// List returns what any store has.
func (q *Store) List(ctx context.Context, prefix string) ([]string, error) {
	return q.union(ctx, func(ctx context.Context, i int) ([]string, error) { return q.of[i].List(ctx, prefix) })
}

// ListFrom implements backends.Pager.
func (q *Store) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	names, err := q.union(ctx, func(ctx context.Context, i int) ([]string, error) {
		return backends.ListFrom(ctx, q.of[i], prefix, after, limit)
	})

	return names[:min(limit, len(names))], err
}

// union returns the names that any store lists, in order.
func (q *Store) union(ctx context.Context, list func(ctx context.Context, i int) ([]string, error)) ([]string, error) {
	lists, err := each(ctx, q, q.all, list)

	names := slices.Concat(slices.Collect(maps.Values(lists))...)
	slices.Sort(names)

	return slices.Compact(names), err
}

// Delete may miss a store that does not answer. Then the document may come back, which does no harm.
func (q *Store) Delete(ctx context.Context, names ...string) error {
	done, err := each(ctx, q, q.all, func(ctx context.Context, i int) (bool, error) { return true, q.of[i].Delete(ctx, names...) })
	if err != nil {
		return err
	}

	for i, b := range q.backlogs {
		for _, name := range names {
			b.note(name, nil, done[i])
		}
	}

	return nil
}
