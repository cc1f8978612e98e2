package history

import (
	"slices"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

func TestHorizon(t *testing.T) {
	const now = 1000

	// results returns n results that end in consecutive seconds, and take the slots in turn.
	results := func(n, firstEnd, slots int) (all []backends.Record) {
		for i := range n {
			ended := time.Unix(int64(firstEnd+i), 0)
			all = append(all, backends.Record{Outcome: backends.Succeeded, Slot: new(i % slots), StartedAt: ended.Add(-time.Second), EndedAt: ended})
		}
		return all
	}
	replacing := func(all []backends.Record) []backends.Record {
		for i := range all {
			all[i].LastSeen = all[i].StartedAt
		}
		return all
	}
	thenEarlier := append(results(20, 100, 20), results(1, 118, 1)...)

	for _, c := range []struct {
		name    string
		written []backends.Record
		skew    time.Duration
		want    int64
	}{
		{"one slot", results(10, 100, 1), 0, 104},
		{"too few results", results(4, 100, 1), 0, now},
		{"two slots", results(20, 100, 2), 0, 112},
		{"no slot is reused", results(20, 100, 20), 0, 112},
		{"one result is late", thenEarlier, 0, now},
		{"the disorder is within the clock's uncertainty", thenEarlier, time.Second, 112},
		{"a reused slot after a late result", append(results(20, 100, 15), results(1, 50, 1)...), 0, 115},
		{"results that replace crashes", replacing(results(20, 100, 1)), 0, now},
		{"the clock was set back", append(results(1, 2000, 1), results(9, 100, 1)...), 0, 2000},
	} {
		h := horizon{at: time.Unix(now, 0), skew: c.skew}
		page := slices.Clone(c.written)
		slices.Reverse(page)

		if h.add(page); h.at.Unix() != c.want {
			t.Errorf("%s: the bound is second %d, want %d", c.name, h.at.Unix(), c.want)
		}
	}
}
