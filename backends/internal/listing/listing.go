// Package listing provides pagination in byte order for servers that sort "/" differently.
package listing

import (
	"context"
	"slices"
	"strings"
)

// Pager implements backends.Pager. It reads a page in the server's order, and then adds the names
// that belong on that page in byte order.
type Pager struct {
	// Scan lists names in the server's order, starting at after, until it has at least limit names
	// that are greater than after in byte order. after is "" or begins with prefix.
	Scan func(ctx context.Context, prefix, after string, limit int) ([]string, error)

	// Misplaced returns the prefixes of the names that Scan may have missed: names greater than
	// after that the server lists earlier, and names less than last that it lists later. Each
	// result is longer than prefix. last is "" if the scan reached the end.
	Misplaced func(ctx context.Context, prefix, after, last string) ([]string, error)
}

// ListFrom implements backends.Pager.
func (p Pager) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	if after < prefix {
		after = ""
	} else if !strings.HasPrefix(after, prefix) {
		return nil, nil
	}

	names, err := p.Scan(ctx, prefix, after, limit)
	if err != nil {
		return nil, err
	}

	names = smallest(names, limit)
	last := ""
	if len(names) == limit {
		last = names[len(names)-1]
	}
	misplaced, err := p.Misplaced(ctx, prefix, after, last)
	if err != nil {
		return nil, err
	}

	slices.Sort(misplaced)
	for _, prefix := range misplaced {
		if len(names) == limit && prefix > names[limit-1] {
			break
		}

		more, err := p.ListFrom(ctx, prefix, after, limit)
		if err != nil {
			return nil, err
		}
		names = smallest(append(names, more...), limit)
	}

	return names, nil
}

func smallest(names []string, n int) []string {
	slices.Sort(names)
	names = slices.Compact(names)

	return names[:min(n, len(names))]
}

// Siblings finds each position in name, after prefix, whose character is in the set at. For each,
// it returns name up to that position followed by each character in the set to. For example,
// Siblings("k/", "k/a-b", "-", "/") returns "k/a/".
func Siblings(prefix, name, at, to string) (prefixes []string) {
	for i := len(prefix); i < len(name); i++ {
		if strings.IndexByte(at, name[i]) < 0 {
			continue
		}
		for _, c := range to {
			prefixes = append(prefixes, name[:i]+string(c))
		}
	}

	return prefixes
}
