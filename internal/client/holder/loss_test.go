package holder

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
)

func TestLossCauseIsTheLastRenewalError(t *testing.T) {
	for name, last := range map[string]error{"the store reports the loss": backends.ErrLost, "the lease expires": errNoResponse} {
		synctest.Test(t, func(t *testing.T) {
			l := mustAcquire(t, newStore().Open(), time.Minute, "")
			l.granted = &scripted{Lease: l.granted, renew: func(_ context.Context, n int) error {
				if n == 1 {
					return errNoResponse
				}
				return last
			}}

			defer l.Keep(Listener{})()
			time.Sleep(2 * time.Minute)

			if l.State() != Lost || !errors.Is(l.Cause(), last) {
				t.Errorf("%s: the lease is %v, because: %v", name, l.State(), l.Cause())
			}
		})
	}
}

// The guard kills the job of a frozen lockrun by the time the lease expires, so the history must
// not show that job overlapping later runs.
func TestALostRunOfAFrozenProcessEndsWithItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStore()
		l := mustAcquire(t, store.Open(), time.Minute, "")

		time.Sleep(time.Hour)
		hold(t, store.Open(), time.Minute) // the next run

		if _, err := l.Release(t.Context(), backends.End{Outcome: backends.Lost}); err != nil {
			t.Fatal(err)
		}

		rec := lastRecord(t, store)
		if took := rec.EndedAt.Sub(rec.StartedAt); rec.Outcome != backends.Lost || took.Round(10*time.Second) != time.Minute {
			t.Errorf("the run is recorded as %s after %v, want lost after a minute", rec.Outcome, took)
		}
	})
}
