package lease_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
	"github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// slottedJob drives a key with many slots on simulated time. Each run has its own client.
type slottedJob struct {
	*testing.T
	store            *memory.Store
	keep, pauseAfter int
	offset           int // the number of runs that shift a record's position in its page
}

// atEveryPosition runs test for each offset within a page and each history_keep.
func atEveryPosition(t *testing.T, keeps []int, test func(*slottedJob)) {
	for _, keep := range keeps {
		for offset := range state.PageSize {
			t.Run(fmt.Sprintf("keep %d, offset %d", keep, offset), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(&slottedJob{T: t, store: memory.New(nil), keep: keep, offset: offset}) })
			})
		}
	}
}

var defaultKeep, anyKeep = []int{0}, []int{0, 3, 15}

func (j *slottedJob) client() leasetest.Backend {
	return lease.New(j.store, backends.Options{Keep: backends.Keep{Runs: j.keep}}).(leasetest.Backend)
}

func (j *slottedJob) request(slot int, id string, attempts int) backends.Request {
	r := leasetest.Request(id)
	r.Slots, r.FirstSlot, r.Attempts, r.PauseAfter, r.Attachable = 60, slot, attempts, j.pauseAfter, true
	return r
}

func (j *slottedJob) take(slot int, id string, attempts int) backends.Lease {
	j.Helper()
	time.Sleep(time.Second)
	return leasetest.Acquired(j.T, j.client(), j.request(slot, id, attempts))
}

func (j *slottedJob) report(l backends.Lease, o backends.Outcome, ago time.Duration) {
	j.Helper()
	_, err := core.LeaseOf(l).Report(j.Context(), backends.End{Outcome: o, Tries: 1}, ago)
	testutil.Check(j.T, err)
}

func (j *slottedJob) work(n int, o backends.Outcome) {
	j.Helper()
	for range n {
		j.report(j.take(0, "", 0), o, 0)
	}
}

// crash lets leases expire in slots 1 to n, which work does not use.
func (j *slottedJob) crash(n int) (expired []backends.Lease) {
	for slot := range n {
		expired = append(expired, j.take(slot+1, "", 0))
	}
	time.Sleep(2 * time.Minute)
	return expired
}

// bury archives the existing records, followed by any crash in slot 1. It adds only stopped runs,
// which leave the count of failures unchanged.
func (j *slottedJob) bury() {
	j.work(j.offset, backends.Stopped)
	j.report(j.take(1, "", 0), backends.Stopped, 0)
	j.work(35, backends.Stopped)
}

func (j *slottedJob) wantStart(id string, attempts int, want bool) {
	j.Helper()
	_, err := j.client().Acquire(j.Context(), j.request(0, id, attempts))
	if refused := errors.As(err, new(*backends.HeldError)); refused == want || (err != nil && !refused) {
		j.Errorf("the next run gets %v, but should start: %t", err, want)
	}
}

func TestOldCrashesDoNotPauseAHealthyJob(t *testing.T) {
	atEveryPosition(t, anyKeep, func(j *slottedJob) {
		j.pauseAfter = 3
		j.crash(2)
		j.work(10+j.offset, backends.Succeeded)
		j.work(2, backends.Failed)
		j.take(1, "", 0) // records one of the crashes
		j.work(1, backends.Failed)
		j.wantStart("", 0, false)
	})
}

func TestALongSuccessDoesNotReviveOldCrashes(t *testing.T) {
	atEveryPosition(t, defaultKeep, func(j *slottedJob) {
		j.pauseAfter = 3
		long := j.take(9, "", 0)
		testutil.Check(j.T, long.Renew(j.Context(), time.Hour))
		j.crash(2)
		j.work(10+j.offset, backends.Succeeded)
		j.report(long, backends.Succeeded, 0)
		j.work(1, backends.Failed)
		j.wantStart("", 0, true)
	})
}

func TestAJobThatKeepsCrashingIsPaused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, setBack := range []time.Duration{0, time.Hour} {
			ahead := setBack
			j := &slottedJob{T: t, store: memory.New(func() time.Time { return time.Now().Add(ahead) }), pauseAfter: 3}
			j.work(1, backends.Succeeded)

			ahead = 0
			j.crash(2)
			j.crash(1)
			j.wantStart("", 0, false)
		}
	})
}

func TestOldCrashesDoNotHideAFailure(t *testing.T) {
	atEveryPosition(t, anyKeep, func(j *slottedJob) {
		j.crash(15)
		j.work(1+j.offset, backends.Succeeded)
		j.work(1, backends.Failed)

		for slot := range 15 {
			j.take(slot+1, "", 0)
			j.wantHealth(health.Failed)
		}
		j.work(1, backends.Succeeded)
		j.wantHealth(health.OK)
	})
}

func (j *slottedJob) wantHealth(want health.Health) {
	j.Helper()
	var got health.Health
	for e, err := range j.client().Survey(j.Context(), core.Selection{}) {
		testutil.Check(j.T, err)
		got = health.Evaluate(e).Health
	}
	if got != want {
		j.Fatalf("the job's health is %q, want %q", got, want)
	}
}

func TestLateResultsDoNotMakeAKeyIdle(t *testing.T) {
	atEveryPosition(t, anyKeep, func(j *slottedJob) {
		frozen := j.crash(15)
		time.Sleep(2 * time.Hour)
		j.work(1+j.offset, backends.Failed)

		idle := func() int { return leasetest.Pruned(j.T, j.client(), core.PruneOptions{Idle: time.Hour}).Idle }
		for i, l := range frozen {
			j.report(l, backends.Failed, 2*time.Hour)
			if idle() != 0 {
				j.Fatalf("an active key is pruned after %d late results", i+1)
			}
		}

		time.Sleep(2 * time.Hour)
		if idle() != 1 {
			j.Error("an idle key is kept")
		}
	})
}

func TestTheRunsThatEndedLastKeepTheirOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, copies := &slottedJob{T: t, store: memory.New(nil)}, &slottedJob{T: t, store: memory.New(nil)}
		fail := func(l backends.Lease) {
			g := l.Grant()
			for range 2 { // a resent result must not take a second place
				time.Sleep(time.Millisecond)
				testutil.Check(t, l.Release(t.Context(), backends.End{Outcome: backends.Failed, Output: fmt.Sprint(g.Token)}))
				testutil.Check(t, copies.client().Record(t.Context(), backends.Record{Key: "k", Token: g.Token,
					StartedAt: g.AcquiredAt, EndedAt: time.Now(), Outcome: backends.Failed, Output: fmt.Sprint(g.Token)}))
			}
		}

		long := j.take(1, "", 0)
		for n := range 2*storage.MaxOutputs + 1 {
			if n == storage.MaxOutputs {
				fail(long)
			} else {
				fail(j.take(0, "", 0))
			}

			for _, in := range []*slottedJob{j, copies} {
				for i, r := range leasetest.WantHistory(t, in.client(), backends.Query{}, n+1) {
					if kept := r.Output == fmt.Sprint(r.Token); kept != (i < storage.MaxOutputs) {
						t.Fatalf("after %d runs, record %d has the output %q", n+1, i, r.Output)
					}
				}
			}
		}
	})
}
