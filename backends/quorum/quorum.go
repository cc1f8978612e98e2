// Package quorum combines several independent stores, its members, into one store that is available
// while a majority of them is.
//
// The algorithm is CASPaxos (Denis Rystsov, 2018). A member that restarts without its data may vote
// for an outdated document. Leases are therefore safe as long as only one member loses its data at
// a time, and heartbeats reach all members between such losses.
//
// [Store] does not implement [backends.Remover], because a member that missed a removal would
// resurrect the document, which might then override a newer version.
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
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
)

// Store is a [backends.Store] that replicates each document to a majority of its members.
type Store struct {
	name     string
	readOnly bool
	stores   []backends.Store
	all      []int  // the indexes of all members
	id       string // makes ballots unique across processes

	backlogs []*backlog // indexed by member

	mu   sync.Mutex
	blur time.Duration
}

// Of returns a function that opens a quorum store, calling open for each host in the URL. The
// stores that open returns must implement [backends.Watcher].
func Of(open backends.OpenFunc) backends.OpenFunc {
	return func(u *backends.URL, o backends.Options) (backends.Store, error) {
		q := &Store{name: u.String(), readOnly: o.ReadOnly, id: rand.Text()}
		for i, host := range u.Hosts {
			if strings.HasPrefix(u.Addrs("")[i], "...") { // part of a misplaced secret
				host = "..."
			}

			one := *u
			one.Scheme, one.Hosts = strings.TrimSuffix(u.Scheme, "+quorum"), []string{host}
			s, err := open(&one, o)
			if err != nil {
				return nil, err
			}
			q.stores, q.all = append(q.stores, s), append(q.all, i)
			q.backlogs = append(q.backlogs, newBacklog(s, o.WithDefaults().Timeout))
		}
		hosts := slices.Clone(u.Hosts)
		slices.Sort(hosts)
		if len(slices.Compact(hosts)) < max(3, len(q.stores)) {
			return nil, u.Wrong("the URL must name at least three different servers", u.Scheme+"://h1,h2,h3")
		}
		return q, nil
	}
}

// Name implements [backends.Store].
func (q *Store) Name() string { return q.name }

// Close waits briefly for slow members to catch up, and then closes all members.
func (q *Store) Close() error {
	return parallel.Each(len(q.stores), func(i int) error {
		q.backlogs[i].close()
		return q.stores[i].Close()
	})
}

func (q *Store) majority() int { return len(q.stores)/2 + 1 }

// stragglerWait is the minimum time to wait for the remaining members once a majority has
// responded. A dead or frozen member causes this wait once per change.
const stragglerWait = 20 * time.Millisecond

// longStragglerWait replaces stragglerWait when a slow member's response may matter.
const longStragglerWait = 500 * time.Millisecond

// each calls f concurrently for the members in some, and returns the successful results by member.
// It fails unless a majority of all members succeeds.
func each[T any](ctx context.Context, q *Store, some []int, f func(ctx context.Context, i int) (T, error)) (map[int]T, error) {
	return gather(ctx, q, some, f, func(map[int]T) time.Duration { return stragglerWait })
}

// gather is like each, but once a majority has responded, it calls wait with the results so far to
// decide how long to wait for the next response.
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
		Err:       fmt.Errorf("only %d of %d servers responded; %w", answered, len(q.stores), first.Err),
		Remedy:    first.Remedy,
		Permanent: !slices.ContainsFunc(errs, func(err error) bool { return !backends.IsPermanent(err) }),
	}
}

// List implements [backends.Store]. It returns the names that any responding member has.
func (q *Store) List(ctx context.Context, prefix string) ([]string, error) {
	return q.union(ctx, func(ctx context.Context, i int) ([]string, error) { return q.stores[i].List(ctx, prefix) })
}

// ListFrom implements [backends.Pager].
func (q *Store) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	names, err := q.union(ctx, func(ctx context.Context, i int) ([]string, error) {
		return documents.ListFrom(ctx, q.stores[i], prefix, after, limit)
	})

	return names[:min(limit, len(names))], err
}

// union returns the sorted union of the members' lists.
func (q *Store) union(ctx context.Context, list func(ctx context.Context, i int) ([]string, error)) ([]string, error) {
	lists, err := each(ctx, q, q.all, list)

	names := slices.Concat(slices.Collect(maps.Values(lists))...)
	slices.Sort(names)

	return slices.Compact(names), err
}

// Delete implements [backends.Store]. A document may reappear if an unresponsive member misses the
// deletion. A waiter's queue entry that reappears blocks other runs until it expires, like the
// entry of a waiter that was killed.
func (q *Store) Delete(ctx context.Context, names ...string) error {
	done, err := each(ctx, q, q.all, func(ctx context.Context, i int) (bool, error) { return true, q.stores[i].Delete(ctx, names...) })
	if err != nil {
		return err
	}

	for i, b := range q.backlogs {
		for _, name := range names {
			b.enqueue(name, nil, done[i])
		}
	}

	return nil
}
