package lock_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lock"
)

func TestANestedRunDoesNotWaitForItself(t *testing.T) {
	client, _ := newClient(t)

	for name, c := range map[string]struct {
		outer, inner []lock.Option
		key          string
		refused      bool
	}{
		"its own key":          {key: "k", refused: true},
		"an additional key":    {outer: []lock.Option{lock.With("db")}, key: "db", refused: true},
		"as an additional key": {key: "step", inner: []lock.Option{lock.With("k")}, refused: true},
		"another key":          {key: "step"},
		"a free slot":          {outer: []lock.Option{lock.Slots(2)}, key: "k", inner: []lock.Option{lock.Slots(2)}},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)

		err := client.Run(ctx, "k", func(ctx context.Context) error {
			return client.Run(ctx, c.key, nothing, append(c.inner, lock.Wait(time.Hour))...)
		}, c.outer...)
		cancel()

		explained := errors.Is(err, lock.ErrHeld) && strings.Contains(err.Error(), "an enclosing call of Run")
		if (c.refused && !explained) || (!c.refused && err != nil) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestAFunctionThatRanIsNotSkipped(t *testing.T) {
	client, _ := newClient(t)
	wantError(t, client.Run(t.Context(), "step", nothing, lock.RunID("1")), nil)

	for key, want := range map[string]error{"k": lock.ErrHeld, "step": lock.ErrDone} {
		var inner error
		outer := client.Run(t.Context(), "k", func(ctx context.Context) error {
			inner = client.Run(ctx, key, nothing, lock.RunID("1"))
			return fmt.Errorf("half way: %w", inner)
		})

		wantError(t, outer, want)
		if !lock.Skipped(inner) || lock.Skipped(outer) {
			t.Errorf("%v: the inner run is skipped: %v, and the outer one: %v", outer, lock.Skipped(inner), lock.Skipped(outer))
		}
	}
}

// afterDeadline calls client.Run with a function that waits for its context's deadline and then
// returns result.
func afterDeadline(t *testing.T, client *lock.Client, result error, options ...lock.Option) error {
	for limit := 50 * time.Millisecond; ; limit *= 2 { // on a busy machine, the deadline may pass before the function starts
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		called := false

		err := client.Run(ctx, "k", func(ctx context.Context) error {
			called = true
			<-ctx.Done()
			return result
		}, options...)
		cancel()

		if called || !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
}

func TestStandbyDoesNotRepeatTimedOutFunction(t *testing.T) {
	client, store := newClient(t)
	options := []lock.Option{lock.RunID("tonight"), lock.Standby(time.Minute)}

	wantError(t, afterDeadline(t, client, context.DeadlineExceeded, options...), context.DeadlineExceeded)
	store.wantOutcome(t, backends.TimedOut)

	wantError(t, client.Run(t.Context(), "k", nothing, options...), lock.ErrHeld)
}

func TestASuccessAfterTheDeadlineCounts(t *testing.T) {
	client, _ := newClient(t)

	wantError(t, afterDeadline(t, client, nil, lock.RunID("id")), nil)
	wantError(t, client.Run(t.Context(), "k", nothing, lock.RunID("id")), lock.ErrDone)
}

func TestLockDelayFollowsATimeout(t *testing.T) {
	client, _ := newClient(t)

	wantError(t, afterDeadline(t, client, context.DeadlineExceeded, lock.LockDelay(time.Hour)), context.DeadlineExceeded)
	wantError(t, client.Run(t.Context(), "k", nothing), lock.ErrHeld)
}

func TestStoreErrorIsErrUnavailable(t *testing.T) {
	client, store := newClient(t)
	store.fault.Store(new(func() error { return backends.Permanent("no such table", "run lockrun init") }))

	if err := client.Run(t.Context(), "k", nothing); !errors.Is(err, lock.ErrUnavailable) || lock.Skipped(err) {
		t.Errorf("got %v", err)
	}
}

func TestInvalidOptionsAreRejected(t *testing.T) {
	client, _ := newClient(t)

	for want, option := range map[string]lock.Option{
		"the job's main key":               lock.With("k"),
		"specified twice":                  lock.With("db", "db"),
		"0 is not a valid number of slots": lock.WithSlot("db", 0),
		"Schedule or RunID":                lock.Attempts(1),
		"Standby options":                  lock.Standby(time.Hour),
	} {
		err := client.Run(t.Context(), "k", nothing, option)
		if err == nil || !strings.Contains(err.Error(), want) || errors.Is(err, lock.ErrUnavailable) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
