package run

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// alertCounter counts what the runs of one job tell the user and the problem hook.
type alertCounter struct {
	Silent
	crashes, pauses, warnings int
}

func (a *alertCounter) PausedItself(string) { a.warnings++ }

func (a *alertCounter) Crash(rec backends.Record) {
	if rec.Outcome == backends.Crashed {
		a.crashes++
	}
	if strings.Contains(rec.Reason, "paused by --pause-after") {
		a.pauses++
	}
}

func (a *alertCounter) Outcome(_ Ending, rec backends.Record, events []Event) {
	if slices.Contains(events, EventProblem) {
		a.Crash(rec)
	}
}

func (a *alertCounter) run(t *testing.T, store backends.Store, spec Spec, j Job) Ending {
	r := newRun(t, store, spec)
	r.Listener, r.Observer = a, a
	return r.Do(j)
}

func TestAPauseByAReportedCrashIsAnnouncedOnce(t *testing.T) {
	for _, how := range []string{"next run", "run that is done", "lost response", "another job"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var got alertCounter
				var loseResponse atomic.Bool
				store := &hookstore.Store{Store: memory.New(nil)}
				store.OnSwap = func(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
					item, now, err := store.Store.Swap(ctx, name, version, data)
					if loseResponse.Swap(false) {
						err = errors.New("connection reset")
					}
					return item, now, err
				}
				acquire := func(job string) error {
					_, err := connect(store).Acquire(t.Context(), core.Plain(backends.Request{Key: "k", Job: job,
						Owner: backends.NewOwner(), TTL: time.Second, Slots: 2, FirstSlot: 1}))
					return err
				}

				spec, failing := Spec{Slots: 2, PauseAfter: 2}, jobReturning(Result{Failed: true})
				got.run(t, store, Spec{RunID: "done"}, jobReturning(Result{}))
				testutil.Check(t, acquire(""))
				time.Sleep(time.Minute)
				got.run(t, store, spec, failing)

				switch how {
				case "run that is done":
					spec.RunID = "done"
				case "lost response":
					loseResponse.Store(true)
				case "another job":
					if acquire("other") == nil {
						t.Fatal("the key is not paused")
					}
				}

				if e := got.run(t, store, spec, failing); strings.Count(e.Reason, "paused by --pause-after") != 1 {
					t.Errorf("the reason is %q", e.Reason)
				}
				got.run(t, store, spec, failing)
				if want := (alertCounter{crashes: 1, pauses: 1, warnings: 1}); got != want {
					t.Errorf("got %+v, want %+v", got, want)
				}
			})
		})
	}
}

func TestAPauseByAConcurrentRunsLimitIsAnnounced(t *testing.T) {
	var got alertCounter
	store := memory.New(nil)

	got.run(t, store, Spec{Slots: 2, PauseAfter: 1}, job(func() Result {
		got.run(t, store, Spec{Slots: 2}, jobReturning(Result{Failed: true}))
		return Result{}
	}))

	if want := (alertCounter{pauses: 1, warnings: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestAnUnconfirmedPauseAfterConcurrentFailuresIsAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got alertCounter
		spec, began := Spec{Slots: 2, PauseAfter: 2}, time.Now()
		store := &hookstore.Store{Store: memory.New(nil), Before: func(context.Context, hookstore.Request) error {
			if since := time.Since(began); since >= time.Second && since < 30*time.Second {
				return errors.New("connection refused")
			}
			return nil
		}}

		got.run(t, store, spec, job(func() Result {
			got.run(t, store, spec, jobReturning(Result{Failed: true}))
			time.Sleep(time.Second)
			return Result{Failed: true}
		}))

		if want := (alertCounter{pauses: 1, warnings: 1}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
