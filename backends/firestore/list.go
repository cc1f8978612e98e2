package firestore

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends/internal/listing"
)

const (
	maxPage    = 1000 // maximum number of names per query
	aboveASCII = "\u00ff"
	digits     = "0123456789"
)

// List implements backends.Store.
func (s *Store) List(ctx context.Context, prefix string) ([]string, error) {
	return s.scan(ctx, prefix, "", math.MaxInt)
}

// ListFrom implements backends.Pager.
func (s *Store) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	return listing.Pager{Scan: s.scan, Misplaced: s.misplaced}.ListFrom(ctx, prefix, after, limit)
}

// misplaced implements listing.Pager.Misplaced. Document IDs have colons in place of slashes, so
// the server lists a1 before a/x.
//
// Each digit in last marks a directory that could be misplaced. Instead of querying them all,
// misplaced fetches the next name, which rules out every directory that sorts before that name.
func (s *Store) misplaced(ctx context.Context, prefix, after, last string) ([]string, error) {
	prefixes := listing.Siblings(prefix, after, "/", digits)

	next := last
	for _, dir := range slices.Backward(listing.Siblings(prefix, last, digits, "/")) {
		if s.id(next) < s.id(dir) {
			names, err := s.namesAfter(ctx, prefix, dir, 1)
			if len(names) == 0 {
				return prefixes, err
			}
			next = names[0]
		}

		if strings.HasPrefix(next, dir) {
			prefixes = append(prefixes, dir)
		}
	}

	return prefixes, nil
}

// scan returns up to limit names that sort after the given name, both in byte order and in the
// server's order.
func (s *Store) scan(ctx context.Context, prefix, after string, limit int) (names []string, err error) {
	for start := after; len(names) < limit; {
		size := min(limit-len(names), maxPage)
		page, err := s.namesAfter(ctx, prefix, start, size)
		if err != nil {
			return nil, err
		}

		for _, name := range page {
			start = name
			if name > after {
				names = append(names, name)
			} else { // skip the rest of this name's directory
				start = name[:strings.LastIndex(name, "/")+1] + aboveASCII
			}
		}
		if len(page) < size {
			break
		}
	}

	return names, nil
}

// namesAfter runs one query. Firestore bills each returned name as a read.
func (s *Store) namesAfter(ctx context.Context, prefix, after string, limit int) (names []string, err error) {
	var r queryResults
	if _, err := s.ask(ctx, s.parent+":runQuery", s.namesQuery(prefix, after, limit), &r); err != nil {
		return nil, err
	}

	for _, one := range r {
		if one.Document != nil {
			names = append(names, one.Document.name())
		}
	}

	return names, nil
}

func (s *Store) namesQuery(prefix, after string, limit int) object {
	id := object{"fieldPath": "__name__"}
	bound := func(op, name string) object {
		return object{"fieldFilter": object{"field": id, "op": op, "value": object{"referenceValue": s.id(name)}}}
	}

	from := bound("GREATER_THAN_OR_EQUAL", prefix)
	if after != "" {
		from = bound("GREATER_THAN", after)
	}
	to := bound("LESS_THAN", prefix+aboveASCII)

	return object{"structuredQuery": object{
		"select":  object{"fields": []object{id}},
		"from":    []object{{"collectionId": s.collection}},
		"where":   object{"compositeFilter": object{"op": "AND", "filters": []object{from, to}}},
		"orderBy": []object{{"field": id}},
		"limit":   limit,
	}}
}
