package storeset_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

// unlockScene has one lease on the key "k", whose holder never renews or releases it.
type unlockScene struct {
	t     *testing.T
	store core.Backend
	token int64
}

func newUnlockScene(t *testing.T, r core.Request) *unlockScene {
	s := &unlockScene{t: t, store: core.Of(lease.New(memory.New(nil), backends.Options{}))}
	s.token = s.acquire(r)
	return s
}

func (s *unlockScene) acquire(r core.Request) (token int64) {
	r.Key, r.Owner, r.Slots, r.TTL = "k", backends.NewOwner(), 1, time.Hour
	return testutil.Must(s.store.Acquire(s.t.Context(), r)).Grant().Token
}

func (s *unlockScene) unlock(ctx context.Context) (took time.Duration, unconfirmed []backends.State) {
	set := storeset.New(storeset.Opened(storeset.Backend, s.store))
	set.Timeout = backends.DefaultTimeout

	began := time.Now()
	unconfirmed = testutil.Must(set.Unlock(ctx, storeset.UnlockRequest{Key: "k", Reason: "the test"}))
	return time.Since(began), unconfirmed
}

func (s *unlockScene) want(state string) {
	s.t.Helper()
	if got := testutil.Must(s.store.Status(s.t.Context(), "k"))[0]; string(got.State) != state {
		s.t.Errorf("the key is %s, want %s", got.State, state)
	}
}

var ofRun = core.Plain(backends.Request{Stoppable: true, LockDelay: time.Hour, HoldAtLeast: time.Hour})

func TestUnlockWaitsOnlyForARunThatMayBeAlive(t *testing.T) {
	for name, c := range map[string]struct {
		request      core.Request
		silent, wait time.Duration
	}{
		"the default grace":  {request: ofRun, wait: 20 * time.Second},
		"a longer grace":     {request: core.Request{Request: ofRun.Request, Grace: 2 * time.Minute}, wait: 130 * time.Second},
		"a missed heartbeat": {request: ofRun, silent: 31 * time.Minute},
		"lockrun acquire":    {request: core.Plain(backends.Request{Attachable: true, AutoRenewed: true})},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newUnlockScene(t, c.request)
				time.Sleep(c.silent)

				took, unconfirmed := s.unlock(t.Context())
				if took < c.wait || took > c.wait+time.Second || (len(unconfirmed) > 0) != (c.wait > 0) {
					t.Errorf("unlock took %s, want %s; unconfirmed: %v", took, c.wait, unconfirmed)
				}
				s.want("free")
			})
		})
	}
}

func TestAnInterruptedUnlockKeepsTheKeyBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newUnlockScene(t, ofRun)

		for range 2 { // the second unlock must not end the first one's delay
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			s.unlock(ctx)
			cancel()
			s.want("held")
		}

		time.Sleep(20 * time.Second)
		s.want("free")
	})
}

// A holder's record may be complete before all of its slots are free.
func TestUnlockFreesTheKeyOnceTheRecordShowsTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newUnlockScene(t, ofRun)
		time.AfterFunc(3*time.Second, func() {
			testutil.Check(t, s.store.Record(t.Context(), backends.Record{Key: "k", Token: s.token, Outcome: backends.Stopped, Duration: new(time.Minute)}))
		})

		if took, unconfirmed := s.unlock(t.Context()); took > 5*time.Second || len(unconfirmed) > 0 {
			t.Errorf("unlock took %s; unconfirmed: %v", took, unconfirmed)
		}
		s.want("free")
	})
}

func TestUnlockLeavesALaterLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newUnlockScene(t, ofRun)
		time.AfterFunc(3*time.Second, func() {
			testutil.Must(s.store.Break(t.Context(), "k", 0, "an older version"))
			s.acquire(ofRun)
		})

		s.unlock(t.Context())
		s.want("held")
	})
}
