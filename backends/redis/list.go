package redis

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/storekit/parallel"
)

// tagsOf returns the tags that names with this prefix may have.
func (s *Store) tagsOf(prefix string) []string {
	if strings.Count(prefix, "/") > 1 {
		return []string{s.tag(prefix)}
	}

	return s.tags
}

// readIndex is ListFrom for one tag. A negative limit means unlimited.
func (s *Store) readIndex(ctx context.Context, tag, prefix, after string, limit int) ([]string, error) {
	from := "[" + prefix
	if after >= prefix {
		from = "(" + after
	}

	got, err := s.do(ctx, tag, []any{"ZRANGEBYLEX", s.index(tag), from, "(" + prefix + "\xff", "LIMIT", 0, limit})
	if err != nil {
		return nil, err
	}

	members, _ := got[0].([]any)
	names := make([]string, len(members))
	for i, member := range members {
		names[i] = fmt.Sprint(member)
	}

	return names, nil
}

// readIndexes calls readIndex concurrently for each tag.
func (s *Store) readIndexes(ctx context.Context, tags []string, prefix, after string, limit int) ([][]string, error) {
	lists := make([][]string, len(tags))
	err := parallel.Each(len(tags), func(i int) (err error) {
		lists[i], err = s.readIndex(ctx, tags[i], prefix, after, limit)
		return err
	})

	return lists, err
}

// List implements [backends.Store].
func (s *Store) List(ctx context.Context, prefix string) ([]string, error) {
	lists, err := s.readIndexes(ctx, s.tagsOf(prefix), prefix, "", -1)
	return slices.Concat(lists...), err
}

// ListFrom implements [backends.Pager]. In a cluster it first reads twice each tag's share of the
// page, and then rereads only the tags that may have more names within the page.
func (s *Store) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	tags := s.tagsOf(prefix)
	if len(tags) == 1 {
		return s.readIndex(ctx, tags[0], prefix, after, limit)
	}

	share := 2 * (limit/len(tags) + 1)
	lists, err := s.readIndexes(ctx, tags, prefix, after, share)
	if err != nil {
		return nil, err
	}
	page := firstOf(lists, limit)

	var cutShort []string
	for i, list := range lists {
		if len(list) == share && (len(page) < limit || list[share-1] < page[limit-1]) {
			cutShort = append(cutShort, tags[i])
		}
	}

	lists, err = s.readIndexes(ctx, cutShort, prefix, after, limit)
	return firstOf(append(lists, page), limit), err
}

// firstOf merges lists and returns the first n distinct names in sorted order.
func firstOf(lists [][]string, n int) []string {
	names := slices.Concat(lists...)
	slices.Sort(names)
	names = slices.Compact(names)

	return names[:min(n, len(names))]
}
