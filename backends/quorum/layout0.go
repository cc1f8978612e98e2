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
)

// oldCopies is layout 0, in which each server had a copy of everything, and a majority counted. A migration needs all
// servers: without one, it could not tell whether a pause had a majority.
type oldCopies struct {
	store  *Store
	copies []layout0.Source
}

// Layout0 is for lockrun migrate.
func (q *Store) Layout0(timeout time.Duration) layout0.Source {
	o := &oldCopies{store: q}
	for _, s := range q.of {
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
	return backends.Each(len(o.copies), func(i int) error { return o.copies[i].Fence(ctx) })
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

// newestGranted returns the copy with the last token that was granted. A server that answered late may have a higher one,
// which nobody got. Less than a majority can have a lower one, so the lowest majority has it.
func (o *oldCopies) newestGranted(copies []layout0.Key) layout0.Key {
	slices.SortFunc(copies, func(a, b layout0.Key) int { return cmp.Or(cmp.Compare(a.Token, b.Token), b.Starts-a.Starts) })
	return copies[min(o.store.majority(), len(copies))-1]
}

// agreed has the counters, the pause and the leases of a majority. One copy of a live lease is enough,
// since its holder may not know yet that other servers have lost theirs.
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

// Records returns each run once. A server that missed its end may call it crashed, or know it by another token.
func (o *oldCopies) Records(ctx context.Context, key string) (all []layout0.Record, err error) {
	places := map[string]int{} // by id, and by token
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

// knowsBetter trusts the run itself most, then an operator, and last a successor that had to guess.
func knowsBetter(a, b backends.Record) bool {
	rank := func(r backends.Record) int {
		if r.Outcome.Released() {
			return 2
		}
		return map[backends.Outcome]int{backends.Unlocked: 1, backends.Crashed: -1}[r.Outcome]
	}
	return rank(a) > rank(b) || rank(a) == rank(b) && a.Token > b.Token
}

// Marks passes a run id again only if a later server knows more about it.
func (o *oldCopies) Marks(ctx context.Context, key string, each func([]layout0.Mark) error) error {
	passed := map[string]int{} // attempts, or the most for a success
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
