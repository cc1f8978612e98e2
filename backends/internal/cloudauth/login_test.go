package cloudauth

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends/internal/cloudauth/authtest"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
)

// countingLogin returns a login whose token is the number of the fetch that produced it. Each fetch
// calls before, and returns its error.
func countingLogin(t *testing.T, life time.Duration, before func(ctx context.Context, n int32) error) *login {
	var fetches atomic.Int32
	l := &login{name: "it", source: func(ctx context.Context, now time.Time) (httpclient.Sign, time.Time, error) {
		n := fetches.Add(1)
		return WithHeaders(map[string]string{"Authorization": fmt.Sprint(n)}), now.Add(life), before(ctx, n)
	}}
	t.Cleanup(l.Close)

	return l
}

func TestAHangingTokenServiceDelaysNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := countingLogin(t, time.Hour, func(ctx context.Context, n int32) error {
			if n == 2 || n == 3 {
				<-ctx.Done()
			}
			return ctx.Err()
		})

		for range 200 {
			began := time.Now()
			if got := authtest.SendNow(t, l); got != "1" && got != "4" || time.Since(began) > 0 {
				t.Fatalf("%s after %v", got, time.Since(began))
			}
			time.Sleep(20 * time.Second)
		}

		authtest.Matches(t, authtest.SendNow(t, l), "^4$")
	})
}

func TestOnlyALenientLoginUsesExpiredCredentials(t *testing.T) {
	for lenient, want := range map[bool]string{true: "^1$", false: "did not finish in time"} {
		synctest.Test(t, func(t *testing.T) {
			var hangs atomic.Bool
			l := countingLogin(t, time.Hour, func(ctx context.Context, _ int32) error {
				if hangs.Load() {
					<-ctx.Done()
				}
				return ctx.Err()
			})
			l.usesExpired = lenient
			authtest.SendNow(t, l)

			hangs.Store(true)
			for range 200 {
				time.Sleep(20 * time.Second)
				authtest.SendNow(t, l)
			}
			authtest.Matches(t, authtest.SendNow(t, l), want)

			hangs.Store(false)
			time.Sleep(time.Minute)
			authtest.SendNow(t, l)
			synctest.Wait()
			authtest.Matches(t, authtest.SendNow(t, l), `^\d\d+$`)
		})
	}
}

func TestASlowFetchServesTheNextRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := countingLogin(t, time.Hour, func(ctx context.Context, _ int32) error {
			time.Sleep(6 * time.Second)
			return ctx.Err()
		})

		authtest.Matches(t, authtest.SendNow(t, l), "it did not finish in time; .*--backend-timeout")
		authtest.Matches(t, authtest.SendNow(t, l), "^1$")
	})
}

func TestFetchesAreRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expiring := countingLogin(t, time.Minute, func(context.Context, int32) error { return nil })
		refused := countingLogin(t, time.Hour, func(context.Context, int32) error { return nil })
		failing := countingLogin(t, time.Hour, func(_ context.Context, n int32) error { return errors.New(fmt.Sprint(n)) })
		authtest.SendNow(t, refused)

		for range 5 {
			_ = refused.Refresh(t.Context(), time.Now())
			authtest.Matches(t, authtest.SendNow(t, expiring)+authtest.SendNow(t, refused)+authtest.SendNow(t, failing), "^121$")
			time.Sleep(100 * time.Millisecond)
		}

		time.Sleep(retryDelay)
		_ = refused.Refresh(t.Context(), time.Now())
		authtest.Matches(t, authtest.SendNow(t, expiring)+authtest.SendNow(t, refused)+authtest.SendNow(t, failing), "^132$")
	})
}

func TestCloseKillsAStuckProgram(t *testing.T) {
	l := countingLogin(t, time.Hour, func(ctx context.Context, _ int32) error {
		_, err := RunProgram(ctx, nil, "sleep", "600")
		return err
	})

	_, err := authtest.Signed(t, l, true)
	authtest.Matches(t, fmt.Sprint(err), "did not finish in time")

	<-l.last.done
	if !errors.Is(l.last.err, context.Canceled) {
		t.Errorf("the fetch ended with %v", l.last.err)
	}
}
