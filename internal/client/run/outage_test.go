package run

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
)

// These tests cover runs that continue while a store is unavailable.

func storeUp(roles storeset.Role) *storeset.Member {
	return storeset.Opened(roles, connect(memory.New(nil)))
}

func backendDown() *storeset.Member {
	return storeset.Lazy(storeset.Backend, func() (core.Backend, error) { return nil, errors.New("connection refused") })
}

func TestRecordExplainsAMissingLease(t *testing.T) {
	for name, c := range map[string]struct {
		stores   *storeset.Set
		reason   string
		fellBack bool
	}{
		"the only store is down":     {storeset.New(backendDown()), "without a lease, because", false},
		"one of two is down":         {storeset.New(storeUp(storeset.Backend), backendDown()), "without the lease of every store, because", false},
		"the fallback is used":       {storeset.New(backendDown(), storeUp(storeset.Fallback)), storeset.FellBackNote, true},
		"the fallback is not needed": {storeset.New(storeUp(storeset.Backend), storeUp(storeset.Fallback)), "", false},
	} {
		r := newRun(t, memory.New(nil), Spec{OnUnavailable: RunAnyway})
		r.Stores = c.stores

		rec := r.Record(r.Do(jobReturning(Result{})))
		if rec.Outcome != backends.Succeeded || !strings.HasPrefix(rec.Reason, c.reason) || r.FellBack() != c.fellBack {
			t.Errorf("%s: the record has outcome %s (%s); fell back: %t", name, rec.Outcome, rec.Reason, r.FellBack())
		}
	}
}

func TestAJobWithARecoveryHookRunsWithoutALease(t *testing.T) {
	r := newRun(t, memory.New(nil), Spec{OnUnavailable: RunAnyway})
	r.Stores = storeset.New(backendDown())
	observed := listenTo(r)

	r.Do(jobReturning(Result{}))

	if want := []Event{EventUnavailable, EventStarted, "succeeded"}; !slices.Equal(observed.events, want) {
		t.Errorf("got events %v, want %v", observed.events, want)
	}
}

// copyCounter is a store that counts calls to Record. Records written by an acquisition or a
// release are not counted.
type copyCounter struct {
	core.Backend
	copies int
}

func (c *copyCounter) Record(ctx context.Context, rec backends.Record) error {
	c.copies++
	return c.Backend.Record(ctx, rec)
}

// The fallback store already recorded the skip when it refused the run.
func TestAFallbackThatIsTheRecordStoreGetsNoSecondRecordOfASkip(t *testing.T) {
	store := memory.New(nil)
	if err := newRun(t, store, Spec{}).Ask(Unprepared{}); err != nil {
		t.Fatal(err)
	}

	both := &copyCounter{Backend: connect(store)}
	r := newRun(t, store, Spec{})
	r.Stores = storeset.New(backendDown(), storeset.Opened(storeset.Fallback|storeset.Record, both))

	e := r.Do(jobReturning(Result{}))
	skips, err := both.History(t.Context(), backends.Query{Key: "k", Outcomes: []backends.Outcome{backends.Skipped}})
	if e.Exit != Skipped || len(skips) != 1 || both.copies != 0 {
		t.Errorf("the run ends with %+v, after %d calls to Record; the history has %+v, %v", e, both.copies, skips, err)
	}
}
