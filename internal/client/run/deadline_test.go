package run

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
)

// slowToClose returns a store whose client library hangs in Close.
func slowToClose() backends.Store {
	return &hookstore.Store{Store: memory.New(nil), OnClose: func() error {
		time.Sleep(10 * time.Second)
		return nil
	}}
}

func TestARunThatMayNotWaitHasOneDeadline(t *testing.T) {
	const timeout = 3 * time.Second

	readHistory := func(ctx context.Context, store core.Backend) time.Duration {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()

		_, _ = store.History(ctx, backends.Query{Key: "k"})
		return time.Minute
	}

	// The store returns its clock shortly before the timeout, and then hangs.
	answered := false
	oneLateAnswer := func(age time.Duration) error {
		switch {
		case answered:
			return errHang
		case age < 2*time.Second:
			return syscall.ECONNRESET
		}
		answered = true
		return nil
	}

	for name, c := range map[string]struct {
		spec  Spec
		fault func(time.Duration) error
	}{
		"a plain run": {Spec{}, func(time.Duration) error { return errHang }},
		"--ttl auto":  {Spec{AutoTTL: readHistory}, func(time.Duration) error { return errHang }},
		"--schedule":  {Spec{Schedule: "CRON_TZ=UTC @daily"}, oneLateAnswer},
	} {
		inBubble(t, name, func(t *testing.T) {
			created := time.Now()
			store := newFlakyStore(slowToClose(), c.fault)
			c.spec.BackendTimeout = timeout

			r := newRun(t, store, c.spec)
			e := r.Do(jobReturning(Result{}))
			r.Close()

			if took := time.Since(created); e.Exit != Unavailable || took < timeout || took > timeout+time.Second {
				t.Errorf("the run ends after %s with %+v", took, e)
			}
			time.Sleep(time.Minute) // let the store finish closing
		})
	}
}

func TestRunSucceedsDespiteASlowClockRequest(t *testing.T) {
	for name, c := range map[string]struct {
		spec Spec
		at   time.Duration // start time, relative to a tick
	}{
		"a plain run": {Spec{Schedule: "CRON_TZ=UTC @daily"}, 0},
		"a standby":   {Spec{Schedule: "CRON_TZ=UTC @daily", Standby: time.Hour}, 0},
		"a standby just before the next tick's window": {Spec{Schedule: "CRON_TZ=UTC @daily", Standby: time.Hour}, 24*time.Hour - 61*time.Second},
	} {
		inBubble(t, name, func(t *testing.T) {
			time.Sleep(c.at)

			r := newRun(t, memory.New(nil), c.spec)
			r.Stores = storeset.New(storeset.Opened(storeset.Backend, slowClock{connect(memory.New(nil))}))

			if e := r.Do(jobReturning(Result{})); e.Outcome != backends.Succeeded {
				t.Errorf("unexpected ending: %+v", e)
			}
		})
	}
}

// slowClock is a store whose Now takes more than half of the default request timeout.
type slowClock struct{ core.Backend }

func (s slowClock) Now(ctx context.Context) (time.Time, error) {
	if !retry.Sleep(ctx, 2600*time.Millisecond) {
		return time.Time{}, ctx.Err()
	}
	return s.Backend.Now(ctx)
}
