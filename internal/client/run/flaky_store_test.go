package run

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
)

// errHang makes a flaky store block the request until its context ends.
var errHang = errors.New("hang")

// newFlakyStore returns a store whose requests fail with the error that fault returns for the
// store's current age.
func newFlakyStore(store backends.Store, fault func(age time.Duration) error) backends.Store {
	created := time.Now()
	return &hookstore.Store{Store: store, Before: func(ctx context.Context, _ hookstore.Request) error {
		time.Sleep(5 * time.Millisecond)

		err := fault(time.Since(created))
		if err == errHang {
			<-ctx.Done()
			return ctx.Err()
		}
		return err
	}}
}

// flappingFaults returns a fault function for a store that alternates between outages of up to
// three seconds and short periods of availability.
func flappingFaults(seed uint64) func(time.Duration) error {
	const step = 10 * time.Millisecond

	random := rand.New(rand.NewPCG(seed, 0))
	kinds := []error{syscall.ECONNREFUSED, syscall.ECONNRESET, errHang}

	var faults []error
	for range 20 {
		fault := kinds[random.IntN(len(kinds))]
		for range random.IntN(300) {
			faults = append(faults, fault)
		}
		faults = append(faults, make([]error, random.IntN(1<<random.IntN(8)+1))...)
	}

	return func(age time.Duration) error { return faults[int(age/step)%len(faults)] }
}

func TestShortWaitEndsOnTimeWithAFlappingStore(t *testing.T) {
	const (
		timeout     = 3 * time.Second
		cleanupTime = time.Second
	)

	holder := &backends.Request{TTL: time.Hour}
	crashed := &backends.Request{TTL: time.Millisecond, RunID: "r"}

	for name, c := range map[string]struct {
		spec  Spec
		other *backends.Request
	}{
		"a free key":              {Spec{Wait: time.Second}, nil},
		"a held key":              {Spec{Wait: time.Second}, holder},
		"a longer wait":           {Spec{Wait: 5 * time.Second}, holder},
		"a tick":                  {Spec{Wait: time.Second, Schedule: "@daily"}, nil},
		"a tick, and a held key":  {Spec{Wait: time.Second, Schedule: "@daily"}, holder},
		"a crash":                 {Spec{Wait: time.Second, RunID: "r"}, crashed},
		"a crash and a long wait": {Spec{Wait: 5 * time.Second, RunID: "r"}, crashed},
	} {
		var longest time.Duration
		var worstSeed uint64

		for seed := range uint64(100) {
			synctest.Test(t, func(t *testing.T) {
				store := memory.New(nil)
				if c.other != nil {
					holdElsewhere(t, store, *c.other)
				}

				c.spec.BackendTimeout = timeout
				r := newRun(t, newFlakyStore(store, flappingFaults(seed)), c.spec)
				if _ = r.Ask(Unprepared{}); r.Asked > longest {
					longest, worstSeed = r.Asked, seed
				}

				time.Sleep(time.Minute) // let the remaining retries finish
			})
		}

		if longest > c.spec.Wait+timeout+cleanupTime {
			t.Errorf("%s: with seed %d, a wait of %s takes %s", name, worstSeed, c.spec.Wait, longest)
		}
	}
}

// holdElsewhere acquires the key k on behalf of another host.
func holdElsewhere(t *testing.T, store backends.Store, r backends.Request) {
	r.Key, r.Owner, r.Holder, r.Slots = "k", backends.NewOwner(), "other", max(r.Slots, 1)
	if _, err := connect(store).Acquire(t.Context(), core.Plain(r)); err != nil {
		t.Fatal(err)
	}
}

func TestStandbyKeepsWaitingAfterABriefRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFlakyStore(withKnownKey(t), func(age time.Duration) error {
			if age < 10*time.Second || (age > 12*time.Second && age < 87*time.Second) {
				return syscall.ECONNREFUSED
			}
			return nil
		})

		e := newRun(t, store, Spec{RunID: "r", Standby: 2 * time.Hour}).Do(jobReturning(Result{}))
		if e.Outcome != backends.Succeeded {
			t.Errorf("unexpected ending: %+v", e)
		}
	})
}

// outageListener records when a run reports that it is waiting for its store.
type outageListener struct {
	Silent
	notifiedAt time.Time
}

func (l *outageListener) StoreDown(error) { l.notifiedAt = time.Now() }

func TestRejectedPasswordAtStartup(t *testing.T) {
	for name, c := range map[string]struct {
		spec Spec
		lag  time.Duration // how long the host keeps using the old password
		exit Exit
		by   time.Duration
	}{
		"a standby runs":              {Spec{RunID: "r", Standby: 2 * time.Hour}, time.Minute, JobsOwn, 80 * time.Second},
		"a catch-up runs":             {Spec{RunID: "r", CatchUp: time.Hour}, time.Minute, JobsOwn, 80 * time.Second},
		"a standby gives up":          {Spec{RunID: "r", Standby: 2 * time.Hour}, time.Hour, Unavailable, 130 * time.Second},
		"--wait alone does not retry": {Spec{RunID: "r", Wait: time.Hour}, time.Minute, Unavailable, time.Second},
	} {
		inBubble(t, name, func(t *testing.T) {
			created := time.Now()
			store := newFlakyStore(memory.New(nil), func(age time.Duration) error {
				if age < c.lag {
					return &backends.Error{Err: backends.ErrLogin, Permanent: true}
				}
				return nil
			})

			r, listener := newRun(t, store, c.spec), &outageListener{}
			r.Listener = listener

			if e := r.Do(jobReturning(Result{})); e.Exit != c.exit || time.Since(created) > c.by {
				t.Errorf("the run ends after %s with %+v", time.Since(created), e)
			}
			if notifiedPromptly := !listener.notifiedAt.IsZero() && listener.notifiedAt.Sub(created) < time.Second; c.spec.Wait == 0 && !notifiedPromptly {
				t.Errorf("StoreDown was called at %v, want immediately", listener.notifiedAt)
			}
		})
	}
}

func TestASuccessCountsAlthoughTheStoreHasLostTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &struct{ backends.Store }{memory.New(nil)}
		spec := Spec{RunID: "r", KeepAfter: time.Second} // delay renewals, so that nothing uses the store while it is replaced

		e := newRun(t, store, spec).Do(job(func() Result {
			store.Store = memory.New(nil)
			return Result{}
		}))
		if e.Outcome != backends.Succeeded || e.Exit != JobsOwn || !strings.Contains(e.Reason, "may have overlapped") {
			t.Errorf("unexpected ending: %+v", e)
		}

		if again := newRun(t, store, spec).Do(jobReturning(Result{})); again.Exit != Done {
			t.Errorf("the same run id ends with %+v", again)
		}
	})
}

// A short lease must not shorten the first try of a report, because a slow store needs all of it.
func TestASlowStoreGetsTheReportOfAShortLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var slow atomic.Bool
		store := &hookstore.Store{Store: memory.New(nil), Before: func(ctx context.Context, r hookstore.Request) error {
			if slow.Load() && r.Op == hookstore.Swap && !retry.Sleep(ctx, 4300*time.Millisecond) {
				return ctx.Err()
			}
			return nil
		}}

		r := newRun(t, store, Spec{RunID: "r"})
		r.Request.TTL = 8 * time.Second
		began := time.Now()

		e := r.Do(job(func() Result { slow.Store(true); return Result{} }))
		if took := time.Since(began); e.ReleaseErr != nil || took > 5*time.Second {
			t.Errorf("the release returned %v after %v", e.ReleaseErr, took)
		}
	})
}
