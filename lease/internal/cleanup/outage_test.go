package cleanup_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

var errDown = errors.New("it is down")

// failEach runs clean repeatedly on copies of documents, failing each of its requests in turn.
// clean must report the failure, and a retry must finish the work.
func failEach(t *testing.T, documents map[string]string, clean func(Backend) error, check func(backends.Store)) {
	for n := int64(1); ; n++ {
		s := copyOf(t, documents)
		var requests atomic.Int64
		failing := &hookstore.Store{Store: s, Before: func(_ context.Context, r hookstore.Request) error {
			if r.Op != hookstore.List && requests.Add(1) == n {
				return errDown
			}
			return nil
		}}

		err := clean(host(failing.WithOptional()))
		failed := requests.Load() >= n
		if failed != errors.Is(err, errDown) {
			t.Fatalf("request %d failed: %v; the result is %v", n, failed, err)
		}

		if err := clean(host(s)); !errors.Is(err, backends.ErrNotHeld) {
			testutil.Check(t, err)
		}
		check(s)
		if !failed {
			return
		}
	}
}

func TestFailedCleanupReturnsErrorAndLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Set up a key with ticks to fold into ranges, run states to archive, a history page to
		// write, refusals to pack, and a dead waiter.
		time.Sleep(time.Until(Clock(0).Now))
		s := memory.New(nil)
		fillAsOlderVersion(t, s, 2)
		runs := []backends.Request{tickRequest(Clock(-time.Minute).Now), tickRequest(Clock(-2 * time.Minute).Now)}

		client := storage.New(s, backends.Options{})
		for i := range untilCompaction + 2 {
			r := tickRequest(Clock(time.Duration(i) * time.Minute).Now)
			if i == 0 {
				r = Request("named")
			}
			runs = append(runs, r)

			testutil.Check(t, client.Change(t.Context(), "k", "", func(d *state.Document, at state.Moment) error {
				rec := backends.Record{Key: "k", Token: int64(i + 1), RunID: r.RunID, Schedule: r.Schedule, Outcome: backends.Succeeded}
				d.AddRecord(rec, nil, backends.Keep{}, at)
				return nil
			}))
		}
		for i := range 32 {
			r := Request("")
			r.PID = 1 + i
			at := time.Now().Add(time.Duration(i) * time.Second)
			put(t, s, storage.RefusalName("k", at, r.Owner), state.EncodeRecord(r.Refused(&backends.HeldError{}, at)))
		}
		put(t, s, storage.QueueEntries.Dir("k")+"1-dead", "{}")
		time.Sleep(Day)

		documents := contents(t, s)
		prune := func(b Backend) error {
			_, err := b.Prune(t.Context(), core.PruneOptions{Idle: time.Hour})
			return err
		}
		failEach(t, documents, prune, func(s backends.Store) {
			WantHistory(t, host(s), backends.Query{Key: "k"}, untilCompaction+2+34)
			if names := Listed(t, s, ""); len(names) > 7 {
				t.Fatalf("remaining documents: %v", names)
			}
			if i := slices.IndexFunc(runs[:4], func(r backends.Request) bool { return !isDone(t, host(s), r) }); i >= 0 {
				t.Fatalf("%s is no longer done", runs[i].RunID)
			}
		})

		prunedAsPlanned(t, s, core.PruneOptions{})
		failEach(t, contents(t, s), prune, func(backends.Store) {})
		failEach(t, contents(t, s), func(b Backend) error { return b.Forget(t.Context(), "k", nil) }, func(s backends.Store) {
			if left := contents(t, s); len(left) > 0 {
				t.Fatalf("remaining documents: %v", left)
			}
		})
	})
}

func TestAnIdleKeyStaysIfItsArchiveCannotBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		Ran(t, host(s), Request("done"), Success)
		for n := range untilCompaction {
			Ran(t, host(s), Request(fmt.Sprint(n)), failure)
		}
		time.Sleep(Day)

		for _, dry := range []bool{false, true} {
			failEach(t, contents(t, s), func(b Backend) error {
				_, err := b.Prune(t.Context(), core.PruneOptions{Idle: time.Hour, DryRun: dry})
				return err
			}, func(s backends.Store) { wantDone(t, host(s), Request("done")) })
		}
	})
}
