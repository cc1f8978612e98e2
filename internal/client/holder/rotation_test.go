package holder

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
)

var errLogin = &backends.Error{Err: backends.ErrLogin, Permanent: true}

func TestAWaiterOutlastsARotation(t *testing.T) {
	for lag, want := range map[time.Duration]error{time.Minute: nil, time.Hour: errLogin} {
		synctest.Test(t, func(t *testing.T) {
			store, began := newStore(), time.Now()
			hold(t, store.Open(), 10*time.Second)

			b := &noisy{Backend: store.Open(), before: func(_ context.Context, n int) error {
				if n > 1 && time.Since(began) < lag {
					return errLogin
				}
				return nil
			}}
			a := askFor(b, time.Minute, Forever)
			a.OnOutage = func(error) {}

			if _, err := a.Acquire(t.Context()); err != want || a.Now() > 3*time.Minute || b.n > 30 {
				t.Errorf("the file lags by %v: %v after %v and %d logins", lag, err, a.Now(), b.n)
			}
		})
	}
}

func TestADoneMarkOutlastsARotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lease := mustAcquire(t, newStore().Open(), time.Minute, "tonight")
		lease.granted = downUntil{Lease: lease.granted, back: time.Now().Add(20 * time.Second), err: errLogin}

		if _, err := lease.Release(t.Context(), success); err != nil {
			t.Error(err)
		}
	})
}

// A password that is simply wrong must reach a person soon, and not when the standby's hours are over.
func TestALoginThatIsRefusedFromTheStartGetsTwoMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := Options{Standby: 2 * time.Hour, Clock: virtualClock()}.AwaitingStore("", 0, func(error) {})

		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()

		waited, err := Reach(ctx, o, func(context.Context) error { return errLogin })
		if err != errLogin || waited < 100*time.Second || waited > 3*time.Minute {
			t.Errorf("%v after %v", err, waited)
		}
	})
}
