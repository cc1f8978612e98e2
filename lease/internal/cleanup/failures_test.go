package cleanup_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

func TestATickThatWasArchivedTwiceStaysDone(t *testing.T) {
	tick := Clock(-time.Hour).Now
	r := tickRequest(tick)
	done, failed := state.RunState{Rev: 1, At: tick, Done: tick, Schedule: r.Schedule}, state.RunState{Rev: 1, At: tick, Schedule: r.Schedule}
	scheduled := keyWith(archived+`,"runs":{"other":{"rev":1,"at":"2026-01-01T00:00:00Z","schedule":"* * * * *","zone":"UTC"}}`, 1)

	for _, marks := range [][2]state.RunState{{done, failed}, {failed, done}} {
		s := newSpyStore(t, scheduled, runStateAt(-storage.Period, r.RunID, marks[0]), runStateAt(0, r.RunID, marks[1]))
		for _, left := range []int{1, 0} {
			Pruned(t, host(s), core.PruneOptions{})
			wantDone(t, host(s), r)
			if names := Listed(t, s, "r/"); len(names) != left {
				t.Errorf("want %d documents, got %v", left, names)
			}
		}
	}
}

func TestFailedSweepStepDoesNotAdvanceCursor(t *testing.T) {
	for _, request := range []string{"list r/", "load r/"} {
		s := newSpyStore(t, keyWith(overdue+`,"cursor":"0"`, 1), runStateAt(-1000*Day, "a", state.RunState{}))
		s.fail(request, errDown)
		cleanAsARun(t, s)

		if cursor := document(t, s).Cursor; cursor != "0" || s.count(request) == 0 {
			t.Errorf("%s: the cursor is %q after %q", request, cursor, s.requests)
		}
	}
}

// Without a document that marks the key as forgotten, a later run would find the remains of the
// key's archives.
func TestAnInterruptedPruneLeavesAMinimalDocument(t *testing.T) {
	for _, members := range []string{archived, `"log":{"next":1}`} {
		s := newSpyStore(t, keyWith(members, 0))
		s.fail("list s/", errDown)

		_, err := host(s).Prune(t.Context(), core.PruneOptions{Idle: time.Hour})
		if text := Stored(t, s, storage.KeyName("k")); !errors.Is(err, errDown) || !strings.Contains(text, "forgotten") {
			t.Errorf("%s: %v, and the document is %q", members, err, text)
		}
	}
}

func TestAnIdleKeyThatCouldNotBeRemovedKeepsItsPages(t *testing.T) {
	s := newSpyStore(t, keyWith(`"log":{"next":1}`, 0), map[string]string{storage.PageName("k", 0): recordAt(-Day)})
	s.fail("swap k/", backends.ErrConflict)

	if sum := Pruned(t, host(s), core.PruneOptions{Idle: time.Hour}); sum != (core.Pruned{Keys: 1}) {
		t.Errorf("%+v, remaining documents: %v", sum, Listed(t, s, ""))
	}
}

func TestAKeyWhoseQueueCannotBeReadIsNotIdle(t *testing.T) {
	for _, members := range []string{inOrder, archived} {
		s := newSpyStore(t, keyWith(members, 0))
		c := cleaner(s, func(context.Context, *state.Document, state.Moment) error { return errDown })

		if sum, err := c.Prune(t.Context(), core.PruneOptions{Idle: time.Hour}); !errors.Is(err, errDown) || sum.Idle > 0 {
			t.Errorf("%s: %+v, %v", members, sum, err)
		}
	}
}

func TestRefusalStorageErrorsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(Clock(0).Now))
		s := newSpyStore(t, keyWith(inOrder, 1), refusalsFrom(-999*Day, 1), packAt(-Day, recordAt(-1000*Day)))

		failEach(t, contents(t, s), func(b Backend) error {
			_, err := b.Prune(t.Context(), core.PruneOptions{})
			return err
		}, func(s backends.Store) {
			if left := Listed(t, s, "s/"); len(left) != 1 || Stored(t, s, left[0]) != recordAt(-Day) {
				t.Errorf("remaining documents: %v", left)
			}
		})

		s.fail("swap s/", errDown)
		if err := host(s).Record(t.Context(), backends.Record{Key: "k", Outcome: backends.Skipped}); !errors.Is(err, errDown) {
			t.Errorf("Record with a failing write returned %v", err)
		}
	})
}

func TestPruneSkipsConcurrentlyDeletedRefusals(t *testing.T) {
	for name, refusals := range map[string]map[string]string{"a pack": packAt(-Day), "single refusals": refusalsFrom(-Day, 32)} {
		s := newSpyStore(t, keyWith(inOrder, 1), refusals)
		first := slices.Min(Listed(t, s.Store, "s/"))
		s.before = func(request string) error {
			if request == "load "+first {
				return s.Delete(t.Context(), first)
			}
			return nil
		}

		if sum := Pruned(t, host(s), core.PruneOptions{}); sum.Documents > 0 || s.count("swap") > 0 {
			t.Errorf("%s: %+v after %q", name, sum, s.requests)
		}
	}
}

func TestForgetLeavesMinimalDocumentIfItCannotDelete(t *testing.T) {
	recent := keyWith(fmt.Sprintf(`"token":%d`, Clock(0).Now.UnixMicro()), 1)
	for name, c := range map[string]struct {
		wrap     func(backends.Store) backends.Store
		patience time.Duration
		want     error
		removals int
	}{
		"the store has no conditional delete":  {wrap: Basic, patience: time.Second / 2},
		"the server has no conditional delete": {wrap: Full, patience: time.Minute, removals: 1},
		"an interruption":                      {wrap: Full, patience: time.Second / 2, want: context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSpyStore(t, recent)
			s.fail("remove", errors.ErrUnsupported)
			ctx, cancel := context.WithTimeout(t.Context(), c.patience)
			defer cancel()

			err := host(c.wrap(s)).Forget(ctx, "k", nil)
			if !errors.Is(err, c.want) || s.count("remove") != c.removals || !document(t, s).Forgotten() {
				t.Errorf("%s: %v after %q", name, err, s.requests)
			}
		})
	}
}

func TestForgetRunWhileTheKeyChanges(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*testing.T, Backend)
		want   error
		did    string
	}{
		"a run":  {change: func(t *testing.T, b Backend) { Ran(t, b, Request(""), Success) }, did: "a done-mark was forgotten"},
		"forget": {change: func(t *testing.T, b Backend) { testutil.Check(t, b.Forget(t.Context(), "k", nil)) }, want: backends.ErrNotHeld, did: "forgotten"},
	} {
		now := Clock(0).Now
		s := newSpyStore(t, keyWith(archived, 1), runStateAt(0, "a", state.RunState{Rev: 1, At: now, Done: now}))
		slow := beforeFirst(t, s, "swap", storage.Keys, func() { c.change(t, host(Basic(s))) })

		err := host(slow).ForgetRun(t.Context(), "k", "a")
		if did := document(t, s).Did; !errors.Is(err, c.want) || did != c.did || isDone(t, host(s), Request("a")) {
			t.Errorf("%s: ForgetRun returned %v, and Did is %q", name, err, did)
		}
	}
}
