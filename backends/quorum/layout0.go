package quorum

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
)

// oldCopies reads layout 0 (the format of release 0.1.0), in which every server had a full copy of
// the data and the majority decided. Migration requires all servers, because otherwise it could not
// determine whether a pause had a majority.
type oldCopies struct {
	store  *Store
	copies []layout0.Source
}

// Layout0 gives lockrun migrate access to the data of release 0.1.0. It returns nil if the members
// cannot have such data.
func (q *Store) Layout0(timeout time.Duration) layout0.Source {
	o := &oldCopies{store: q}
	for _, s := range q.stores {
		source := layout0.Of(s, timeout)
		if source == nil {
			return nil
		}
		o.copies = append(o.copies, source)
	}
	return o
}

func (o *oldCopies) Found(ctx context.Context) (bool, error) {
	found, err := each(ctx, o.store, o.store.all, func(ctx context.Context, i int) (bool, error) {
		return o.copies[i].Found(ctx)
	})
	return slices.Contains(slices.Collect(maps.Values(found)), true), err
}

func (o *oldCopies) Fence(ctx context.Context) error {
	return parallel.Each(len(o.copies), func(i int) error { return o.copies[i].Fence(ctx) })
}

func (o *oldCopies) Keys(ctx context.Context) (all []layout0.Key, err error) {
	byName := map[string][]layout0.Key{}
	for _, source := range o.copies {
		keys, err := source.Keys(ctx)
		if err != nil {
			return nil, err
		}
		for _, k := range keys {
			byName[k.Name] = append(byName[k.Name], k)
		}
	}

	for _, copies := range byName {
		all = append(all, o.agreed(copies))
	}
	return all, nil
}

// newestGranted returns the copy with the last granted token. A server that responded late may have
// a higher token that no run received. Only a minority can have a lower token, so the granted token
// is the highest among the majority with the lowest tokens.
func (o *oldCopies) newestGranted(copies []layout0.Key) layout0.Key {
	slices.SortFunc(copies, func(a, b layout0.Key) int { return cmp.Or(cmp.Compare(a.Token, b.Token), b.Starts-a.Starts) })
	return copies[min(o.store.majority(), len(copies))-1]
}

// agreed merges the copies of a key into the counters, pause and leases that a majority has. A live
// lease needs only one copy, because its holder may not have noticed yet that the other servers
// lost theirs.
func (o *oldCopies) agreed(copies []layout0.Key) layout0.Key {
	newest := o.newestGranted(copies)
	k := layout0.Key{Name: newest.Name, Token: newest.Token, Starts: newest.Starts}

	var pauses []*layout0.Pause
	leases := map[int64][]layout0.Lease{}
	for _, c := range copies {
		if c.Pause != nil {
			pauses = append(pauses, c.Pause)
		}
		for _, l := range c.Leases {
			leases[l.Token] = append(leases[l.Token], l)
		}
	}

	if len(pauses) >= o.store.majority() {
		k.Pause = slices.MaxFunc(pauses, func(a, b *layout0.Pause) int { return a.At.Compare(b.At) })
	}
	for _, same := range leases {
		live := slices.IndexFunc(same, func(l layout0.Lease) bool { return l.Live })
		if live >= 0 || len(same) >= o.store.majority() {
			k.Leases = append(k.Leases, same[max(0, live)])
		}
	}
	return k
}

// Records returns one record per run. A server that missed the end of a run may have recorded it as
// crashed, or under a different token.
func (o *oldCopies) Records(ctx context.Context, key string) (all []layout0.Record, err error) {
	places := map[string]int{} // index into all, by ID and by token
	for _, source := range o.copies {
		records, err := source.Records(ctx, key)
		if err != nil {
			return nil, err
		}

		for _, r := range records {
			token := fmt.Sprint("#", r.Token)
			i, known := places[r.ID]
			if !known && r.Token != 0 {
				i, known = places[token]
			}

			if !known {
				i = len(all)
				all = append(all, r)
			}
			if knowsBetter(r.Record, all[i].Record) {
				all[i] = r
			}
			places[r.ID], places[token] = i, i
		}
	}
	return all, nil
}

// knowsBetter reports whether a is more reliable than b. The run's own report ranks highest, then
// an operator's unlock, and last a crash inferred by a later run.
func knowsBetter(a, b backends.Record) bool {
	rank := func(r backends.Record) int {
		if r.Outcome.Released() {
			return 2
		}
		return map[backends.Outcome]int{backends.Unlocked: 1, backends.Crashed: -1}[r.Outcome]
	}
	return rank(a) > rank(b) || rank(a) == rank(b) && a.Token > b.Token
}

// Marks yields a run id again only if a later server has recorded more progress for it.
func (o *oldCopies) Marks(ctx context.Context, key string, each func([]layout0.Mark) error) error {
	passed := map[string]int{} // attempts by run id; MaxInt after a success
	known := func(m layout0.Mark) bool {
		progress := m.Attempts
		if !m.Done.IsZero() {
			progress = math.MaxInt
		}

		before := passed[m.RunID]
		passed[m.RunID] = max(before, progress)
		return progress <= before
	}

	for _, source := range o.copies {
		err := source.Marks(ctx, key, func(marks []layout0.Mark) error { return each(slices.DeleteFunc(marks, known)) })
		if err != nil {
			return err
		}
	}
	return nil
}
