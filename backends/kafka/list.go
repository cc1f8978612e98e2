package kafka

import (
	"context"
	"math"
	"slices"
	"strings"
)

// listEntry is a pending item of a listing: either a branch of the index that has yet to be
// expanded, or a name that was found.
type listEntry struct {
	prefix string // common prefix of the entry's names, each terminated by a zero byte
	at     int64  // offset of the latest change among those names
	found  bool   // prefix is the full name of an existing document
}

// mayHave reports whether l can contain a name that has the given prefix and is greater than after.
func (l listEntry) mayHave(prefix, after string) bool {
	least := after + "\x01"

	return (strings.HasPrefix(l.prefix, prefix) || strings.HasPrefix(prefix, l.prefix)) &&
		(l.prefix > least || strings.HasPrefix(least, l.prefix))
}

// follow expands each entry by one level of the index, and returns the results in byte order.
func (v *view) follow(entries []listEntry) (next []listEntry) {
	for _, l := range entries {
		if l.found {
			next = append(next, l)
			continue
		}

		r := v.resolve(l.at)
		if r == nil {
			continue
		}

		if doc := v.get(r.doc); doc != nil && doc.data != nil {
			next = append(next, listEntry{prefix: r.name + "\x00", found: true})
		}

		for f, b := range r.Index {
			if len(l.prefix) <= f.level() && f.level() <= len(r.name) && b.At >= v.start && !b.Dead {
				next = append(next, listEntry{prefix: r.name[:f.level()] + string([]byte{byte(f)}), at: b.At})
			}
		}
	}

	slices.SortFunc(next, func(a, b listEntry) int { return strings.Compare(a.prefix, b.prefix) })

	return next
}

// List implements backends.Store. It caches the listed documents for a subsequent Load.
func (s *Store) List(ctx context.Context, prefix string) ([]string, error) {
	return s.ListFrom(ctx, prefix, "", math.MaxInt)
}

// ListFrom implements backends.Pager.
func (s *Store) ListFrom(ctx context.Context, prefix, after string, limit int) (names []string, err error) {
	err = s.exclusive(ctx, func() error {
		names, err = s.list(ctx, prefix, after, limit)
		return err
	})

	return names, err
}

// list expands entries in byte order, so that it reads few records beyond those needed for limit.
func (s *Store) list(ctx context.Context, prefix, after string, limit int) (names []string, err error) {
	if _, err := s.sync(ctx, nil); err != nil {
		return nil, err
	}

	var root *record
	if err := s.find(ctx, func(v *view) { root = v.root() }); err != nil || root == nil {
		return nil, err
	}

	for entries := []listEntry{{at: root.at}}; len(entries) > 0 && len(names) < limit; {
		if entries[0].found {
			names = append(names, strings.TrimSuffix(entries[0].prefix, "\x00"))
			entries = entries[1:]
			continue
		}

		var next []listEntry
		n := min(len(entries), limit-len(names), 4*maxSpans)
		if err := s.find(ctx, func(v *view) { next = v.follow(entries[:n]) }); err != nil {
			return nil, err
		}

		next = slices.DeleteFunc(next, func(l listEntry) bool { return !l.mayHave(prefix, after) })
		entries = append(next, entries[n:]...)
		s.view.trim()
	}

	return names, nil
}
