package lock_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
	"github.com/lockrun/lockrun/lock"
)

// testStore is an in-memory store into whose writes a test can inject faults. The operator field
// accesses the same data without faults.
type testStore struct {
	*memory.Store
	operator backends.Backend
	fault    atomic.Pointer[func() error]
}

func inMemory() *testStore {
	store := memory.New(nil)
	return &testStore{Store: store, operator: lease.New(store, backends.Options{})}
}

func (s *testStore) open(*backends.URL, backends.Options) (backends.Store, error) { return s, nil }

func (s *testStore) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	if fault := s.fault.Load(); fault != nil {
		return backends.Item{}, time.Time{}, (*fault)()
	}
	return s.Store.Swap(ctx, name, version, data)
}

func (s *testStore) state(t *testing.T) backends.State {
	t.Helper()

	states, err := s.operator.Status(t.Context(), "k")
	if err != nil {
		t.Fatal(err)
	}
	return states[0]
}

func (s *testStore) wantOutcome(t *testing.T, want backends.Outcome) {
	t.Helper()

	runs, err := s.operator.History(t.Context(), backends.Query{Outcomes: backends.Runs, Limit: 1})
	if err != nil || len(runs) != 1 || runs[0].Outcome != want || s.state(t).State != backends.Free {
		t.Errorf("the history is %+v, %v; want a free key after %s", runs, err, want)
	}
}

func newClient(t *testing.T) (*lock.Client, *testStore) {
	t.Parallel()

	store := inMemory()
	client, err := lock.Open(store.open, "memory://")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })

	return client, store
}

func nothing(context.Context) error { return nil }

func wantError(t *testing.T, got, want error) {
	t.Helper()

	if !errors.Is(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestGoroutinesExcludeEachOther(t *testing.T) {
	client, _ := newClient(t)

	var sum atomic.Int64
	add := func(context.Context) error {
		seen := sum.Load()
		time.Sleep(time.Millisecond)
		sum.Store(seen + 1)
		return nil
	}

	var all sync.WaitGroup
	for range 10 {
		all.Go(func() { wantError(t, client.Run(t.Context(), "k", add, lock.Wait(time.Minute)), nil) })
	}
	all.Wait()

	if sum.Load() != 10 {
		t.Errorf("%d of 10 updates were kept", sum.Load())
	}
}

func TestOnlySuccessMarksTickDone(t *testing.T) {
	client, store := newClient(t)
	yearly := lock.Schedule("@yearly")
	failure := errors.New("disk full")

	wantError(t, client.Run(t.Context(), "k", func(context.Context) error { return failure }, yearly), failure)
	store.wantOutcome(t, backends.Failed)

	wantError(t, client.Run(t.Context(), "k", nothing, yearly), nil)
	wantError(t, client.Run(t.Context(), "k", nothing, yearly), lock.ErrDone)
}

func TestContextEndsBeforeTheLeaseEvenIfTheStoreHangs(t *testing.T) {
	client, store := newClient(t)

	err := client.Run(t.Context(), "k", func(ctx context.Context) error {
		store.fault.Store(new(func() error {
			<-t.Context().Done()
			return errors.New("too late")
		}))
		<-ctx.Done()
		store.fault.Store(nil)

		wantError(t, context.Cause(ctx), lock.ErrLost)
		if store.state(t).State != backends.Held {
			t.Error("the context was cancelled only after the lease had expired")
		}
		return nil
	}, lock.TTL(5*time.Second), lock.Grace(3*time.Second), lock.RunID("id"))

	wantError(t, err, lock.ErrLost)
	store.wantOutcome(t, backends.Lost)
	wantError(t, client.Run(t.Context(), "k", nothing, lock.RunID("id")), nil)
}

func TestLeaseIsRenewedUntilACancelledFunctionReturns(t *testing.T) {
	client, store := newClient(t)
	ctx, cancel := context.WithCancel(t.Context())

	err := client.Run(ctx, "k", func(ctx context.Context) error {
		cancel()
		<-ctx.Done()

		for s := store.state(t); s.State == backends.Held && s.RenewedAt.Equal(*s.AcquiredAt); s = store.state(t) {
			time.Sleep(20 * time.Millisecond)
		}

		wantError(t, client.Run(t.Context(), "k", nothing), lock.ErrHeld)
		return nil
	}, lock.TTL(5*time.Second))

	wantError(t, err, nil)
	store.wantOutcome(t, backends.Succeeded)
}

func TestUnlockedLeaseReturnsErrLost(t *testing.T) {
	client, store := newClient(t)

	err := client.Run(t.Context(), "k", func(ctx context.Context) error {
		_, err := store.operator.Break(ctx, "k", lock.Token(ctx), "the test")
		return err
	})

	wantError(t, err, lock.ErrLost)
}

func TestStopEndsTheContext(t *testing.T) {
	client, store := newClient(t)

	err := client.Run(t.Context(), "k", func(ctx context.Context) error {
		if _, err := core.Of(store.operator).RequestStop(ctx, "k", 0, "by ann"); err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	})

	wantError(t, err, lock.ErrStopped)
	store.wantOutcome(t, backends.Stopped)
}

func TestPanicIsRecordedAndPropagates(t *testing.T) {
	client, store := newClient(t)

	defer func() {
		if got := recover(); got != "oops" {
			t.Errorf("recovered %v", got)
		}
		store.wantOutcome(t, backends.Failed)
	}()
	_ = client.Run(t.Context(), "k", func(context.Context) error { panic("oops") })
}

func TestOutageIsNeitherSkipNorSuccess(t *testing.T) {
	client, store := newClient(t)

	err := client.Run(t.Context(), "k", func(context.Context) error {
		store.fault.Store(new(func() error { return backends.Permanent("denied", "") }))
		return nil
	})
	wantError(t, err, lock.ErrUnrecorded)

	if err := client.Run(t.Context(), "other", nothing); err == nil || lock.Skipped(err) {
		t.Errorf("without a store: %v", err)
	}
}

func TestInvalidOptionsAcquireNoLease(t *testing.T) {
	client, store := newClient(t)

	for want, options := range map[string][]lock.Option{
		"too short":             {lock.TTL(0)},
		"invalid for a TTL":     {lock.Grace(40 * time.Second)},
		"0 slots":               {lock.Slots(0)},
		"cannot be combined":    {lock.Schedule("@daily"), lock.RunID("id")},
		"not a cron expression": {lock.Schedule("1 2 3")},
		"control character":     {lock.Holder("a\nb")},
	} {
		err := client.Run(t.Context(), "k", nothing, options...)
		if err == nil || !strings.Contains(err.Error(), want) || store.state(t).Token != 0 {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestLockDelayFollowsAFunctionThatWasCutShort(t *testing.T) {
	client, _ := newClient(t)
	delay := lock.LockDelay(time.Hour)
	failure := errors.New("disk full")

	wantError(t, client.Run(t.Context(), "k", func(context.Context) error { return failure }, delay), failure)

	ctx, cancel := context.WithCancel(t.Context())
	wantError(t, client.Run(ctx, "k", func(context.Context) error { cancel(); return ctx.Err() }, delay), context.Canceled)
	wantError(t, client.Run(t.Context(), "k", nothing), lock.ErrHeld)
}

func TestAStandbyTakesOverFromACancelledFunction(t *testing.T) {
	client, _ := newClient(t)
	options := []lock.Option{lock.RunID("tonight"), lock.Standby(time.Minute)}

	ctx, cancel := context.WithCancel(t.Context())
	wantError(t, client.Run(ctx, "k", func(context.Context) error { cancel(); return ctx.Err() }, options...), context.Canceled)

	wantError(t, client.Run(t.Context(), "k", nothing, options...), nil)
}

func TestANewKeyIsFreeAfterAnOutage(t *testing.T) {
	client, store := newClient(t)

	store.fault.Store(new(func() error {
		store.fault.Store(nil)
		return syscall.ECONNREFUSED
	}))

	wantError(t, client.Run(t.Context(), "k", nothing, lock.Wait(time.Second)), nil)
}
