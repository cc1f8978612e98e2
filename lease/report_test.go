package lease

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
)

// pageCounter counts the documents that are loaded.
type pageCounter struct {
	backends.Store
	loads map[string]int
}

func (c *pageCounter) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	for _, name := range names {
		c.loads[name[:1]]++
	}
	return c.Store.Load(ctx, names...)
}

// Whoever asks again and again only pays for what is new.
func TestHistorySinceReadsOnlyNewPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now().Truncate(time.Second).Add(-400 * time.Minute)
		s := &pageCounter{memory.New(func() time.Time { return now }), map[string]int{}}
		b := host(s)
		for range 400 {
			now = now.Add(time.Minute)
			r := request("")
			r.Schedule = "@daily"
			l := acquired(t, b, r)
			r.Owner, r.Last = backends.NewOwner(), true
			_, _ = b.Acquire(t.Context(), r) // is refused
			must(t, l.Release(t.Context(), success))
		}
		for _, c := range []struct {
			q                  backends.Query
			runs, skips, pages int
		}{
			{backends.Query{Since: now.Add(-5 * time.Minute)}, 6, 6, 4},
			{backends.Query{Since: now.Add(-time.Hour)}, 61, 61, 20},
			{backends.Query{Since: now.Add(-70 * day)}, 400, 400, 40},
			{backends.Query{Key: "k", Limit: 20}, 20, 20, 4},
			{backends.Query{Outcomes: []backends.Outcome{backends.Succeeded}}, 400, 0, 40},
		} {
			clear(s.loads)
			records := wantHistory(t, b, c.q, cmp.Or(c.q.Limit, c.runs+c.skips))
			if s.loads["h"] > c.pages || s.loads["s"] > c.skips || records[0].EndedAt.Before(now) {
				t.Errorf("%+v: loaded %v, and the newest record is %+v", c.q, s.loads, records[0])
			}
			if slices.ContainsFunc(records, func(r backends.Record) bool { return r.Schedule != "@daily" }) {
				t.Errorf("%+v: a record lacks its schedule", c.q)
			}
		}
	})
}

func TestTheLastSuccessIsNotForgotten(t *testing.T) {
	b := New(memory.New(nil), backends.Options{Keep: backends.Keep{Runs: 2, Age: time.Hour}})
	ran(t, b, request(""), success)
	for range 29 {
		ran(t, b, request(""), backends.End{Outcome: backends.Failed})
	}
	wantHistory(t, b, backends.Query{Key: "k", Limit: 1, Outcomes: []backends.Outcome{backends.Succeeded}}, 1)
	wantHistory(t, b, backends.Query{Key: "k"}, 3)
}

// wantHistory returns the records of a query, which must be n.
func wantHistory(t *testing.T, b backends.Backend, q backends.Query, n int) []backends.Record {
	t.Helper()
	records, err := b.History(t.Context(), q)
	if err != nil || len(records) != n {
		t.Fatalf("%+v: %d records, %v; want %d", q, len(records), err, n)
	}
	return records
}
