package run

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
)

// fullDisk is a store that rejects all writes while full is set.
type fullDisk struct {
	backends.Store
	full atomic.Bool
}

func newFullDisk(length time.Duration) *fullDisk {
	s := &fullDisk{Store: memory.New(nil)}
	s.fill(length)
	return s
}

func (s *fullDisk) fill(length time.Duration) {
	s.full.Store(length > 0)
	time.AfterFunc(length, func() { s.full.Store(false) })
}

func (s *fullDisk) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	if s.full.Load() {
		return backends.Item{}, time.Time{}, errors.New("the disk is full")
	}
	return s.Store.Swap(ctx, name, version, data)
}

// withKnownKey returns a store in which the key k has run before.
func withKnownKey(t *testing.T) backends.Store {
	store := memory.New(nil)
	newRun(t, store, Spec{}).Do(jobReturning(Result{}))
	return store
}

// inBubble runs a subtest on simulated time.
func inBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

func TestRejectedWritesCountAsAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		spec Spec
		exit Exit
		by   time.Duration
	}{
		"a standby runs afterwards":                 {Spec{RunID: "r", Wait: 30 * time.Second, Standby: 2 * time.Hour}, JobsOwn, 6 * time.Minute},
		"a short wait ends in time":                 {Spec{Wait: 20 * time.Second}, Unavailable, 26 * time.Second},
		"a scheduled run gives up at the next tick": {Spec{Schedule: "* * * * *", Wait: time.Hour}, Unavailable, 66 * time.Second},
	} {
		inBubble(t, name, func(t *testing.T) {
			store := &fullDisk{Store: withKnownKey(t)}
			store.fill(5 * time.Minute)
			began := time.Now()

			e := newRun(t, store, c.spec).Do(jobReturning(Result{}))
			if e.Exit != c.exit || time.Since(began) > c.by {
				t.Errorf("the run ends after %s with %+v", time.Since(began), e)
			}
		})
	}
}

func TestANewKeyIsFreeAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if e := newRun(t, newFullDisk(8*time.Second), Spec{Wait: 30 * time.Second}).Do(jobReturning(Result{})); e.Outcome != backends.Succeeded {
			t.Errorf("unexpected ending: %+v", e)
		}
	})
}

// eventClock records when each event was fired.
type eventClock struct {
	Silent
	fired map[Event][]time.Time
}

func (c eventClock) Outcome(_ Ending, _ backends.Record, events []Event) {
	for _, event := range events {
		c.fired[event] = append(c.fired[event], time.Now())
	}
}

func TestHooksDoNotWaitForALateReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, began := newFullDisk(0), time.Now()
		events := eventClock{fired: map[Event][]time.Time{}}

		r := newRun(t, store, Spec{RunID: "r", Standby: time.Hour})
		r.Observer = events

		e := r.Do(job(func() Result {
			time.Sleep(time.Second)
			store.fill(10 * time.Minute)
			return Result{Failed: true}
		}))

		problems := events.fired[EventProblem]
		if e.ReleaseErr != nil || len(problems) != 1 || problems[0].Sub(began) > 10*time.Second {
			t.Errorf("problem was fired at %v, and the run ends with %+v", problems, e)
		}
		time.Sleep(time.Minute) // let the remaining retries finish
	})
}

func TestASuccessCountsAlthoughTheLeaseWasLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFullDisk(0)
		spec := Spec{RunID: "r", With: []holder.Key{{Name: "db", Slots: 1}}, LockDelay: time.Hour, ContinueIfLost: true}

		e := newRun(t, store, spec).Do(job(func() Result {
			time.Sleep(time.Second)
			store.fill(2 * time.Minute)
			time.Sleep(100 * time.Second)
			return Result{}
		}))
		if e.Outcome != backends.Succeeded || e.Exit != JobsOwn || !strings.Contains(e.Reason, "may have overlapped") {
			t.Errorf("unexpected ending: %+v", e)
		}

		if again := newRun(t, store, spec).Do(jobReturning(Result{})); again.Exit != Done {
			t.Errorf("the same run id ends with %+v", again)
		}

		spec.RunID = "next"
		if next := newRun(t, store, spec).Do(jobReturning(Result{})); next.Outcome != backends.Succeeded {
			t.Errorf("the lock delay is still in effect: %+v", next)
		}
		time.Sleep(time.Minute) // let the remaining retries finish
	})
}

func TestLosingAnyKeyWarnsOfAPossibleOverlap(t *testing.T) {
	for _, key := range []string{"k", "db", "disk"} {
		for name, result := range map[string]Result{"success": {}, "failure": {Failed: true}} {
			inBubble(t, key+" "+name, func(t *testing.T) {
				store := memory.New(nil)
				spec := Spec{With: []holder.Key{{Name: "db", Slots: 1}, {Name: "disk", Slots: 2}}}

				e := newRun(t, store, spec).Do(job(func() Result {
					if err := store.Delete(t.Context(), "k/"+key); err != nil {
						t.Error(err)
					}
					return result
				}))

				if e.Exit != JobsOwn || !strings.Contains(e.Reason, "may have overlapped") {
					t.Errorf("unexpected ending: %+v", e)
				}
			})
		}
	}
}

func TestAReleaseThatWasSentTwiceIsNoLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Send each release's write twice, like a driver that retries after a lost response.
		var resent atomic.Int32
		s := memory.New(nil)
		store := &hookstore.Store{Store: s, OnSwap: func(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
			found, now, err := s.Swap(ctx, name, version, data)
			if err != nil || !strings.Contains(string(data), "released by") {
				return found, now, err
			}

			resent.Add(1)
			return s.Swap(ctx, name, version, data)
		}}

		e := newRun(t, store, Spec{With: []holder.Key{{Name: "db", Slots: 1}}}).Do(jobReturning(Result{}))
		if e.Outcome != backends.Succeeded || e.Reason != "" || resent.Load() != 2 {
			t.Errorf("after %d repeated writes: %+v", resent.Load(), e)
		}
	})
}

func TestAJobWithPauseAfterReportsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, spec := newFullDisk(0), Spec{PauseAfter: 1}

		newRun(t, store, spec).Do(job(func() Result {
			time.Sleep(time.Second)
			store.fill(70 * time.Second)
			return Result{}
		}))
		time.Sleep(2 * time.Minute)

		if next := newRun(t, store, spec).Do(jobReturning(Result{})); next.Outcome != backends.Succeeded {
			t.Errorf("the next run ends with %+v", next)
		}
	})
}
