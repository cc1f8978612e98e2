package cloudauth

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// sendNow returns the credentials of a request with the default timeout, or its error.
func sendNow(t *testing.T, l backends.Login) string {
	ctx, cancel := context.WithTimeout(t.Context(), backends.DefaultTimeout)
	defer cancel()

	r := httptest.NewRequestWithContext(ctx, "GET", "/", nil)
	if err := l.Sign(r, nil, time.Now()); err != nil {
		return err.Error()
	}

	return r.Header.Get("Authorization")
}

// numbered is a login whose tokens count its fetches. Each fetch calls before.
func numbered(t *testing.T, life time.Duration, before func(ctx context.Context, n int32) error) *login {
	var fetches atomic.Int32
	l := &login{name: "it", source: func(ctx context.Context, now time.Time) (backends.Sign, time.Time, error) {
		n := fetches.Add(1)
		return withHeaders(map[string]string{"Authorization": fmt.Sprint(n)}), now.Add(life), before(ctx, n)
	}}
	t.Cleanup(l.Close)

	return l
}

func TestAHangingTokenServiceDelaysNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := numbered(t, time.Hour, func(ctx context.Context, n int32) error {
			if n == 2 || n == 3 {
				<-ctx.Done()
			}
			return ctx.Err()
		})

		for range 200 {
			began := time.Now()
			if got := sendNow(t, l); got != "1" && got != "4" || time.Since(began) > 0 {
				t.Fatalf("%s after %v", got, time.Since(began))
			}
			time.Sleep(20 * time.Second)
		}

		matches(t, sendNow(t, l), "^4$")
	})
}

func TestASlowLoginServesTheNextTry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := numbered(t, time.Hour, func(ctx context.Context, _ int32) error {
			time.Sleep(6 * time.Second)
			return ctx.Err()
		})

		matches(t, sendNow(t, l), "it did not finish in time; .*--backend-timeout")
		matches(t, sendNow(t, l), "^1$")
	})
}

func TestFetchesHavePauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expiring := numbered(t, time.Minute, func(context.Context, int32) error { return nil })
		refused := numbered(t, time.Hour, func(context.Context, int32) error { return nil })
		failing := numbered(t, time.Hour, func(_ context.Context, n int32) error { return errors.New(fmt.Sprint(n)) })
		sendNow(t, refused)

		for range 5 {
			_ = refused.Refresh(t.Context(), time.Now())
			matches(t, sendNow(t, expiring)+sendNow(t, refused)+sendNow(t, failing), "^121$")
			time.Sleep(100 * time.Millisecond)
		}

		time.Sleep(retryPause)
		_ = refused.Refresh(t.Context(), time.Now())
		matches(t, sendNow(t, expiring)+sendNow(t, refused)+sendNow(t, failing), "^132$")
	})
}

func TestCloseKillsAStuckProgram(t *testing.T) {
	l := numbered(t, time.Hour, func(ctx context.Context, _ int32) error {
		_, err := runProgram(ctx, nil, "sleep", "600")
		return err
	})

	_, err := signed(t, l, true)
	matches(t, fmt.Sprint(err), "did not finish in time")

	<-l.last.done
	if !errors.Is(l.last.err, context.Canceled) {
		t.Errorf("the fetch ended with %v", l.last.err)
	}
}
