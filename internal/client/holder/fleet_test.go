package holder

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

func standbyFor(store core.Backend, runID string, wait time.Duration) *acquisition {
	a := newAcquisition(store, time.Minute, wait)
	a.Standby = time.Hour
	a.Request.RunID = runID

	return a
}

func TestWaiterBecomesAStandbyWhenItsRunIDStartsElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStore()
		mustAcquire(t, store.Open(), 10*time.Second, "last night")

		// The first run in the queue acquires the lease and then crashes.
		go standbyFor(store.Open(), "tonight", 30*time.Second).Acquire(t.Context())
		time.Sleep(time.Second)

		second := standbyFor(store.Open(), "tonight", 30*time.Second)
		answer, err := second.Acquire(t.Context())
		if err != nil || answer.Lease.Attempt != 2 {
			t.Errorf("no takeover: %v after %v", err, second.Now())
		}
	})
}

func TestStandbyAlwaysOutlastsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStore()
		running := mustAcquire(t, store.Open(), time.Hour, "tonight")
		success := time.AfterFunc(time.Minute, func() {
			_, _ = running.Release(context.Background(), backends.End{Outcome: backends.Succeeded})
		})
		defer success.Stop()

		_, err := standbyFor(withOutage(store.Open(), 20*time.Second), "tonight", 0).Acquire(t.Context())
		if !errors.As(err, new(*backends.DoneError)) {
			t.Errorf("got %v, want done", err)
		}
	})
}

func TestStandbyDoesNotRepeatAStoppedOrTimedOutRun(t *testing.T) {
	for _, outcome := range []backends.Outcome{backends.Stopped, backends.TimedOut} {
		store := newStore()
		running := mustAcquire(t, store.Open(), time.Hour, "tonight")

		_, err := running.Release(t.Context(), backends.End{Outcome: outcome, Signal: "TERM"})
		if err != nil {
			t.Fatal(err)
		}

		_, err = standbyFor(store.Open(), "tonight", 0).Acquire(t.Context())
		if !errors.As(err, new(*backends.HeldError)) {
			t.Errorf("after %s: got %v, want a skip", outcome, err)
		}
	}
}

func TestReplacerGivesUpWhenTheKeyIsPaused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStore()
		running := newAcquisition(store.Open(), time.Minute, 0)
		running.Request.Stoppable = true
		if _, err := running.Acquire(t.Context()); err != nil {
			t.Fatal(err)
		}

		time.AfterFunc(22*time.Second, func() {
			_ = store.Open().Pause(t.Context(), "k", backends.Pause{By: "ann", For: 10 * time.Minute})
		})

		replacer := newAcquisition(store.Open(), time.Minute, 0)
		replacer.Request.Replace = true
		_, err := replacer.Acquire(t.Context())

		refusal, held := errors.AsType[*backends.HeldError](err)
		if !held || !refusal.Paused || replacer.Now() > 30*time.Second {
			t.Errorf("got %v after %v, want a prompt skip", err, replacer.Now())
		}
	})
}
