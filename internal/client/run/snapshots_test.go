package run

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
)

// serialStore serves one write at a time, like the SQLite and Kafka clients, and records the
// snapshot writes.
type serialStore struct {
	backends.Store
	turns limiter.Turns
	fault func(ctx context.Context, isSnapshot bool) error // may be nil
	began time.Time

	mu     sync.Mutex
	writes []time.Duration // since began
}

func newSerialStore() *serialStore {
	return &serialStore{Store: memory.New(nil), turns: limiter.Turns{Limit: 1}, began: time.Now()}
}

func (s *serialStore) Swap(ctx context.Context, name, version string, data []byte) (item backends.Item, now time.Time, err error) {
	isSnapshot := strings.HasPrefix(name, "l/")
	if isSnapshot {
		s.mu.Lock()
		s.writes = append(s.writes, time.Since(s.began))
		s.mu.Unlock()
	}

	err = s.turns.Do(ctx, func() (err error) {
		if s.fault != nil {
			err = s.fault(ctx, isSnapshot)
		}
		if err == nil {
			item, now, err = s.Store.Swap(ctx, name, version, data)
		}
		return err
	})
	return item, now, err
}

// newLiveRun returns a run whose output changes constantly.
func newLiveRun(t *testing.T, store backends.Store, spec Spec) *Run {
	r := newRun(t, store, spec)
	r.LiveOutput = &LiveOutput{Output: func() string { return time.Now().String() }, FinalTimeout: 2 * time.Second}
	return r
}

func printingJob(d time.Duration, result Result) job {
	return func() Result {
		time.Sleep(d)
		result.Output = "the end"
		return result
	}
}

func TestSnapshotIntervals(t *testing.T) {
	for _, keepsOldVersions := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			store := newSerialStore()
			r := newLiveRun(t, store, Spec{})
			r.Stores.Main().KeepsOldVersions = keepsOldVersions
			r.Do(printingJob(2*time.Hour, Result{}))

			var previous time.Duration
			for i, at := range store.writes {
				want := min(max(previous/10, 10*time.Second), 5*time.Minute)
				if keepsOldVersions {
					want = 5 * time.Minute
				}

				// A snapshot that is due just before a renewal is delayed until after the renewal.
				if gap, final := at-previous, i == len(store.writes)-1; (gap < want && !final) || gap > want+6*time.Second {
					t.Errorf("the snapshot at %v came after %v, want %v", at, gap, want)
				}
				previous = at
			}
			if previous != 2*time.Hour {
				t.Errorf("the last snapshot was at %v", previous)
			}
		})
	}
}

func TestUnchangedOutputIsNotStoredAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newSerialStore()
		r := newLiveRun(t, store, Spec{})
		r.LiveOutput.Output = func() string { return "stuck" }
		r.Do(printingJob(time.Hour, Result{}))

		if want := []time.Duration{10 * time.Second, time.Hour}; !slices.Equal(store.writes, want) {
			t.Errorf("snapshots at %v, want %v", store.writes, want)
		}
	})
}

func TestHangingSnapshotsDelayNoRenewal(t *testing.T) {
	// The first job ends while a snapshot is in flight. The request timeout is longer than the
	// lease.
	for _, length := range []time.Duration{11 * time.Second, time.Hour + time.Second} {
		synctest.Test(t, func(t *testing.T) {
			store := newSerialStore()
			store.fault = func(ctx context.Context, isSnapshot bool) error {
				if isSnapshot {
					<-ctx.Done()
				}
				if at := time.Since(store.began); limiter.IsRenewal(ctx) && at%(3*time.Second) != 0 {
					t.Errorf("a renewal was delayed until %v", at)
				}
				return ctx.Err()
			}

			r := newLiveRun(t, store, Spec{Heartbeat: 3 * time.Second, BackendTimeout: time.Hour})
			e := r.Do(printingJob(length, Result{}))

			if e.Outcome != backends.Succeeded || e.ReleaseErr != nil || r.Lease.FailedRenewals() > 0 || len(store.writes) < 2 {
				t.Errorf("%+v after %d failed renewals and %d snapshots", e, r.Lease.FailedRenewals(), len(store.writes))
			}
			if delay := time.Since(store.began) - length; delay > r.LiveOutput.FinalTimeout+500*time.Millisecond {
				t.Errorf("the exit was delayed by %v", delay)
			}
		})
	}
}

func TestNoSnapshotWhileRenewalsFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inOutage := func(at time.Duration) bool { return at >= 20*time.Second && at < 40*time.Second }

		store := newSerialStore()
		store.fault = func(context.Context, bool) error {
			if inOutage(time.Since(store.began)) {
				return errors.New("down")
			}
			return nil
		}
		newLiveRun(t, store, Spec{}).Do(printingJob(time.Minute, Result{}))

		if slices.ContainsFunc(store.writes, inOutage) || len(store.writes) < 3 {
			t.Errorf("snapshots at %v", store.writes)
		}
	})
}

func TestSnapshotRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(nil)
		operator, ctx := connect(store), t.Context()

		runs := func(n int, result Result) (tokens []int64) {
			for range n {
				r := newLiveRun(t, store, Spec{})
				r.Do(printingJob(15*time.Second, result))
				tokens = append(tokens, r.Lease.Token)
				time.Sleep(2 * time.Minute)
			}
			return tokens
		}
		wantStored := func(when string, want ...[]int64) {
			t.Helper()
			got, err := operator.SnapshotTokens(ctx, "k")
			slices.Reverse(got)
			if err != nil || !slices.Equal(got, slices.Concat(want...)) {
				t.Fatalf("%s: snapshots of %v, %v; want %v", when, got, err, want)
			}
		}
		prune := func() {
			t.Helper()
			if _, err := operator.Prune(ctx, core.PruneOptions{}); err != nil {
				t.Fatal(err)
			}
		}

		crashes := runs(6, Result{Survivors: true}) // the lease is left to expire
		wantStored("after crashes", crashes[2:])    // the last run still counted as running

		successes := runs(5, Result{})
		failures := runs(20, Result{Failed: true}) // these push the other records out of the key's document
		wantStored("after failures", crashes[3:], successes[2:])

		late, _ := operator.Snapshot(ctx, "k", crashes[5])
		late.Token, late.CapturedAt = failures[0], time.Now()
		if _, err := operator.SaveSnapshot(ctx, *late, ""); err != nil {
			t.Fatal(err)
		}
		prune()
		wantStored("after a failed run's late write", crashes[3:], successes[2:])

		time.Sleep(7 * 24 * time.Hour)
		if s, err := operator.Snapshot(ctx, "k", successes[4]); s != nil || err != nil {
			t.Errorf("an expired snapshot reads as %+v, %v", s, err)
		}
		prune()
		wantStored("after a week", crashes[3:])

		if err := operator.Forget(ctx, "k", nil); err != nil {
			t.Fatal(err)
		}
		wantStored("after forget")
	})
}
