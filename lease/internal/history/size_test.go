package history_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease/internal/history"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// readMeter counts reads as the cloud stores bill them, and can delay them.
type readMeter struct {
	*memory.Store
	delay     time.Duration
	calls     atomic.Int64
	requests  atomic.Int64 // assuming one request per loaded document
	documents atomic.Int64 // loaded or listed; an empty listing counts as one
}

func (m *readMeter) count(requests, documents int) {
	time.Sleep(m.delay)
	m.calls.Add(1)
	m.requests.Add(int64(requests))
	m.documents.Add(int64(max(1, documents)))
}

func (m *readMeter) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	m.count(len(names), len(names))
	return m.Store.Load(ctx, names...)
}

func (m *readMeter) List(ctx context.Context, prefix string) ([]string, error) {
	names, err := m.Store.List(ctx, prefix)
	m.count(1, len(names))
	return names, err
}

func (m *readMeter) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	names, err := m.Store.ListFrom(ctx, prefix, after, limit)
	m.count(1, len(names))
	return names, err
}

// contested runs a job once, and has the given number of other requests refused while it runs. It
// returns the expected records, formatted by summarise.
func contested(t *testing.T, s backends.Store, key string, refused int) (summaries []string) {
	b, r := host(s), Request("")
	r.Key, r.Last, r.Attachable = key, true, true
	l := Acquired(t, b, r)

	for range refused {
		time.Sleep(time.Second)
		r.Owner = backends.NewOwner()
		summaries = append(summaries, summarise(backends.Record{Key: key, Outcome: backends.Skipped, EndedAt: time.Now()}))
		_, _ = b.Acquire(t.Context(), r)
	}

	time.Sleep(time.Second)
	l, err := host(s).Attach(t.Context(), key, l.Grant().Token) // a new backend relies only on the store's clock
	testutil.Check(t, err)

	var ended time.Time
	testutil.Check(t, l.Release(t.Context(), backends.End{Outcome: backends.Succeeded, At: &ended}))

	return append(summaries, summarise(backends.Record{Key: key, Outcome: backends.Succeeded, EndedAt: ended}))
}

func summarise(r backends.Record) string {
	return fmt.Sprintln(r.Key, r.Outcome, r.EndedAt.UnixMicro())
}

// copyKey copies the documents of the key "original" to n new keys.
func copyKey(t *testing.T, s *memory.Store, n int) {
	names, err := s.List(t.Context(), "")
	testutil.Check(t, err)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, "original") })
	items, _, err := s.Load(t.Context(), names...)
	testutil.Check(t, err)

	for i := range n {
		rename := strings.NewReplacer("original", fmt.Sprint("copy-", i)).Replace
		for _, item := range items {
			_, _, err := s.Swap(t.Context(), rename(item.Name), "", []byte(rename(string(item.Data))))
			testutil.Check(t, err)
		}
	}
}

func TestFullHistoriesAreCheapToWatch(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		m := &readMeter{Store: memory.New(nil)}
		for range 1000 {
			contested(t, m.Store, "original", 1)
		}
		copyKey(t, m.Store, 19)

		WantHistory(t, host(m), backends.Query{Limit: 20}, 20)
		if n := m.requests.Load(); n > 100 {
			t.Errorf("the newest 20 records took %d requests", n)
		}

		feed := survey.Feed{Selection: core.Selection{Queues: true, Outputs: true}, First: survey.Lately}
		for range 2 {
			time.Sleep(time.Minute)
			m.documents.Store(0)
			testutil.Check(t, feed.Poll(t.Context(), core.Of(host(m)), func(*core.Entry, []survey.News) {}))
		}
		if n := m.documents.Load(); n > 70 {
			t.Errorf("a poll of an idle store read %d documents", n)
		}
	})
}

func TestManyKeysAreReadInBatchesWithATimeoutEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 1100
		m := &readMeter{Store: memory.New(nil), delay: backends.DefaultTimeout / 2}
		contested(t, m.Store, "original", 1)
		copyKey(t, m.Store, keys-1)

		entries, err := survey.Collect(host(m).Survey(t.Context(), core.Selection{History: survey.Everything}))
		testutil.Check(t, err)
		records, err := survey.Collect(host(m).Records(t.Context(), backends.Query{}, core.Selection{}))
		testutil.Check(t, err)
		if len(entries) != keys || len(records) != 2*keys || m.calls.Load() > keys/10 {
			t.Errorf("%d keys and %d records in %d requests", len(entries), len(records), m.calls.Load())
		}

		m.delay = 2 * backends.DefaultTimeout
		_, err = survey.Collect(host(m).Survey(t.Context(), core.Selection{}))
		if err == nil {
			t.Error("a request outlasted the timeout")
		}
	})
}

// Records from keys' documents, history pages and refusal packs are merged by time. The test covers
// few and many keys, on stores with and without paged listings.
func TestHistoryMergesRecordsInTimeOrder(t *testing.T) {
	t.Parallel()

	for _, keys := range []int{3, 2 * history.KeyBatchSize} {
		synctest.Test(t, func(t *testing.T) {
			s, random := memory.New(nil), rand.New(rand.NewPCG(1, 2))

			var happened []string
			for i := range 600 {
				n := random.IntN([]int{keys, keys, 2}[i%3])
				key := fmt.Sprint([]string{"a/", "a-", "ä"}[n%3], n)
				happened = append(happened, contested(t, s, key, random.IntN(4))...)
			}
			slices.Reverse(happened)

			for _, store := range []backends.Store{s, struct{ backends.Store }{s}} {
				for _, q := range []backends.Query{{}, {Limit: 50}, {Prefix: "a"}, {Prefix: "a/", Limit: 70}} {
					want := slices.DeleteFunc(slices.Clone(happened), func(s string) bool { return !strings.HasPrefix(s, q.Prefix) })
					if q.Limit > 0 {
						want = want[:q.Limit]
					}

					for i, r := range WantHistory(t, host(store), q, len(want)) {
						if summarise(r) != want[i] {
							t.Fatalf("%T, %+v: record %d is %s, want %s", store, q, i, summarise(r), want[i])
						}
					}
				}
			}
		})
	}
}

// If more than MaxOpen keys run every day, the merge must close and reopen cursors between days.
func TestHistoryWithMoreKeysThanOpenCursors(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		keys, days := history.MaxOpen+200, 3
		s := memory.New(nil)
		for range days {
			contested(t, s, "original", 0)
			time.Sleep(Day)
		}
		copyKey(t, s, keys-1)

		records := WantHistory(t, host(s), backends.Query{}, days*keys)
		distinct := map[string]bool{}
		for _, r := range records {
			distinct[summarise(r)] = true
		}

		if len(distinct) != len(records) || !slices.IsSortedFunc(records, core.NewestFirst) {
			t.Errorf("the records are out of order, or only %d are distinct", len(distinct))
		}
	})
}

// Another host may pack the refusals after a query has listed them but before it loads them.
func TestRefusalsPackedDuringQueryAppearOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &interrupted{Store: memory.New(nil)}
		contested(t, s.Store, "k", 5)

		names, err := s.List(t.Context(), storage.Refusals.Dir("k"))
		testutil.Check(t, err)
		slices.Sort(names)
		items, _, err := s.Load(t.Context(), names...)
		testutil.Check(t, err)

		pack := func() {
			var lines []string
			for _, item := range items {
				lines = append(lines, string(item.Data))
			}

			_, _, err := s.Swap(t.Context(), names[4]+"-pack", "", []byte(strings.Join(lines, "\n")))
			testutil.Check(t, err)
			testutil.Check(t, s.Delete(t.Context(), names...))
		}
		s.afterLoad = func() { s.afterLoad = pack } // after loading the key and the newest refusal

		WantHistory(t, host(s), backends.Query{Outcomes: backends.Refusals}, 5)
	})
}
