package listing

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// fakePager returns a Pager for a server that replaces "/" with the argument slash when it sorts
// names, and therefore lists the characters in early before those in late. It adds the number of
// listed names to *returned.
func fakePager(names []string, slash, early, late string, returned *int) Pager {
	rank := strings.NewReplacer("/", slash).Replace
	names = slices.SortedFunc(slices.Values(names), func(a, b string) int { return strings.Compare(rank(a), rank(b)) })

	return Pager{
		Scan: func(_ context.Context, prefix, after string, limit int) (page []string, _ error) {
			for _, name := range names {
				if len(page) < limit && strings.HasPrefix(name, prefix) && name > after && rank(name) > rank(after) {
					page = append(page, name)
				}
			}
			*returned += len(page)

			return page, nil
		},
		Misplaced: func(_ context.Context, prefix, after, last string) ([]string, error) {
			return append(Siblings(prefix, after, late, early), Siblings(prefix, last, early, late)...), nil
		},
	}
}

func TestEveryPageIsInByteOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var names []string
	for range 400 {
		name := "s/"
		for range 1 + random.IntN(6) {
			name += string("-/09a"[random.IntN(5)])
		}
		names = append(names, name)
	}
	names = smallest(names, len(names))

	for _, order := range [][3]string{{":", "09", "/"}, {"\x00", "/", "-"}, {"/", "/", "-"}} {
		var returned, needed int
		pager := fakePager(names, order[0], order[1], order[2], &returned)

		for i, after := range names {
			limit := 1 + random.IntN(20)
			want := names[i+1 : min(i+1+limit, len(names))]
			needed += len(want)

			got, err := pager.ListFrom(t.Context(), "s/", after, limit)
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("%q: ListFrom after %s = %v, %v; want %v", order, after, got, err, want)
			}
		}

		if returned > 3*needed {
			t.Errorf("%q: the pager read %d names to return %d", order, returned, needed)
		}
	}
}
