package lease

import (
	"context"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// refusalShelf is the documents with a key's refusals: single ones, and packs. A name has the time of the newest.
type refusalShelf struct {
	prefix, after string
	listed        bool
	names         []string        // oldest first
	taken         map[string]bool // by name
	seen          map[uint64]copies
}

// copies counts equal records. While refusals are being packed, they are in two places.
type copies struct{ single, packed int32 }

var refusalSeed = maphash.MakeSeed()

// refusalsOf returns the trail of a key's refusals. It is empty until listRefusals has seen it.
func (r *reporter) refusalsOf(s *snapshot, q backends.Query) *trail {
	refusals := &refusalShelf{prefix: skipName(s.Key, ""), taken: map[string]bool{}, seen: map[uint64]copies{}}
	t := r.newTrail(s, q, refusals)
	refusals.after = skipName(s.Key, timeName(t.oldest))

	return t
}

func (s *refusalShelf) newest() (time.Time, bool) {
	if len(s.names) == 0 {
		return time.Time{}, false
	}

	digits, _, _ := strings.Cut(strings.TrimPrefix(s.names[len(s.names)-1], s.prefix), "-")
	millis, _ := strconv.ParseInt(digits, 16, 64)

	return time.UnixMilli(millis + 1), true
}

func (s *refusalShelf) take(n int) []string {
	cut := max(0, len(s.names)-n)
	names := s.names[cut:]
	s.names = s.names[:cut]
	slices.Reverse(names)

	return names
}

func (s *refusalShelf) open(items []backends.Item) (all []backends.Record) {
	for _, item := range items {
		s.taken[item.Name] = true
		if item.Version == "" {
			s.listed = false // it may be in a pack by now
			continue
		}
		all = append(all, s.unseen(strings.Split(string(item.Data), "\n"))...)
	}
	slices.SortStableFunc(all, backends.NewestFirst)

	return all
}

// unseen parses the lines of one document, except those that another had.
func (s *refusalShelf) unseen(lines []string) (all []backends.Record) {
	here := map[uint64]int32{}
	for _, text := range slices.Backward(lines) {
		id := maphash.String(refusalSeed, text)
		here[id]++

		n := s.seen[id]
		before := max(n.single, n.packed)
		if len(lines) == 1 {
			n.single++
		} else {
			n.packed = max(n.packed, here[id])
		}
		s.seen[id] = n

		if max(n.single, n.packed) > before {
			all = append(all, parse(text))
		}
	}

	return all
}

// end follows all names of the shelf.
func (s *refusalShelf) end() string { return s.prefix + "~" }

// fill takes the shelf's own names from a sorted list.
func (s *refusalShelf) fill(names []string) {
	from, _ := slices.BinarySearch(names, s.after)
	to, _ := slices.BinarySearch(names, s.end())

	s.names = slices.DeleteFunc(slices.Clone(names[from:to]), func(name string) bool { return s.taken[name] })
	s.listed = true
}

// fewShelves is how many are listed one by one without trying to save requests.
const fewShelves = 32

// listRefusals finds the names for the trails that lack them.
func (r *reporter) listRefusals(ctx context.Context, trails []*trail) error {
	var shelves []*refusalShelf
	for _, t := range trails {
		if s, ok := t.shelf.(*refusalShelf); ok && !s.listed {
			shelves = append(shelves, s)
		}
	}

	if len(shelves) > fewShelves {
		if err := r.listTogether(ctx, shelves); err != nil {
			return err
		}
		shelves = slices.DeleteFunc(shelves, func(s *refusalShelf) bool { return s.listed })
	}

	return backends.Each(len(shelves), func(i int) error {
		names, err := r.names(ctx, shelves[i].prefix, shelves[i].after)
		shelves[i].fill(names)
		return err
	})
}

// listTogether fills as many shelves as one request covers. In a store with many keys, most have few refusals or none.
func (r *reporter) listTogether(ctx context.Context, shelves []*refusalShelf) (err error) {
	prefix := "s/" + escape(r.Prefix)
	names, more := r.refusals, false

	if _, paged := r.b.store.(backends.Pager); paged {
		first := slices.MinFunc(shelves, func(a, b *refusalShelf) int { return strings.Compare(a.after, b.after) })
		names, more, err = r.page(ctx, prefix, first.after, 4*len(shelves))
	} else if names == nil {
		names, err = r.names(ctx, prefix, "")
		r.refusals = append([]string{}, names...)
	}
	if err != nil {
		return err
	}

	for _, s := range shelves {
		if !more || s.end() < names[len(names)-1] {
			s.fill(names)
		}
	}

	return nil
}
