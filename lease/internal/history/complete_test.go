package history_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
	"github.com/lockrun/lockrun/lease/internal/history"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

var seeds = flag.Uint64("seeds", 8, "number of random stores for TestHistoryEqualsAPlainRead")

// storedRecords returns the records in the named documents.
func storedRecords(t *testing.T, s backends.Store, names []string) (all []backends.Record) {
	for _, name := range names {
		all = append(all, state.ParsePage([]byte(Stored(t, s, name)))...)
	}
	return all
}

// plainRead returns a key's retained records in no particular order, by reading all its documents.
func plainRead(t *testing.T, s backends.Store, key string, keep backends.Keep) (all []backends.Record) {
	d, err := state.Decode(key, []byte(Stored(t, s, storage.KeyName(key))))
	testutil.Check(t, err)

	runs := storedRecords(t, s, storage.PageNames(d))
	for _, line := range d.Log.Recent {
		runs = append(runs, state.ParseRecord(line))
	}
	refusals := storedRecords(t, s, slices.Sorted(slices.Values(Listed(t, s, storage.Refusals.Dir(key)))))

	// The last success is always retained. It counts towards the limit only in the key's document.
	tokens := map[int64]bool{}
	if last := d.Log.LastSuccess; last != nil {
		all, tokens[last.Token] = append(all, *last), d.Log.Find(last.Token) == nil
	}

	for _, written := range [][]backends.Record{runs, refusals} {
		kept := 0
		for _, r := range slices.Backward(written) {
			if !tokens[r.Token] && kept < keep.Runs && time.Since(r.EndedAt) <= keep.Age {
				kept++
				if d.Log.LastSuccess == nil || r.Token != d.Log.LastSuccess.Token {
					all = append(all, r)
				}
			}
			tokens[r.Token] = r.Token != 0
		}
	}

	for _, slot := range d.Slots {
		if !slot.Recorded && !slot.Expires.After(time.Now()) {
			all = append(all, backends.Record{Key: key, Token: slot.Token, Outcome: backends.Crashed, EndedAt: slot.Expires})
		}
	}
	return all
}

// wantSelection checks that got is what q selects from all, newest first. Records with the same end
// time may come in any order.
func wantSelection(t *testing.T, reader string, got, all []backends.Record, q backends.Query) {
	t.Helper()

	describe := func(r backends.Record) string { return fmt.Sprint(r.Token, " ", summarise(r)) }
	want := slices.DeleteFunc(slices.Clone(all), func(r backends.Record) bool { return !q.Matches(r) })
	slices.SortFunc(want, core.NewestFirst)

	unlisted := map[string]bool{}
	for _, r := range want {
		unlisted[describe(r)] = true
	}
	if q.Limit > 0 {
		want = want[:min(q.Limit, len(want))]
	}

	if len(got) != len(want) {
		t.Fatalf("%s, %+v: %d records, want %d", reader, q, len(got), len(want))
	}
	for i, r := range got {
		if !r.EndedAt.Equal(want[i].EndedAt) || !unlisted[describe(r)] {
			t.Fatalf("%s, %+v: record %d is %swant %s", reader, q, i, describe(r), describe(want[i]))
		}
		delete(unlisted, describe(r))
	}
}

// wantComplete checks the results of q for the history, and for the survey that check, status and
// the web page use.
func wantComplete(t *testing.T, b Backend, all []backends.Record, q backends.Query) {
	t.Helper()

	got, err := b.History(t.Context(), q)
	testutil.Check(t, err)
	wantSelection(t, "history", got, all, q)

	depth := func(*core.Entry, int) core.Depth { return core.Depth{Runs: &q.Since, Limit: q.Limit} }
	entries, err := survey.Collect(b.Survey(t.Context(), core.Selection{History: depth}))
	testutil.Check(t, err)
	for _, e := range entries {
		wantSelection(t, "survey", e.Records, all, backends.Query{Key: e.Key, Since: q.Since, Limit: q.Limit, Outcomes: backends.Runs})
	}
}

func TestHistoryEqualsAPlainRead(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { checkRandomStore(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func checkRandomStore(t *testing.T, random *rand.Rand) {
	s, began := memory.New(nil), time.Now()

	var pools []*pool
	for i, most := range []int{50, 15, 3} {
		pools = append(pools, &pool{t: t, b: host(s), key: fmt.Sprint("k", i), slots: 1 + random.IntN(most)})
	}
	for range 60 {
		pools[random.IntN(len(pools))].act(random)
	}

	keep := backends.DefaultKeep
	switch random.IntN(4) {
	case 0:
		keep.Runs = 1 + random.IntN(100)
	case 1:
		keep.Age = time.Since(began) * 3 / 4
	}
	b := lease.New(s, backends.Options{Keep: keep}).(Backend)

	var all []backends.Record
	for _, p := range pools {
		all = append(all, plainRead(t, s, p.key, keep)...)
	}
	since := func() time.Time { return all[random.IntN(len(all))].EndedAt }

	for _, open := range []int{1, 1 + random.IntN(8), history.MaxOpen} {
		history.SetMaxOpen(t, open)
		for _, q := range []backends.Query{
			{}, {Since: since()}, {Since: since()}, {Limit: 1 + random.IntN(60)}, {Key: "k0", Limit: 1 + random.IntN(30)},
			{Since: since(), Outcomes: []backends.Outcome{backends.Runs[random.IntN(len(backends.Runs))], backends.Failed}},
		} {
			wantComplete(t, b, all, q)
		}
	}
}
