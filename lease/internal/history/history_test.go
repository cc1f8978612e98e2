package history_test

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
)

// A client that polls the history must pay only for new records.
func TestHistorySinceReadsOnlyNewPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now().Truncate(time.Second).Add(-400 * time.Minute)
		loads := map[string]int{} // by the first letter of the document's name
		s := &hookstore.Store{Store: memory.New(func() time.Time { return now }), Before: func(_ context.Context, r hookstore.Request) error {
			if r.Op == hookstore.Load {
				for _, name := range r.Names {
					loads[name[:1]]++
				}
			}
			return nil
		}}
		b := host(s)
		for range 400 {
			now = now.Add(time.Minute)
			r := Request("")
			r.Schedule = "@daily"
			l := Acquired(t, b, r)
			r.Owner, r.Last = backends.NewOwner(), true
			_, _ = b.Acquire(t.Context(), r) // records a refusal
			testutil.Check(t, l.Release(t.Context(), Success))
		}
		for _, c := range []struct {
			q                  backends.Query
			runs, skips, pages int
		}{
			{backends.Query{Since: now.Add(-5 * time.Minute)}, 6, 6, 4},
			{backends.Query{Since: now.Add(-time.Hour)}, 61, 61, 20},
			{backends.Query{Since: now.Add(-70 * Day)}, 400, 400, 40},
			{backends.Query{Key: "k", Limit: 20}, 20, 20, 4},
			{backends.Query{Outcomes: []backends.Outcome{backends.Succeeded}}, 400, 0, 40},
		} {
			clear(loads)
			records := WantHistory(t, b, c.q, cmp.Or(c.q.Limit, c.runs+c.skips))
			if loads["h"] > c.pages || loads["s"] > c.skips || records[0].EndedAt.Before(now) {
				t.Errorf("%+v: loaded %v, and the newest record is %+v", c.q, loads, records[0])
			}
			if slices.ContainsFunc(records, func(r backends.Record) bool { return r.Schedule != "@daily" }) {
				t.Errorf("%+v: a record lacks its schedule", c.q)
			}
		}
	})
}

func TestTheLastSuccessIsNotForgotten(t *testing.T) {
	b := lease.New(memory.New(nil), backends.Options{Keep: backends.Keep{Runs: 2, Age: time.Hour}})
	Ran(t, b, Request(""), Success)
	for range 29 {
		Ran(t, b, Request(""), backends.End{Outcome: backends.Failed})
	}
	WantHistory(t, b, backends.Query{Key: "k", Limit: 1, Outcomes: []backends.Outcome{backends.Succeeded}}, 1)
	WantHistory(t, b, backends.Query{Key: "k"}, 3)
}
