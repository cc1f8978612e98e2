package cleanup_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

func tickRequest(tick time.Time) backends.Request {
	r := Request(tick.UTC().Format(time.RFC3339))
	r.Schedule, r.Last = "* * * * *", true
	return r
}

func isDone(t *testing.T, b Backend, r backends.Request) bool {
	return strings.HasPrefix(DescribeError(core.Of(b).Probe(t.Context(), core.Plain(r))), "done")
}

func TestStorageOfScheduledJobIsBounded(t *testing.T) {
	now := Clock(0).Now
	s := memory.New(func() time.Time { return now })
	b := lease.New(s, backends.Options{Keep: backends.Keep{Runs: 100}}).(Backend)
	failed := func(i int) bool { return i%7 == 0 }

	const ticks = 500
	for i := range ticks {
		now = Clock(time.Duration(i) * Day).Now
		l := Acquired(t, b, tickRequest(now))
		for pid := 0; pid < 2 && i >= ticks-150; pid++ { // for longer than refusals are retained
			rival := tickRequest(now)
			rival.PID = 1 + pid
			_, _ = b.Acquire(t.Context(), rival)
		}

		end := Success
		if failed(i) {
			end.Outcome = backends.Failed
		}
		testutil.Check(t, l.Release(t.Context(), end))
	}

	for directory, most := range map[string]int{"h/": 11, "s/": 60, "t/": 6, "r/": 0} {
		if names := Listed(t, s, directory); len(names) > most {
			t.Errorf("%s has %d documents", directory, len(names))
		}
	}
	WantHistory(t, b, backends.Query{Key: "k", Outcomes: backends.Refusals}, 100)

	now = now.Add(time.Hour)
	for i := range ticks {
		tick := Clock(time.Duration(i) * Day).Now
		if want := !failed(i) && i >= ticks-400; isDone(t, b, tickRequest(tick)) != want {
			t.Errorf("tick %d: want done = %v", i, want)
		}
	}

	old := tickRequest(Clock(200 * Day).Now)
	testutil.Check(t, b.ForgetRun(t.Context(), "k", old.RunID))
	for range 30 {
		now = now.Add(time.Minute)
		Ran(t, b, tickRequest(now), Success)
	}
	if isDone(t, b, old) {
		t.Error("a forgotten tick is done again")
	}

	now = now.Add(402 * Day)
	Pruned(t, b, core.PruneOptions{})
	if names := Listed(t, s, ""); len(names) != 2 { // the key's document and its host roster
		t.Errorf("remaining documents: %v", names)
	}
}

// fillAsOlderVersion writes a separate document for each tick and each refusal of the n minutes
// before Clock(0), as an older version would.
func fillAsOlderVersion(t *testing.T, s backends.Store, n int) {
	put := func(name, text string) {
		_, _, err := s.Swap(t.Context(), name, "", []byte(text))
		testutil.Check(t, err)
	}

	put(storage.KeyName("k"), `{"lockrun":1,"key":"k","rev":1,"token":1,"moved":true,"log":{"keep":1000}}`)
	for i := range n {
		tick := Clock(time.Duration(i-n) * time.Minute).Now
		r, end := tickRequest(tick), tick.Add(3*time.Second)
		mark := fmt.Sprintf(`{"rev":%d,"n":1,"at":%q,"done":%[2]q}`, end.UnixMicro(), end.Format(time.RFC3339))

		put(storage.RunStateNames("k", r.RunID, end, end)[0], mark)
		put(storage.RefusalName("k", tick, r.Owner), string(state.Marshal(r.Refused(&backends.HeldError{}, tick))))
	}
}

func TestStoreWrittenByOlderVersionIsCompacted(t *testing.T) {
	const n = 200
	for by, runs := range map[string]int{"runs": 70, "prune": 1} {
		now := Clock(0).Now
		s := memory.New(func() time.Time { return now })
		b := host(s)
		fillAsOlderVersion(t, s, n)

		for range runs {
			Ran(t, b, tickRequest(now), Success)
			now = now.Add(time.Minute)
		}
		if by == "prune" {
			planned := Pruned(t, b, core.PruneOptions{DryRun: true})
			if done := Pruned(t, b, core.PruneOptions{}); done != planned {
				t.Errorf("the dry run reported %+v, but the prune reported %+v", planned, done)
			}
		}

		if names := Listed(t, s, ""); len(names) > 25 {
			t.Errorf("%s left %d documents", by, len(names))
		}
		WantHistory(t, b, backends.Query{Key: "k"}, n+runs)
		for i := range n {
			if !isDone(t, b, tickRequest(Clock(time.Duration(i-n)*time.Minute).Now)) {
				t.Fatalf("%s lost tick %d", by, i)
			}
		}
	}
}

// The key's document exists neither before the other run nor after Forget, so the store accepts the
// delayed write that creates it.
func TestASlowFirstRunGetsNoOldToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		var other backends.Lease
		slow := &hookstore.Store{Store: s, Before: func(_ context.Context, r hookstore.Request) error {
			if r.Op != hookstore.Swap || other != nil {
				return nil
			}

			time.Sleep(time.Millisecond)
			other = Acquired(t, host(s), Request(""))
			testutil.Check(t, other.Release(t.Context(), Success))
			testutil.Check(t, host(s).Forget(t.Context(), "k", nil))
			return nil
		}}

		if token := Acquired(t, host(slow), Request("")).Grant().Token; token <= other.Grant().Token {
			t.Errorf("token %d came after %d", token, other.Grant().Token)
		}
	})
}
