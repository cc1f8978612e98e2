package holder

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// These tests cover store errors that appear permanent but may clear quickly.

var errDenied = backends.Permanent("permission denied", "grant the right")

func TestWaiterStartsSoonAfterAnErrorClears(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, began := newStore(), time.Now()
		hold(t, store.Open(), 10*time.Second)

		b := &faultyBackend{Backend: store.Open(), before: func(_ context.Context, n int) error {
			if n > 1 && time.Since(began) < time.Minute {
				return errDenied
			}
			return nil
		}}
		a := newAcquisition(b, time.Minute, Forever)

		if _, err := a.Acquire(t.Context()); err != nil || a.Now() > 61*time.Second || b.n > 125 {
			t.Errorf("%v after %v and %d requests", err, a.Now(), b.n)
		}
	})
}

// A wrong password must be reported promptly, not at the end of an hours-long standby period.
func TestTickAndLeaseRequestsShareOneErrorRetryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAcquisition(&faultyBackend{Backend: newStore().Open(), before: func(context.Context, int) error { return errDenied }}, time.Minute, 0)
		a.Standby = 2 * time.Hour
		a.Options = a.AwaitingStore("", 0, func(error) {})

		waited, err := Reach(t.Context(), a.Options, func(context.Context) error {
			if a.Now() < time.Minute {
				return errDenied
			}
			return nil
		})
		if err != nil || waited.Truncate(time.Second) != time.Minute {
			t.Fatalf("%v after %v", err, waited)
		}

		a.Request.Waited = waited
		if _, err := a.Acquire(t.Context()); err != errDenied || a.Now() != 2*time.Minute {
			t.Errorf("%v after %v", err, a.Now())
		}
	})
}

func TestReportIsRetriedAfterAPermanentError(t *testing.T) {
	for _, c := range []struct {
		runID string
		lasts time.Duration
	}{{"tonight", 20 * time.Second}, {"tonight", 100 * time.Second}, {"", 2 * time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			lease := mustAcquire(t, newStore().Open(), time.Minute, c.runID)
			back := time.Now().Add(c.lasts)
			lease.granted = downUntil{Lease: lease.granted, back: back, err: errDenied}

			// The result must be recorded promptly after the error clears, because other hosts wait
			// only a few seconds before rerunning the job.
			if _, err := lease.Release(t.Context(), success); err != nil || time.Since(back) > time.Second {
				t.Errorf("%+v: Release returned %v, %s after the error cleared", c, err, time.Since(back))
			}
		})
	}
}

// deniesAttach is a store whose Attach fails with errDenied until a given time.
type deniesAttach struct {
	core.Backend
	until time.Time
}

func (d deniesAttach) Attach(ctx context.Context, key string, token int64) (backends.Lease, error) {
	if time.Now().Before(d.until) {
		return nil, errDenied
	}
	return d.Backend.Attach(ctx, key, token)
}

func TestDetachedRequestsRetryErrorsUnlessOnATerminal(t *testing.T) {
	for onTerminal, want := range map[bool]error{false: nil, true: errDenied} {
		synctest.Test(t, func(t *testing.T) {
			store, o := newStore().Open(), Options{OnTerminal: onTerminal}
			a := newAcquisition(store, time.Minute, 0)
			a.Request.Attachable = true
			answer, err := a.Acquire(t.Context())
			if err != nil {
				t.Fatal(err)
			}

			denying := func() core.Backend { return deniesAttach{store, time.Now().Add(3 * time.Second)} }
			if _, err := RenewDetached(t.Context(), denying(), "k", answer.Lease.Token, 0, o); err != want {
				t.Errorf("on a terminal: %t; the renewal ends with %v", onTerminal, err)
			}
			if _, err := ReleaseDetached(t.Context(), denying(), "k", answer.Lease.Token, success, o); err != want {
				t.Errorf("on a terminal: %t; the release ends with %v", onTerminal, err)
			}
		})
	}
}

func TestALostLeaseHasTheLatestCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := keep(t, settings{TTL: time.Minute}, func(ctx context.Context, n int) error {
			switch {
			case n == 1:
				return errors.New("connection refused")
			case !retry.Sleep(ctx, 3*time.Second): // the last retries time out before this response
				return ctx.Err()
			}
			return errDenied
		})

		advance(2 * time.Minute)
		if k.State() != Lost || k.Cause() != errDenied {
			t.Errorf("state %d, because of: %v", k.State(), k.Cause())
		}
	})
}

// countsProbes is a store that counts calls to Probe. Each call takes a millisecond.
type countsProbes struct {
	core.Backend
	probes *atomic.Int32
}

func (c countsProbes) Probe(ctx context.Context, r core.Request) error {
	c.probes.Add(1)
	time.Sleep(time.Millisecond)
	return c.Backend.Probe(ctx, r)
}

func TestRunPausedInBothStoresDoesNotSpinAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		main, other := newStore().Open(), countsProbes{newStore().Open(), new(atomic.Int32)}
		for _, store := range []core.Backend{main, other} {
			if err := store.Pause(t.Context(), "k", backends.Pause{By: "ann"}); err != nil {
				t.Fatal(err)
			}
		}

		a := newAcquisition(main, time.Minute, time.Minute)
		a.Options = a.AwaitingStore("", 0, func(error) {})
		a.Others = []core.Backend{other}
		a.contact.tried(syscall.ECONNREFUSED, 0)

		if _, err := a.Acquire(t.Context()); !errors.As(err, new(*backends.HeldError)) || other.probes.Load() > 120 {
			t.Errorf("got %v after %d probes in a minute", err, other.probes.Load())
		}
	})
}
