package holder

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// runTonight acquires the lease for the run id "tonight", as a run with --standby.
func runTonight(t *testing.T, store core.Backend) *Lease {
	t.Helper()

	answer, err := standbyFor(store, "tonight", 0).Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return answer.Lease
}

func TestAStandbyDoesNotRepeatAJobThatEndedInAnOutage(t *testing.T) {
	for _, outcome := range []backends.Outcome{backends.Succeeded, backends.Failed} {
		for outage := 65 * time.Second; outage < 71*time.Second; outage += 700 * time.Millisecond {
			for _, stores := range []int{1, 2} {
				synctest.Test(t, func(t *testing.T) { endInOutage(t, outcome, outage, stores) })
			}
		}
	}
}

func endInOutage(t *testing.T, outcome backends.Outcome, outage time.Duration, stores int) {
	servers := []*server{newServer(), newServer()}[:stores]
	open := func() core.Backend {
		var all []core.Backend
		for _, s := range servers {
			all = append(all, s.open())
		}
		return Combine(all...)
	}

	finished := runTonight(t, open())
	var standby sync.WaitGroup
	standby.Go(func() {
		if answer, err := standbyFor(open(), "tonight", 0).Acquire(t.Context()); !backends.IsRefusal(err) {
			t.Errorf("%s, outage of %s: the standby got %+v, %v", outcome, outage, answer.Lease, err)
		}
	})

	time.Sleep(time.Second)
	for _, s := range servers {
		s.goDown(outage)
	}

	if _, err := finished.Release(t.Context(), backends.End{Outcome: outcome}); err != nil || finished.Repeated() {
		t.Errorf("%s, outage of %s: the report ended with %v; repeated: %t", outcome, outage, err, finished.Repeated())
	}
	standby.Wait()

	for _, s := range servers {
		if got := s.history(t); !slices.Equal(got, []backends.Outcome{outcome}) {
			t.Errorf("%s, outage of %s: the history has %v", outcome, outage, got)
		}
	}
	time.Sleep(time.Minute) // let the hung requests time out
}

func TestALateReportAfterOthersHaveHadTheKey(t *testing.T) {
	const succeeded, failed = backends.Succeeded, backends.Failed

	for name, c := range map[string]struct {
		meanwhile func(*testing.T, *server)
		history   []backends.Outcome
		repeated  bool
		err       error
	}{
		"another attempt": {history: []backends.Outcome{succeeded, failed}, repeated: true,
			meanwhile: func(t *testing.T, s *server) { runAndFail(t, s, "tonight") }},
		"enough runs to evict the crash from the document": {history: append([]backends.Outcome{succeeded}, slices.Repeat([]backends.Outcome{failed}, 30)...),
			meanwhile: func(t *testing.T, s *server) {
				for i := range 30 {
					runAndFail(t, s, string(rune('A'+i)))
				}
			}},
		"a loss of all data": {history: []backends.Outcome{succeeded},
			meanwhile: func(_ *testing.T, s *server) { s.loseData() }},
		"an unlock": {history: []backends.Outcome{backends.Unlocked}, err: backends.ErrLost,
			meanwhile: func(t *testing.T, s *server) {
				if _, err := s.open().Break(t.Context(), "k", 0, "ann"); err != nil {
					t.Error(err)
				}
			}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer()
			alone, store := s.connect()
			finished := runTonight(t, store)

			alone.cut.Store(true)
			go func() {
				time.Sleep(10 * time.Second)
				c.meanwhile(t, s)
				time.Sleep(5 * time.Minute)
				alone.cut.Store(false)
			}()

			_, err := finished.Release(t.Context(), success)
			if got := s.history(t); !errors.Is(err, c.err) || finished.Repeated() != c.repeated || !slices.Equal(got, c.history) {
				t.Errorf("%s: %v; repeated: %t; the history has %v", name, err, finished.Repeated(), got)
			}
			if done := isDone(t, s.open(), "tonight"); done != (c.err == nil) {
				t.Errorf("%s: done is %t", name, done)
			}
			time.Sleep(time.Minute) // let the hung requests time out
		})
	}
}

func runAndFail(t *testing.T, s *server, runID string) {
	a := newAcquisition(s.open(), time.Minute, time.Hour)
	a.Request.RunID = runID

	answer, err := a.Acquire(t.Context())
	if err == nil {
		_, err = answer.Lease.Release(t.Context(), backends.End{Outcome: backends.Failed})
	}
	if err != nil {
		t.Errorf("run %q: %v", runID, err)
	}
}
