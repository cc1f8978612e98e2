package history

import (
	"cmp"
	"context"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// refusalSource reads the records of a key's refused runs. Each document holds one or more records,
// and its name contains the time of the newest.
type refusalSource struct {
	prefix, after string
	before        string // if set, documents from this name on have already been emitted
	listed        bool
	names         []string        // documents still to be loaded, oldest first
	taken         map[string]bool // names of the documents already loaded
	seen          map[uint64]copies
}

// copies counts how often a reader has seen the record of a refused run, so that duplicates can be
// skipped. Cleanup moves each record from a document of its own into a document that holds many,
// and during the move the reader can see both copies. single counts copies in the first kind of
// document, and packed those in the second.
type copies struct{ single, packed int32 }

var refusalSeed = maphash.MakeSeed()

// refusalsOf returns a cursor over the records of a key's refused runs. The caller must pass the
// cursor to listRefusals before reading, or it yields no records.
func (r *reporter) refusalsOf(s *snapshot, q backends.Query) *cursor {
	refusals := &refusalSource{prefix: storage.Refusals.Dir(s.Key), taken: map[string]bool{}, seen: map[uint64]copies{}}
	t := r.newCursor(s, q, refusals)
	refusals.after = refusals.prefix + storage.TimeName(t.oldest())

	return t
}

func (s *refusalSource) newest() (time.Time, bool) {
	if len(s.names) == 0 {
		return time.Time{}, false
	}

	digits, _, _ := strings.Cut(strings.TrimPrefix(s.names[len(s.names)-1], s.prefix), "-")
	millis, _ := strconv.ParseInt(digits, 16, 64)

	return time.UnixMilli(millis + 1), true
}

// nextEnd returns an exclusive upper bound on the names with the same time as the next document.
func (s *refusalSource) nextEnd() string {
	at, _ := s.newest()
	return s.prefix + storage.TimeName(at)
}

func (s *refusalSource) checkpoint() checkpoint {
	before := s.nextEnd()
	return func(time.Time) {
		s.before = before
		s.names, s.listed, s.taken, s.seen = nil, false, map[string]bool{}, map[uint64]copies{}
	}
}

func (s *refusalSource) take(n int) []string {
	cut := max(0, len(s.names)-n)
	names := s.names[cut:]
	s.names = s.names[:cut]
	slices.Reverse(names)

	return names
}

func (s *refusalSource) open(items []backends.Item) (all []backends.Record) {
	for _, item := range items {
		s.taken[item.Name] = true
		if item.Version == "" {
			s.listed = false // list again, because the deleted refusal may have been moved into a pack
			continue
		}
		all = append(all, s.unseen(strings.Split(string(item.Data), "\n"))...)
	}
	slices.SortStableFunc(all, core.NewestFirst)

	return all
}

// unseen parses the lines of one document, skipping records already read from another document.
func (s *refusalSource) unseen(lines []string) (all []backends.Record) {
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
			all = append(all, state.ParseRecord(text))
		}
	}

	return all
}

// end returns a string that sorts after all of the source's document names.
func (s *refusalSource) end() string { return s.prefix + "~" }

// fill takes a sorted listing of documents, and saves in s.names those that are in s's range and
// have not been read.
func (s *refusalSource) fill(names []string) {
	from, _ := slices.BinarySearch(names, s.after)
	to, _ := slices.BinarySearch(names, s.end())
	names = names[from:to]

	n, _ := slices.BinarySearch(names, cmp.Or(s.before, s.end()))
	s.names = slices.Clone(names[:n])

	// Unless the source was rewound to a pack, cleanup may since have moved its next records into
	// one. A pack is named after its newest record, so that pack sorts after s.before.
	atPack := n > 0 && storage.IsPack(names[n-1]) && s.nextEnd() == s.before
	if i := slices.IndexFunc(names[n:], storage.IsPack); i >= 0 && !atPack {
		s.names = append(s.names, names[n+i])
	}

	s.names = slices.DeleteFunc(s.names, func(name string) bool { return s.taken[name] })
	s.listed = true
}

// fewSources is the largest number of keys whose refusal records are listed one key at a time. With
// more keys, each list request covers many keys.
const fewSources = 32

// listRefusals fetches the names of the documents that record refused runs, for each cursor that
// still needs them.
func (r *reporter) listRefusals(ctx context.Context, cursors []*cursor) error {
	var sources []*refusalSource
	for _, t := range cursors {
		if s, ok := t.source.(*refusalSource); ok && !s.listed {
			sources = append(sources, s)
		}
	}

	if len(sources) > fewSources {
		if err := r.listTogether(ctx, sources); err != nil {
			return err
		}
		sources = slices.DeleteFunc(sources, func(s *refusalSource) bool { return s.listed })
	}

	return parallel.Each(len(sources), func(i int) error {
		names, err := r.reader.AllPages(ctx, sources[i].prefix, sources[i].after)
		sources[i].fill(names)
		return err
	})
}

// listTogether lists the refusal documents of many keys in one request instead of one request per
// key, because in a large store most keys have few refusals or none. The response may be truncated,
// so a key's entry in sources is filled in only if all of that key's documents were listed.
func (r *reporter) listTogether(ctx context.Context, sources []*refusalSource) (err error) {
	prefix := storage.Refusals.Prefix(r.Prefix)
	names, more := r.refusals, false

	if r.store.Can.Pager != nil {
		first := slices.MinFunc(sources, func(a, b *refusalSource) int { return strings.Compare(a.after, b.after) })
		names, more, err = r.reader.Page(ctx, prefix, first.after, 4*len(sources))
	} else if names == nil {
		names, err = r.reader.AllPages(ctx, prefix, "")
		r.refusals = append([]string{}, names...)
	}
	if err != nil {
		return err
	}

	for _, s := range sources {
		if !more || s.end() < names[len(names)-1] {
			s.fill(names)
		}
	}

	return nil
}
