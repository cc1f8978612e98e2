package lease_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

func TestReportFindsDuplicates(t *testing.T) {
	succeeded, failed := backends.End{Outcome: backends.Succeeded}, backends.End{Outcome: backends.Failed}

	// scene is a store in which a first run holds the key k with the run id x.
	type scene struct {
		first   core.Lease
		acquire func(runID string, provisional time.Duration) core.Lease
		flush   func()
	}

	for name, c := range map[string]struct {
		play func(t *testing.T, s scene) (end backends.End, ago time.Duration)
		want bool
	}{
		"a rival starts under a renewed lease": {func(t *testing.T, s scene) (backends.End, time.Duration) {
			time.Sleep(50 * time.Second)
			testutil.Check(t, s.first.Renew(t.Context(), time.Minute))
			time.Sleep(50 * time.Second)
			s.flush()
			s.acquire("y", 0)
			time.Sleep(time.Second)
			return failed, 0
		}, true},

		"the next run starts a moment after the job has ended": {func(_ *testing.T, s scene) (backends.End, time.Duration) {
			s.flush()
			time.Sleep(time.Second)
			s.acquire("y", 0)
			time.Sleep(100 * time.Millisecond)
			return succeeded, 200 * time.Millisecond
		}, false},

		"the other run still awaits another store": {func(_ *testing.T, s scene) (backends.End, time.Duration) {
			s.flush()
			time.Sleep(time.Second)
			s.acquire("x", time.Minute)
			time.Sleep(time.Second)
			return succeeded, 0
		}, false},

		"a failure is resent after its retry has begun": {func(t *testing.T, s scene) (backends.End, time.Duration) {
			testutil.Must(s.first.Report(t.Context(), failed, 0))
			s.acquire("x", 0)
			time.Sleep(time.Second)
			return failed, 0
		}, false},

		"a report of a duplicate is resent": {func(t *testing.T, s scene) (backends.End, time.Duration) {
			time.Sleep(2 * time.Minute)
			s.acquire("x", 0)
			testutil.Must(s.first.Report(t.Context(), succeeded, 0))
			return succeeded, 0
		}, true},

		"the repetition's record has been archived": {func(t *testing.T, s scene) (backends.End, time.Duration) {
			time.Sleep(2 * time.Minute)
			testutil.Check(t, s.acquire("x", 0).Release(t.Context(), succeeded))
			for range 30 {
				testutil.Check(t, s.acquire("", 0).Release(t.Context(), succeeded))
			}
			return succeeded, 90 * time.Second
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := memory.New(nil)
				s := scene{flush: func() { testutil.Check(t, store.Delete(t.Context(), "k/k")) }}
				s.acquire = func(runID string, provisional time.Duration) core.Lease {
					r := backends.Request{Key: "k", Owner: backends.NewOwner(), Slots: 1, TTL: time.Minute, RunID: runID, Provisional: provisional}
					return core.LeaseOf(testutil.Must(lease.New(store, backends.Options{}).Acquire(t.Context(), r)))
				}
				s.first = s.acquire("x", 0)

				end, ago := c.play(t, s)
				if receipt, err := s.first.Report(t.Context(), end, ago); err != nil || receipt.Duplicate != c.want || (receipt.Repeated && !receipt.Gone && !c.want) {
					t.Errorf("Report = %+v, %v; want a duplicate: %t", receipt, err, c.want)
				}
			})
		})
	}
}
