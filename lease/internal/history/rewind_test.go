package history_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
	"github.com/lockrun/lockrun/lease/internal/history"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// listHistory returns the summaries of the records that match q, and the number of documents that
// were read. If between is not nil, it is called after each record.
func listHistory(t *testing.T, s *memory.Store, q backends.Query, between func()) (summaries []string, reads int64) {
	t.Helper()

	m := &readMeter{Store: s}
	for r, err := range host(m).Records(t.Context(), q, core.Selection{}) {
		testutil.Check(t, err)
		summaries = append(summaries, summarise(r))
		if between != nil {
			between()
		}
	}
	return summaries, m.requests.Load()
}

// Many keys that are waiting for the merge to reach their older records must not make it reopen a
// busy key for each record.
func TestBusyKeysAreReadOnceAmongManyKeys(t *testing.T) {
	history.SetMaxOpen(t, 2*history.KeyBatchSize)

	for _, refused := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			s := memory.New(nil)
			contested(t, s, "original", refused)
			for range 200 {
				contested(t, s, "busy-1", refused)
				contested(t, s, "busy-2", refused)
			}
			contested(t, s, "original", refused)
			copyKey(t, s, 3*history.KeyBatchSize)

			_, reads := listHistory(t, s, backends.Query{}, nil)
			var parts int64
			for _, prefix := range []string{"busy", "original", "copy-1", "copy-2", "copy-3", "copy-4", "copy-5", "copy-6", "copy-7", "copy-8", "copy-9"} {
				_, n := listHistory(t, s, backends.Query{Prefix: prefix}, nil)
				parts += n
			}
			if reads > 4*parts {
				t.Errorf("with %d refusals per run, the history took %d reads, and its parts %d", refused, reads, parts)
			}
		})
	}
}

// busyStore returns a store in which three keys have taken turns to run. The key k0 has failed since
// its early runs, so its last success is in a history page.
func busyStore(t *testing.T, rounds int, keep backends.Keep) *memory.Store {
	s, random := memory.New(nil), rand.New(rand.NewPCG(1, 2))
	b := lease.New(s, backends.Options{Keep: keep})

	for round := range rounds {
		for _, n := range random.Perm(3) {
			r := Request("")
			r.Key, r.Last, r.Attachable = fmt.Sprint("k", n), true, true
			l := Acquired(t, b, r)

			time.Sleep(time.Second)
			r.Owner = backends.NewOwner()
			_, _ = b.Acquire(t.Context(), r) // records a refusal

			time.Sleep(time.Second)
			end := Success
			if random.IntN(4) == 0 || (n == 0 && round > rounds/2) {
				end.Outcome = backends.Failed
			}
			testutil.Check(t, l.Release(t.Context(), end))
		}
	}
	return s
}

func prune(t *testing.T, s *memory.Store) {
	_, err := host(s).Prune(t.Context(), core.PruneOptions{})
	testutil.Check(t, err)
}

func TestReopeningACursorReadsFewDocuments(t *testing.T) {
	history.SetMaxOpen(t, 1)

	synctest.Test(t, func(t *testing.T) {
		s := busyStore(t, 160, backends.Keep{})
		prune(t, s)

		for _, outcomes := range [][]backends.Outcome{backends.Runs, backends.Refusals} {
			records, reads := listHistory(t, s, backends.Query{Outcomes: outcomes}, nil)
			if len(records) != 3*160 || reads > 2*int64(len(records)) {
				t.Errorf("%d records of %v took %d reads", len(records), outcomes, reads)
			}
		}
	})
}

// editPage changes the records of one history page, which are in the order of writing.
func editPage(t *testing.T, s *memory.Store, key string, page int, edit func([]backends.Record)) {
	items, _, err := s.Load(t.Context(), storage.PageName(key, page))
	testutil.Check(t, err)

	records := state.ParsePage(items[0].Data)
	edit(records)

	var lines []string
	for _, r := range records {
		lines = append(lines, state.EncodeRecord(r))
	}
	_, _, err = s.Swap(t.Context(), items[0].Name, items[0].Version, []byte(strings.Join(lines, "\n")))
	testutil.Check(t, err)
}

func TestClosingCursorsDoesNotChangeTheHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := busyStore(t, 130, backends.Keep{Runs: 97, Age: Day})

		// A result that arrives late replaces the record with its token in an older page, and a
		// record can be written long after its run ended.
		var old backends.Record
		editPage(t, s, "k1", 6, func(r []backends.Record) { old = r[2] })
		editPage(t, s, "k1", 10, func(r []backends.Record) { r[7].Token, r[7].StartedAt = old.Token, old.StartedAt })
		editPage(t, s, "k2", 10, func(r []backends.Record) { r[7].EndedAt = r[7].EndedAt.Add(-5*time.Minute - time.Millisecond) })

		// Several runs can end at the same time.
		editPage(t, s, "k0", 9, func(r []backends.Record) { r[1].EndedAt, r[2].EndedAt = r[3].EndedAt, r[3].EndedAt })

		for _, q := range []backends.Query{
			{}, {Since: time.Now().Add(-3 * time.Minute)},
			{Outcomes: []backends.Outcome{backends.Failed}}, {Outcomes: []backends.Outcome{backends.Succeeded}},
		} {
			history.SetMaxOpen(t, 100)
			want, _ := listHistory(t, s, q, nil)

			for _, limit := range []int{0, 1, 2} {
				history.SetMaxOpen(t, limit)
				if got, _ := listHistory(t, s, q, nil); !slices.Equal(got, want) {
					t.Errorf("%+v: %d cursors give %d records, which differ from the %d expected", q, limit, len(got), len(want))
				}
			}
		}
	})
}

// While cursors are closed, new runs move records to history pages and replace the last success,
// and cleanup packs refusals.
func TestRecordsMovedWhileCursorsAreClosedAppearOnce(t *testing.T) {
	history.SetMaxOpen(t, 1)

	for _, start := range []int{10, 100, 200} {
		synctest.Test(t, func(t *testing.T) {
			s := busyStore(t, 60, backends.Keep{})
			want, _ := listHistory(t, s, backends.Query{}, nil)

			listed := 0
			got, _ := listHistory(t, s, backends.Query{}, func() {
				if listed++; listed == start {
					for i := range 3 * 12 {
						contested(t, s, fmt.Sprint("k", i%3), 1)
					}
					prune(t, s)
				}
			})
			if !slices.Equal(got, want) {
				t.Errorf("after changes at record %d, %d records differ from the %d expected", start, len(got), len(want))
			}
		})
	}
}

func TestRecordsPrunedWhileCursorsAreClosedAreOmitted(t *testing.T) {
	history.SetMaxOpen(t, 1)

	synctest.Test(t, func(t *testing.T) {
		s := busyStore(t, 60, backends.Keep{Runs: 1000, Age: time.Hour})
		before, _ := listHistory(t, s, backends.Query{}, nil)

		listed := 0
		got, _ := listHistory(t, s, backends.Query{}, func() {
			if listed++; listed == 100 {
				time.Sleep(56 * time.Minute)
				prune(t, s)
			}
		})
		after, _ := listHistory(t, s, backends.Query{}, nil)

		kept := slices.DeleteFunc(slices.Clone(got), func(r string) bool { return !slices.Contains(after, r) })
		listedOnce := slices.DeleteFunc(slices.Clone(before), func(r string) bool { return !slices.Contains(got, r) })
		if len(after) >= len(before) || !slices.Equal(kept, after) || !slices.Equal(got, listedOnce) {
			t.Errorf("listed %d records, while pruning reduced %d to %d", len(got), len(before), len(after))
		}
	})
}
