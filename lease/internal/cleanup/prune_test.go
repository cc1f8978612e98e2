package cleanup_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

var failure = backends.End{Outcome: backends.Failed}

func put(t *testing.T, s backends.Store, name, text string) {
	t.Helper()
	_, _, err := s.Swap(t.Context(), name, "", []byte(text))
	testutil.Check(t, err)
}

// contents returns all documents that belong to keys.
func contents(t *testing.T, s backends.Store) map[string]string {
	all := map[string]string{}
	for _, name := range Listed(t, s, "") {
		if name != storage.PauseRulesName {
			all[name] = Stored(t, s, name)
		}
	}
	return all
}

func copyOf(t *testing.T, documents map[string]string) *memory.Store {
	s := memory.New(nil)
	for name, text := range documents {
		put(t, s, name, text)
	}
	return s
}

// prunedAsPlanned prunes s, and checks that a preceding dry run changes nothing and reports the
// same counts.
func prunedAsPlanned(t *testing.T, s backends.Store, o core.PruneOptions) core.Pruned {
	t.Helper()
	before, dry := contents(t, s), o
	dry.DryRun = true
	planned := Pruned(t, host(s), dry)
	if !maps.Equal(before, contents(t, s)) {
		t.Error("a dry run has changed the store")
	}

	done := Pruned(t, host(s), o)
	if done != planned {
		t.Errorf("the dry run reported %+v, but the prune reported %+v", planned, done)
	}
	return done
}

func TestADoneMarkOrACountOfAttemptsKeepsAnIdleKey(t *testing.T) {
	for _, c := range []struct {
		name     string
		first    backends.End
		tick     bool
		later    int // number of later failures, which push the first run into the archive
		age      time.Duration
		survives bool
	}{
		{name: "a failure", first: failure, age: Day, survives: true},
		{name: "a run that never started", first: backends.End{Outcome: backends.NotStarted}, age: Day},
		{name: "an expired failure", first: failure, age: 401 * Day},
		{name: "a success", first: Success, age: Day, survives: true},
		{name: "an archived failure", first: failure, later: 16, age: Day, survives: true},
		{name: "an archived tick that failed", first: failure, tick: true, later: 16, age: Day, survives: true},
		{name: "an archived success", first: Success, later: 16, age: Day, survives: true},
		{name: "an expired success", first: Success, later: 16, age: 401 * Day},
		{name: "an archived tick", first: Success, tick: true, later: 16, age: Day, survives: true},
		{name: "an expired tick", first: Success, tick: true, later: 16, age: 401 * Day},
	} {
		for left, wrap := range []func(backends.Store) backends.Store{Full, Basic} {
			synctest.Test(t, func(t *testing.T) {
				s := wrap(memory.New(nil))
				for n := range 1 + c.later {
					r, end := Request(fmt.Sprint(n)), failure
					if c.tick {
						r = minute(n)
					}
					if n == 0 {
						end = c.first
					}
					Ran(t, host(s), r, end)
				}
				time.Sleep(c.age)

				var named string
				sum := prunedAsPlanned(t, s, core.PruneOptions{Idle: time.Hour, OnIdle: func(key string) { named = key }})
				if sum.Keys != 1 || (sum.Idle == 0) != c.survives || (named == "") != c.survives {
					t.Errorf("%s: Prune returned %+v, and OnIdle received %q", c.name, sum, named)
				}
				if c.later > 0 && !c.survives && sum.Documents < 2 {
					t.Errorf("%s: got %+v, want at least a page and an archive counted", c.name, sum)
				}
				if c.survives {
					return
				}

				rest := contents(t, s)
				maps.DeleteFunc(rest, func(_, text string) bool { return text == "\n" })
				if len(rest) != left {
					t.Errorf("%s: remaining documents: %v", c.name, rest)
				}
				if again := prunedAsPlanned(t, s, core.PruneOptions{Idle: time.Hour}); again != (core.Pruned{}) {
					t.Errorf("%s: a second prune: %+v", c.name, again)
				}
			})
		}
	}
}

func TestPruneIgnoresForeignDocuments(t *testing.T) {
	foreign := map[string]string{"k/other": "text", "h/other/0": "text", "h/a.b/0": "text", "h/k/": "folder"}
	s := copyOf(t, foreign)

	reported := false
	sum := Pruned(t, host(s), core.PruneOptions{Progress: func(core.Pruned) { reported = true }})
	if sum != (core.Pruned{Skipped: 1}) || !reported || !maps.Equal(contents(t, s), foreign) {
		t.Errorf("%+v, progress: %v, remaining documents: %v", sum, reported, contents(t, s))
	}

	for _, err := range []error{host(s).Forget(t.Context(), "", nil), host(s).ForgetRun(t.Context(), "", "a")} {
		if err == nil || errors.Is(err, backends.ErrNotHeld) {
			t.Errorf("an empty key: %v", err)
		}
	}
}

func TestPruneUsesPerKeyRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		for range 36 {
			time.Sleep(time.Hour)
			Ran(t, host(s), Request(""), Success)
		}

		// This retention expires the first of three history pages and half of the second.
		keep := func(string) backends.Keep { return backends.Keep{Age: 20*time.Hour + time.Minute} }
		if sum := Pruned(t, host(s), core.PruneOptions{Keep: keep, DryRun: true}); sum.Documents != 3 {
			t.Errorf("want two pages and the key's document, got %+v", sum)
		}
		prunedAsPlanned(t, s, core.PruneOptions{Keep: keep})
		if again := Pruned(t, host(s), core.PruneOptions{Keep: keep}); again.Documents != 0 {
			t.Errorf("a second prune: %+v", again)
		}
		WantHistory(t, host(s), backends.Query{}, 21)

		Pruned(t, host(s), core.PruneOptions{Keep: func(string) backends.Keep { return backends.Keep{Runs: 3} }})
		if pages := Listed(t, s, "h/"); len(pages) > 0 {
			t.Errorf("remaining documents: %v", pages)
		}
	})
}

func TestStopRequestsAndOutputsStayWhileTheyAreNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		r := Request("")
		r.TTL, r.Attachable = 1000*Day, true
		Ran(t, host(s), r, backends.End{Output: "old", Outcome: backends.Failed})
		started := Acquired(t, host(s), r).Grant()
		time.Sleep(backends.DefaultKeep.Age + Day)
		long, err := host(s).Attach(t.Context(), "k", started.Token)
		testutil.Check(t, err)
		testutil.Check(t, long.Release(t.Context(), backends.End{Output: "of a long run", Outcome: backends.Failed}))

		token := Acquired(t, host(s), Request("")).Grant().Token
		put(t, s, storage.OutputName(backends.Record{Key: "k", StartedAt: time.Now()}), "of a run that is not recorded yet")
		for _, token := range []int64{token - 1, token, token + 1} {
			put(t, s, storage.StopName("k", token), "stop")
		}

		for _, stops := range []int{2, 1} { // before and after the lease expires
			prunedAsPlanned(t, s, core.PruneOptions{})
			if len(Listed(t, s, "c/")) != stops || len(Listed(t, s, "o/")) != 2 {
				t.Errorf("remaining documents: %v", Listed(t, s, ""))
			}
			time.Sleep(time.Hour)
		}
	})
}

func TestRunsCleanArchivedRunStatesIncrementally(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		put(t, s, storage.KeyName("k"), `{"lockrun":1,"key":"k","rev":1,"token":1,"moved":true}`)

		// The 20 expired run states sort after 80 unexpired ones, so the first cleanup step does
		// not reach them.
		directory := storage.RunStateNames("k", "", time.Now(), time.Now())[0][:len("r/k/0000/")]
		for i := range 100 {
			at := time.Now().Add(-time.Duration(i/80) * 2 * Day)
			put(t, s, fmt.Sprintf("%s%03d", directory, i), string(state.Marshal(state.RunState{Rev: 1, At: at, Done: at})))
		}

		b := lease.New(s, backends.Options{Keep: backends.Keep{DoneAge: Day}})
		for step, want := range []int{100, 80} {
			for range []int{untilCompaction, state.PageSize}[step] {
				Ran(t, b, Request(""), Success)
			}
			if left := len(Listed(t, s, "r/")); left != want {
				t.Errorf("step %d left %d run states, want %d", step, left, want)
			}
		}
	})
}

func TestTicksKeepTheirDocumentsIfRangesAreUnwritable(t *testing.T) {
	now := Clock(0).Now
	s := Basic(memory.New(func() time.Time { return now }))
	fillAsOlderVersion(t, s, 2)
	put(t, s, storage.TicksName("k", now.Add(-time.Minute)), "")
	Ran(t, host(s), tickRequest(now), Success)

	Pruned(t, host(s), core.PruneOptions{})
	wantDone(t, host(s), tickRequest(now.Add(-time.Minute)))
}

func TestTheRefusalsOfAPausedKeyArePacked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		b := lease.New(s, backends.Options{Keep: backends.Keep{Runs: 64}}).(Backend)
		refuse := func() {
			time.Sleep(time.Minute)
			testutil.Check(t, b.Record(t.Context(), backends.Record{Key: "k", Outcome: backends.Skipped}))
		}

		for n := 0; !slices.ContainsFunc(Listed(t, s, "s/"), storage.IsPack); n++ {
			if refuse(); n == 1000 { // one refusal in 32 triggers cleanup
				t.Fatal("no refusals were packed")
			}
		}
		for range 4 {
			for range 32 {
				refuse()
			}
			Pruned(t, b, core.PruneOptions{})
		}

		if packs := slices.DeleteFunc(Listed(t, s, "s/"), func(name string) bool { return !storage.IsPack(name) }); len(packs) > 3 {
			t.Errorf("%d packs are kept for 64 refusals", len(packs))
		}
		WantHistory(t, b, backends.Query{Key: "k"}, 64)
	})
}

func TestSuccessCopiedByOlderVersionKeepsIdleKey(t *testing.T) {
	s := memory.New(func() time.Time { return Clock(Day).Now })
	rec := state.EncodeRecord(backends.Record{Key: "k", Token: 1, RunID: "a", Backend: "other", Outcome: backends.Succeeded, EndedAt: Clock(0).Now})
	put(t, s, storage.KeyName("k"), `{"lockrun":1,"key":"k","rev":1,"log":{"good":`+rec+"}}\n"+rec)

	if sum := Pruned(t, host(s), core.PruneOptions{Idle: time.Hour}); sum != (core.Pruned{Keys: 1}) {
		t.Errorf("got %+v, want the key to be kept", sum)
	}
}

func TestPruneDeletesPackedRefusalsAndKeepsLateOnes(t *testing.T) {
	s := memory.New(nil)
	put(t, s, storage.KeyName("k"), `{"lockrun":1,"key":"k","rev":1}`)

	var names, lines []string
	for i := range 3 {
		at := time.Now().Add(time.Duration(i-3) * time.Hour)
		names = append(names, storage.RefusalName("k", at, "a"))
		lines = append(lines, state.EncodeRecord(backends.Record{Key: "k", Outcome: backends.Skipped, EndedAt: at}))
		put(t, s, names[i], lines[i])
	}
	put(t, s, storage.PackName(names[2]), lines[0]+"\n"+lines[2])

	failEach(t, contents(t, s), func(b Backend) error {
		_, err := b.Prune(t.Context(), core.PruneOptions{})
		return err
	}, func(s backends.Store) {
		if left := slices.Sorted(slices.Values(Listed(t, s, "s/"))); !slices.Equal(left, []string{names[1], storage.PackName(names[2])}) {
			t.Fatalf("remaining documents: %v", left)
		}
	})
}

func TestRunRecordsTimeOfFullSweep(t *testing.T) {
	now := Clock(0).Now
	s := memory.New(func() time.Time { return now })
	for _, c := range []struct {
		after, swept time.Duration
		runs         int
	}{{runs: 1}, {after: Day, runs: untilCompaction}, {after: 30 * Day, swept: 30 * Day, runs: 1}} {
		now = Clock(c.after).Now
		for range c.runs {
			Ran(t, host(s), Request(""), Success)
		}

		d, err := state.Decode("k", []byte(Stored(t, s, storage.KeyName("k"))))
		testutil.Check(t, err)
		if want := Clock(c.swept).Now.Unix(); d.Swept != want {
			t.Errorf("after %v, the last sweep was at %d, want %d", c.after, d.Swept, want)
		}
	}
}
