package lease_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
	"github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

func (j *slottedJob) loseData() {
	testutil.Check(j.T, j.store.Delete(j.Context(), leasetest.Listed(j.T, j.store, storage.Pages.Dir("k"))...))
	testutil.Check(j.T, j.store.Delete(j.Context(), storage.KeyName("k")))
}

func TestAResentResultChangesNothing(t *testing.T) {
	for _, o := range []backends.Outcome{backends.Succeeded, backends.Failed, backends.TimedOut, backends.Stopped, backends.NotStarted} {
		t.Run(string(o), func(t *testing.T) {
			atEveryPosition(t, defaultKeep, func(j *slottedJob) {
				j.crash(1)
				l := j.take(0, "payment", 1)
				attached, err := j.client().Attach(j.Context(), "k", l.Grant().Token)
				testutil.Check(j.T, err)
				j.report(l, o, 0)
				j.work(1, backends.Succeeded)
				j.bury()

				before := leasetest.Stored(j.T, j.store, storage.KeyName("k"))
				testutil.Check(j.T, attached.Release(j.Context(), backends.End{Outcome: o}))
				j.report(l, o, time.Minute)
				if leasetest.Stored(j.T, j.store, storage.KeyName("k")) != before {
					j.Error("the result was applied again")
				}
			})
		})
	}
}

func TestAResultIsFoundAfterThePagesWereRenumbered(t *testing.T) {
	atEveryPosition(t, defaultKeep, func(j *slottedJob) {
		older := j.crash(1)[0]
		j.work(40, backends.Succeeded)
		l := j.take(0, "", 0)
		j.loseData()
		j.report(l, backends.Failed, 0)
		j.work(j.offset, backends.Succeeded)
		j.report(older, backends.Failed, time.Hour)
		j.work(20, backends.Succeeded)

		testutil.Check(j.T, l.Release(j.Context(), backends.End{Outcome: backends.Failed}))
	})
}

func TestALateSuccessLeavesAnUnlock(t *testing.T) {
	atEveryPosition(t, defaultKeep, func(j *slottedJob) {
		j.crash(1)
		j.work(1, backends.Succeeded)
		j.pauseAfter = 2 // the unlocked run must count once
		l := j.take(0, "payment", 0)
		_, err := j.client().Break(j.Context(), "k", l.Grant().Token, "ops")
		testutil.Check(j.T, err)
		j.bury()

		if _, err := core.LeaseOf(l).Report(j.Context(), leasetest.Success, 0); !errors.As(err, new(*core.BrokenError)) {
			j.Errorf("the report returns %v", err)
		}
		j.wantStart("payment", 0, true)
	})
}

func TestNotStartedLeavesAnotherRunsAttempt(t *testing.T) {
	// Each function frees the attempt number of l for another run.
	for name, free := range map[string]func(j *slottedJob, l backends.Lease){
		"resent":    func(j *slottedJob, l backends.Lease) { j.report(l, backends.NotStarted, 0) },
		"data loss": func(j *slottedJob, _ backends.Lease) { j.loseData() },
		"forgotten": func(j *slottedJob, _ backends.Lease) {
			time.Sleep(2 * time.Minute)
			j.report(j.take(0, "payment", 0), backends.Succeeded, 0)
			testutil.Check(j.T, j.client().ForgetRun(j.Context(), "k", "payment"))
		},
	} {
		for limit, o := range []backends.Outcome{backends.Lost, backends.Failed} {
			t.Run(fmt.Sprint(name, ", ", o), func(t *testing.T) {
				atEveryPosition(t, []int{0, 3}, func(j *slottedJob) {
					j.crash(1)
					l := j.take(0, "payment", limit)
					free(j, l)
					j.report(j.take(0, "payment", limit), o, 0)
					j.bury()

					j.report(l, backends.NotStarted, time.Minute)
					j.wantStart("payment", 1, false)
				})
			})
		}
	}
}

func TestNotStartedLeavesAnotherRunsAttemptAfterARollback(t *testing.T) {
	for _, archived := range []bool{false, true} {
		atEveryPosition(t, defaultKeep, func(j *slottedJob) {
			l := j.take(2, "payment", 1)
			granted := leasetest.Stored(j.T, j.store, storage.KeyName("k"))
			j.report(l, backends.NotStarted, 0)
			other := j.take(0, "payment", 1)

			leasetest.Rewritten(j.T, j.store, func(string) string { return granted }) // l is live again
			j.report(other, backends.Failed, 0)
			if archived {
				j.bury()
			}

			j.report(l, backends.NotStarted, 0)
			j.wantStart("payment", 1, false)
		})
	}
}

// A "not started" is sent for only one timeout, so more requests could lose the attempt on a slow
// store.
func TestAPromptNotStartedTakesOneRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, requests := &slottedJob{T: t, store: memory.New(nil)}, 0
		j.work(20, backends.Succeeded)
		counted := &hookstore.Store{Store: j.store, Before: func(context.Context, hookstore.Request) error {
			requests++
			return nil
		}}
		l := leasetest.Acquired(t, lease.New(counted, backends.Options{}), j.request(0, "payment", 1))

		requests = 0
		j.report(l, backends.NotStarted, 0)
		if requests != 1 {
			t.Errorf("the report took %d requests", requests)
		}
	})
}

func TestALateNotStartedReturnsItsOwnAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		keep, slot, limit int
		lost              bool
	}{
		"its lease remains":            {keep: 3, slot: 2},
		"its record remains":           {},
		"it is listed as unresolved":   {keep: 3, limit: 1},
		"the store has lost its grant": {lost: true},
	} {
		t.Run(name, func(t *testing.T) {
			atEveryPosition(t, []int{c.keep}, func(j *slottedJob) {
				j.crash(1)
				l := j.take(c.slot, "payment", c.limit)
				if c.lost {
					j.loseData()
				}
				time.Sleep(2 * time.Minute)
				j.bury()

				j.report(l, backends.NotStarted, time.Minute)
				j.wantStart("payment", 1, true)
			})
		})
	}
}

func TestAResentResultCountsOnceTowardsAPause(t *testing.T) {
	for o, failures := range map[backends.Outcome]int{backends.Failed: 1, backends.Lost: 1, backends.Succeeded: 0} {
		t.Run(string(o), func(t *testing.T) {
			atEveryPosition(t, anyKeep, func(j *slottedJob) {
				j.pauseAfter = failures + 2
				l := j.take(0, "", 0)
				j.report(l, o, 0)
				j.work(1, backends.Failed)
				j.bury()

				j.report(l, o, time.Minute)
				j.work(1, backends.Failed)
				j.wantStart("", 0, false)
			})
		})
	}
}

func TestAFailureCountsAlthoughTheStoreLostItsLease(t *testing.T) {
	atEveryPosition(t, defaultKeep, func(j *slottedJob) {
		j.pauseAfter = 1
		l := j.take(0, "", 0)
		j.loseData()
		j.work(10+j.offset, backends.Stopped)

		j.report(l, backends.Failed, 0)
		j.wantStart("", 0, false)
	})
}
