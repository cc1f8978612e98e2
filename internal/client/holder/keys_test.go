package holder

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// runWith returns a run whose own key is names[0], with the other names as additional keys.
func runWith(s *server, wait time.Duration, names ...string) *acquisition {
	a := newAcquisition(s.open(), time.Minute, wait)
	a.Request.Key, a.Request.Stoppable = names[0], true
	for _, name := range names[1:] {
		a.With = append(a.With, Key{Name: name, Slots: 1})
	}

	return a
}

func (a *acquisition) must(t *testing.T) *Lease {
	t.Helper()

	answer, err := a.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return answer.Lease
}

func mustRelease(t *testing.T, l *Lease, end backends.End) {
	t.Helper()

	if _, err := l.Release(t.Context(), end); err != nil {
		t.Error(err)
	}
}

func (s *server) state(t *testing.T, key string) backends.State {
	t.Helper()

	states, err := s.open().Status(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	return states[0]
}

var everyOrder = [][]string{{"a", "b", "c"}, {"c", "b", "a"}, {"b", "a", "c"}, {"a", "c", "b"}, {"c", "a", "b"}, {"b", "c", "a"}}

func TestRunsThatWantTheSameKeysStartInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		s.latency = time.Millisecond

		// Other runs hold one key each in turn, which forces the waiters to move between queues.
		var all sync.WaitGroup
		for i, key := range []string{"a", "c", "b"} {
			all.Go(func() {
				time.Sleep(time.Duration(i) * 5 * time.Second)
				single := runWith(s, 0, key).must(t)
				time.Sleep(7 * time.Second)
				mustRelease(t, single, success)
			})
		}

		var started []int
		for i := range 16 {
			time.Sleep(1100 * time.Millisecond)
			all.Go(func() {
				lease := runWith(s, time.Hour, everyOrder[i%len(everyOrder)]...).must(t)
				started = append(started, i) // the race detector also reports overlapping runs
				time.Sleep(time.Second)
				mustRelease(t, lease, success)
			})
		}
		all.Wait()

		if len(started) != 16 || !slices.IsSorted(started) {
			t.Errorf("the runs started as %v", started)
		}
	})
}

func TestExactlyOneConcurrentRunGetsAllKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		s.latency = time.Millisecond

		answers := concurrently(16, func(i int) error {
			_, err := runWith(s, 0, everyOrder[i%len(everyOrder)]...).Acquire(t.Context())
			return err
		})

		skipped := slices.DeleteFunc(slices.Clone(answers), func(err error) bool { return !errors.As(err, new(*backends.HeldError)) })
		if len(skipped) != 15 || !slices.Contains(answers, nil) {
			t.Errorf("got %v", answers)
		}
	})
}

func TestARunThatLacksOneKeyTakesNone(t *testing.T) {
	for obstacle, block := range map[string]func(*testing.T, *server){
		"held by h": func(t *testing.T, s *server) { runWith(s, 0, "cdn").must(t) },
		"paused by ann": func(t *testing.T, s *server) {
			if err := s.open().Pause(t.Context(), "cdn", backends.Pause{By: "ann"}); err != nil {
				t.Fatal(err)
			}
		},
	} {
		s := newServer()
		block(t, s)

		deploy := runWith(s, 0, "k", "database", "cdn")
		deploy.Request.RunID, deploy.Request.Attempts = "v42", 1

		_, err := deploy.Acquire(t.Context())
		if refusal, held := errors.AsType[*backends.HeldError](err); !held || refusal.Key != "cdn" {
			t.Fatalf("%s: got %v", obstacle, err)
		}

		records, _ := s.open().History(t.Context(), backends.Query{})
		if len(records) != 1 || records[0].Key != "k" || !strings.HasPrefix(records[0].Reason, `it needs "cdn", which is `+obstacle) {
			t.Errorf("%s: the history has %+v", obstacle, records)
		}

		deploy.With = deploy.With[:1]
		if lease := deploy.must(t); lease.Attempt != 1 {
			t.Errorf("%s: the refusal has used an attempt", obstacle)
		}
	}
}

func TestAWaiterLeavesItsFreeKeysToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		cdn := runWith(s, 0, "cdn").must(t)

		var waiter sync.WaitGroup
		waiter.Go(func() { runWith(s, time.Hour, "deploy", "database", "cdn").must(t) })
		time.Sleep(time.Second)

		mustRelease(t, runWith(s, 0, "database").must(t), success)
		mustRelease(t, cdn, success)
		waiter.Wait()
	})
}

func TestAdditionalKeyRecordsNoHistory(t *testing.T) {
	s := newServer()
	lease := runWith(s, 0, "k", "database").must(t)

	if state := s.state(t, "database"); state.Job != "k" || state.Token != lease.Additional()[0].Token {
		t.Errorf("the additional key's state is %+v", state)
	}

	mustRelease(t, lease, backends.End{Outcome: backends.Failed})
	records, _ := s.open().History(t.Context(), backends.Query{Key: "database"})
	if state := s.state(t, "database"); state.State != backends.Free || len(records) > 0 {
		t.Errorf("the additional key is %s with records %+v, want free with none", state.State, records)
	}
	if next := runWith(s, 0, "database").must(t); next.Attempt != 1 || next.Failures != 0 {
		t.Errorf("the additional key's next run got %+v", next.Grant)
	}
}

func TestLosingAnAdditionalKeyLosesAllKeys(t *testing.T) {
	s := newServer()
	run := runWith(s, 0, "k", "database", "cdn")
	run.Request.RunID = "v42"
	lease := run.must(t)

	if _, err := s.open().Break(t.Context(), "cdn", 0, "ann"); err != nil {
		t.Fatal(err)
	}

	_, err := lease.Release(t.Context(), success)
	if !errors.Is(err, backends.ErrLost) || isDone(t, s.open(), "v42") || s.state(t, "database").State != backends.Free {
		t.Errorf("the release ended with %v", err)
	}
}

func TestStandbyWithAdditionalKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		tonight := func() *acquisition {
			a := runWith(s, 0, "k", "database")
			a.Request.RunID, a.Standby = "tonight", time.Hour
			return a
		}

		tonight().must(t) // this holder crashes
		second := tonight().must(t)
		time.AfterFunc(time.Second, func() { mustRelease(t, second, success) })

		if _, err := tonight().Acquire(t.Context()); second.Attempt != 2 || !errors.As(err, new(*backends.DoneError)) {
			t.Errorf("the first standby had attempt %d, and the second got %v", second.Attempt, err)
		}
	})
}

func TestReplacerStopsNothingWhileAnAdditionalKeyIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		running := runWith(s, 0, "preview", "database").must(t)
		cdn := runWith(s, 0, "cdn").must(t)

		replacer := func() *acquisition {
			a := runWith(s, 0, "preview", "database", "cdn")
			a.Request.Replace = true
			return a
		}

		if _, err := replacer().Acquire(t.Context()); !errors.As(err, new(*backends.HeldError)) || running.StopRequested(t.Context()) {
			t.Fatalf("got %v; stopped: %t", err, running.StopRequested(t.Context()))
		}

		mustRelease(t, cdn, success)
		stopped, stop := context.WithCancel(t.Context())
		defer running.Keep(Listener{Stop: func(string) { stop() }})()
		context.AfterFunc(stopped, func() { mustRelease(t, running, backends.End{Outcome: backends.Stopped}) })

		replacer().must(t)
	})
}

// Only requests consume virtual time, and all have the same latency, so the elapsed time measures
// the number of sequential round trips.
func TestThreeKeysTakeAtMostTwiceTheRoundTripsOfOne(t *testing.T) {
	for _, runID := range []string{"", "v42"} {
		trips := func(names ...string) (n time.Duration) {
			synctest.Test(t, func(t *testing.T) {
				s, began := newServer(), time.Now()
				s.latency = 10 * time.Millisecond

				run := runWith(s, 0, names...)
				run.Request.RunID = runID
				mustRelease(t, run.must(t), success)

				n = time.Since(began) / s.latency
			})
			return n
		}

		one, three := trips("k"), trips("k", "database", "cdn")
		t.Logf("%d round trips for one key, %d for three", one, three)
		if three > 2*one {
			t.Errorf("run id %q: one key takes %d round trips, and three take %d", runID, one, three)
		}
	}
}

func TestSkipIsRecordedOnceWhenTheMainKeyIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		runWith(s, 0, "k").must(t)

		_, err := runWith(s, 10*time.Second, "k", "db").Acquire(t.Context())
		if !errors.As(err, new(*backends.HeldError)) {
			t.Fatalf("got %v, want a refusal", err)
		}

		skips, err := s.open().History(t.Context(), backends.Query{Key: "k", Outcomes: []backends.Outcome{backends.Skipped}})
		if err != nil || len(skips) != 1 {
			t.Errorf("the history has the skips %v, %v; want one", skips, err)
		}
	})
}

func TestErrorPrecedenceAmongKeys(t *testing.T) {
	down := errors.New("connection refused")
	held, drained := &backends.HeldError{}, &backends.HeldError{Final: true}

	for name, c := range map[string]struct {
		answers []error
		want    int
	}{
		"the main key's refusal has priority":            {[]error{held, drained}, 0},
		"a final refusal ends the run in any case":       {[]error{down, drained}, 1},
		"a held key does not mask another key's outage":  {[]error{nil, held, down}, 2},
		"a held key does not mask the main key's outage": {[]error{down, held}, 0},
	} {
		if i, err := obstacle(backends.Request{Key: "k", Slots: 1}, c.answers); i != c.want || err != c.answers[c.want] {
			t.Errorf("%s: got the error of key %d (%v), want that of key %d", name, i, err, c.want)
		}
	}
}
