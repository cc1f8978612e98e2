package history_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
	"github.com/lockrun/lockrun/lease/internal/history"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// atEachPosition runs test on ten new keys, whose next records fall at each position of a page.
func atEachPosition(t *testing.T, test func(*testing.T, *memory.Store, *pool)) {
	for position := range state.PageSize {
		synctest.Test(t, func(t *testing.T) {
			s := memory.New(nil)
			p := &pool{t: t, b: host(s), key: "k", slots: 50}
			p.work(position)
			test(t, s, p)
		})
	}
}

// A crash is recorded when its slot is reused, which can be long after the runs of the first slot
// have filled the preceding pages.
func TestOldCrashesHideNoRecords(t *testing.T) {
	t.Parallel()

	for _, crashes := range []int{8, 50} {
		atEachPosition(t, func(t *testing.T, s *memory.Store, p *pool) {
			p.start(crashes, time.Second)
			time.Sleep(time.Minute)

			since := time.Now()
			p.work(10)
			p.wave(crashes)
			p.work(12)

			all := plainRead(t, s, "k", backends.DefaultKeep)
			wantComplete(t, host(s), all, backends.Query{Since: since})
			wantComplete(t, host(s), all, backends.Query{Limit: crashes + 17})
		})
	}
}

func TestLateResultsHideNoRecords(t *testing.T) {
	t.Parallel()

	for _, c := range []struct {
		name   string
		late   int
		report func(*pool, []endedJob)
	}{
		{"12 in order", 12, (*pool).report},
		{"30 in reverse order", 30, func(p *pool, jobs []endedJob) {
			slices.Reverse(jobs)
			p.report(jobs)
		}},
		{"30 in order, before a crash", 30, func(p *pool, jobs []endedJob) {
			p.report(jobs)
			p.start(1, time.Second)
			time.Sleep(time.Minute)
			p.work(1)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			atEachPosition(t, func(t *testing.T, s *memory.Store, p *pool) {
				p.start(c.late, time.Hour)
				jobs := p.end(c.late)
				time.Sleep(time.Minute)

				since := time.Now()
				p.work(10)
				c.report(p, jobs)

				wantComplete(t, host(s), plainRead(t, s, "k", backends.DefaultKeep), backends.Query{Since: since})
			})
		})
	}
}

// A result replaces a crash in place while the crash is in the key's document, so it can end later
// than the records that follow it.
func TestAJobThatOutlivedItsLeaseIsListed(t *testing.T) {
	atEachPosition(t, func(t *testing.T, s *memory.Store, p *pool) {
		p.start(1, time.Second)
		time.Sleep(time.Minute)
		p.work(4)

		since := time.Now().Add(step)
		p.report(p.end(1))
		p.work(10)

		WantHistory(t, host(s), backends.Query{Since: since}, 11)
	})
}

// Records before Since count towards the retention limit, as they do without Since.
func TestSinceListsOnlyRetainedRecords(t *testing.T) {
	atEachPosition(t, func(t *testing.T, s *memory.Store, p *pool) {
		p.start(8, time.Second)
		time.Sleep(time.Minute)

		since := time.Now()
		p.work(10)
		p.wave(8)

		keep := backends.Keep{Runs: 20, Age: Day}
		b := lease.New(s, backends.Options{Keep: keep}).(Backend)
		wantComplete(t, b, plainRead(t, s, "k", keep), backends.Query{Since: since})
	})
}

func TestNewestRecordsNeedFewPages(t *testing.T) {
	t.Parallel()

	for _, c := range []struct {
		name  string
		fill  func(*pool)
		pages map[int]int64 // by limit
	}{
		{"one slot", func(p *pool) { p.work(105) }, map[int]int64{1: 0, 11: 1, 21: 2}},
		{"no slot is reused", func(p *pool) { p.work(5); p.wave(50); p.wave(50) }, map[int]int64{3: 1, 13: 2, 23: 3, 43: 5}},
		{"every run crashes", func(p *pool) {
			for range 106 {
				p.start(1, time.Second)
				time.Sleep(time.Second)
			}
		}, map[int]int64{1: 1, 21: 2}},
		{"every lease is unlocked", func(p *pool) {
			for range 105 {
				p.start(1, time.Hour)
				testutil.Must(p.b.Break(p.t.Context(), p.key, 0, "script"))
			}
		}, map[int]int64{1: 1, 21: 3}},
	} {
		atEachPosition(t, func(t *testing.T, s *memory.Store, p *pool) {
			c.fill(p)

			for limit, most := range c.pages {
				_, reads := listHistory(t, s, backends.Query{Key: "k", Outcomes: backends.Runs, Limit: limit}, nil)
				_, other := listHistory(t, s, backends.Query{Key: "unknown", Outcomes: backends.Runs}, nil)
				if reads-other > most {
					t.Errorf("%s: %d records took %d pages, want at most %d", c.name, limit, reads-other, most)
				}
			}
		})
	}
}

// If no key's document gives a bound, the merge must load one page per key, in batches. With few
// open cursors allowed, it must not reopen them all, which would take unbounded memory.
func TestManyKeysWithoutABoundNeedOnePageEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 2 * history.KeyBatchSize
		s := memory.New(nil)
		(&pool{t: t, b: host(s), key: "original", slots: 20}).wave(20)
		copyKey(t, s, keys-1)

		for open, limit := range map[int]int{1: 1, history.MaxOpen: keys} {
			history.SetMaxOpen(t, open)
			if _, reads := listHistory(t, s, backends.Query{Outcomes: backends.Runs, Limit: limit}, nil); reads > 2*keys+10 {
				t.Errorf("with %d open cursors, %d records of %d keys took %d reads", open, limit, keys, reads)
			}
		}
	})
}
