package cleanup_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// After many runs, most records and run states are archived. Lookups must use the store's clock,
// even if that clock is in a different archive period than the host's.
func TestArchivingLosesNoRecordsOrDoneMarks(t *testing.T) {
	for off, runs := range map[time.Duration]int{0: 200, storage.Period: 40, -3 * storage.Period: 40} {
		s := memory.New(func() time.Time { return time.Now().Add(off) })
		for i := range runs {
			Ran(t, host(s), Request(fmt.Sprint(i)), Success)
		}
		for i := range runs {
			if _, err := host(s).Acquire(t.Context(), Request(fmt.Sprint(i))); DescribeError(err) != "done" {
				t.Errorf("with a clock that is %v off, run %d may run again: %v", off, i, err)
			}
		}
		WantHistory(t, host(s), backends.Query{Key: "k", Outcomes: backends.Runs}, runs)
		WantSmallDocument(t, s)
	}
}

func TestOldPagesAreDeleted(t *testing.T) {
	now := Clock(0).Now
	s := memory.New(func() time.Time { return now })
	for range 4 * state.PageSize {
		now = now.Add(Day)
		Ran(t, lease.New(s, backends.Options{Keep: backends.Keep{Age: (2*state.PageSize + 1) * Day}}), Request(""), Success)
	}
	if names := Listed(t, s, "h/"); len(names) == 0 || slices.Contains(names, storage.PageName("k", 0)) {
		t.Errorf("remaining documents: %v", names)
	}
}

func TestOldRefusalsAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		b := host(s)
		for range 5 {
			testutil.Check(t, b.Record(t.Context(), backends.Record{Key: "k", Outcome: backends.Skipped}))
		}
		b = lease.New(s, backends.Options{Keep: backends.Keep{Runs: 3}}).(Backend)
		for _, want := range []int{3, 0} { // pruned first by count, then by age
			Pruned(t, b, core.PruneOptions{})
			if names := Listed(t, s, "s/"); len(names) != want {
				t.Errorf("%d refusals remain, want %d", len(names), want)
			}
			time.Sleep(backends.DefaultKeep.Age + time.Second)
		}
	})
}

func TestOldRunIDsAreDeleted(t *testing.T) {
	for _, wrap := range []func(backends.Store) backends.Store{Full, Basic} {
		now := Clock(0).Now
		s := wrap(memory.New(func() time.Time { return now }))
		b := lease.New(s, backends.Options{Keep: backends.Keep{DoneAge: Day}})

		for i := range 200 {
			now = now.Add(time.Hour)
			Ran(t, b, Request(fmt.Sprint(i)), Success)
		}

		if names := Listed(t, s, "r/"); len(names) == 0 || len(names) > 30 {
			t.Errorf("%d archived run ids remain, want about 24", len(names))
		}
	}
}

func TestAWrongClockDeletesNoRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(func() time.Time { return time.Now().Add(-storage.Period) })
		b := host(s)
		const n = 500 // one refusal in 32 triggers cleanup
		for range n {
			testutil.Check(t, b.Record(t.Context(), backends.Record{Key: "k", Outcome: backends.Skipped}))
		}
		if left := len(Listed(t, s, "s/")); left != n {
			t.Errorf("%d of %d refusals remain", left, n)
		}
		if at := WantHistory(t, b, backends.Query{Limit: 1}, 1)[0].EndedAt; time.Since(at) != storage.Period {
			t.Errorf("a refusal without times is dated %v, want the store's time", at)
		}
	})
}

// The store named by --record never sees a release, so Record must archive too. Some stores reject
// a document with a thousand records.
func TestCopiedRecordsAreArchived(t *testing.T) {
	s := memory.New(nil)
	b := host(s)
	for i := range int64(100) {
		testutil.Check(t, b.Record(t.Context(), backends.Record{Key: "k", Token: i + 1, Outcome: backends.Succeeded}))
	}
	WantSmallDocument(t, s)
	WantHistory(t, b, backends.Query{}, 100)
}

// Some runs never call Release: a run that a second store refuses abandons its lease, and an
// unlocked run has no lease left to release.
func TestAKeyWithoutReleasesStaysSmall(t *testing.T) {
	for name, end := range map[string]func(*testing.T, Backend, backends.Request){
		"abandoned": func(t *testing.T, b Backend, r backends.Request) { testutil.Check(t, b.Abandon(t.Context(), r)) },
		"unlocked": func(t *testing.T, b Backend, _ backends.Request) {
			_, err := b.Break(t.Context(), "k", 0, "operator")
			testutil.Check(t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := memory.New(nil)
			for i := range 40 {
				b, r := host(s), Request(fmt.Sprint(i))
				Acquired(t, b, r)
				end(t, b, r)
			}
			WantSmallDocument(t, s)
		})
	}
}
