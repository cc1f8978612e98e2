package run

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/storekit/besteffort"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// hooks collects the events of runs.
type hooks struct {
	Silent
	fired []Event
}

func (*hooks) Wants(Event) bool                   { return true }
func (h *hooks) Event(e Event, _ backends.Record) { h.fired = append(h.fired, e) }
func (h *hooks) Outcome(_ Ending, _ backends.Record, events []Event) {
	h.fired = append(h.fired, events...)
}

// alerts runs a job, and returns its problem and recovered events.
func alerts(r *Run, j Job) []Event {
	h := &hooks{}
	r.Observer = h
	r.Do(j)

	time.Sleep(time.Second) // separate the times of consecutive runs
	return slices.DeleteFunc(h.fired, func(e Event) bool { return e != EventProblem && e != EventRecovered })
}

func healthIn(t *testing.T, store backends.Store) health.Verdict {
	entries := testutil.Must(survey.Collect(connect(store).Survey(t.Context(), core.Selection{Keys: []string{"k"}})))
	return health.Evaluate(entries[0])
}

// duplicated returns a job during which the store loses the lease, and another run executes the job.
func duplicated(t *testing.T, store backends.Store, spec Spec) job {
	return func() Result {
		time.Sleep(time.Second)
		testutil.Check(t, store.Delete(t.Context(), "k/k"))
		if got := alerts(newRun(t, store, spec), jobReturning(Result{})); len(got) > 0 {
			t.Errorf("the duplicate fires %v", got)
		}
		return Result{}
	}
}

func TestADuplicateKeepsTheAlertOpenUntilALaterRunSucceeds(t *testing.T) {
	for _, idle := range []time.Duration{0, 25 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			store, same := memory.New(nil), Spec{RunID: "dec"}
			check := func(when string, got []Event, want health.Health, events ...Event) {
				t.Helper()
				if v := healthIn(t, store); v.Health != want || !slices.Equal(got, events) {
					t.Errorf("%s, after %v: health %s and events %v, want %s and %v", when, idle, v.Health, got, want, events)
				}
			}
			check("after the duplicate", alerts(newRun(t, store, same), duplicated(t, store, same)), health.Failed, EventProblem)

			time.Sleep(idle)
			open := map[bool]health.Health{true: health.Failed, false: health.OK}[idle == 0]

			same.Rerun = true
			for range 30 { // enough to archive the record of the duplicated run
				check("after the same run id", alerts(newRun(t, store, same), jobReturning(Result{})), open)
				time.Sleep(time.Second)
			}

			check("after a later run", alerts(newRun(t, store, Spec{RunID: "jan"}), jobReturning(Result{})), health.OK, EventRecovered)
			check("after another run", alerts(newRun(t, store, Spec{RunID: "feb"}), jobReturning(Result{})), health.OK)
		})
	}
}

func TestADuplicateReachesEveryStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		main, second, record := memory.New(nil), memory.New(nil), memory.New(nil)

		r := newRun(t, main, Spec{})
		r.Stores.Add(storeset.Opened(storeset.Backend, connect(second)))
		r.Stores.Add(storeset.Opened(storeset.Record, connect(record)))
		r.Do(duplicated(t, second, Spec{}))

		for name, store := range map[string]backends.Store{"main": main, "second": second, "record": record} {
			if v := healthIn(t, store); !v.FailedByDuplicate() {
				t.Errorf("the %s store shows %s after %+v", name, v.Health, v.Last)
			}
		}
	})
}

// The record store receives the success before the main store reveals the duplicate.
func TestADuplicateFoundByALateReportReachesTheRecordStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		main, record, spec := memory.New(nil), memory.New(nil), Spec{RunID: "dec"}
		cutOff := newFlakyStore(main, func(age time.Duration) error {
			if age > time.Second && age < 100*time.Second {
				return errHang
			}
			return nil
		})

		go func() {
			time.Sleep(70 * time.Second)
			newRun(t, main, spec).Do(jobReturning(Result{}))
		}()

		r := newRun(t, cutOff, spec)
		r.Stores.Add(storeset.Opened(storeset.Record, connect(record)))
		got := alerts(r, job(func() Result { time.Sleep(2 * time.Second); return Result{} }))

		if v := healthIn(t, record); !v.FailedByDuplicate() || !slices.Equal(got, []Event{EventProblem}) {
			t.Errorf("the run fires %v, and the record store shows %s after %+v", got, v.Health, v.Last)
		}
	})
}

// renewals counts the changes of a lease's state, each of which would print a message.
type renewals struct {
	Silent
	changes atomic.Int32
}

func (l *renewals) Renewal(s holder.State, _ error) {
	if s != holder.Done {
		l.changes.Add(1)
	}
}

func TestReadsForRivalsAreBestEffort(t *testing.T) {
	for name, c := range map[string]struct {
		ttl   time.Duration
		fault func(context.Context) error
		reads int32
	}{
		"a heartbeat of a minute needs none": {3 * time.Minute, func(context.Context) error { return nil }, 0},
		"a rejected password":                {45 * time.Minute, func(context.Context) error { return backends.ErrLogin }, 5},
		"no response":                        {45 * time.Minute, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, 5},
	} {
		synctest.Test(t, func(t *testing.T) {
			var reads, inFlight atomic.Int32
			store := &hookstore.Store{Store: memory.New(nil), Before: func(ctx context.Context, r hookstore.Request) error {
				if !besteffort.Is(ctx) || !strings.HasPrefix(r.Names[0], "k/") {
					return nil
				}
				reads.Add(1)
				inFlight.Add(1)
				defer inFlight.Add(-1)
				return c.fault(ctx)
			}}

			r, listener := newRun(t, store, Spec{}), &renewals{}
			r.Request.TTL, r.Listener = c.ttl, listener
			got := alerts(r, job(func() Result { time.Sleep(5*time.Minute + 22*time.Second); return Result{} }))

			if len(got) > 0 || listener.changes.Load() > 0 || r.Lease.FailedRenewals() > 0 || reads.Load() != c.reads || inFlight.Load() > 0 {
				t.Errorf("%s: events %v, %d changes of state, %d failed renewals, %d reads, %d still in flight",
					name, got, listener.changes.Load(), r.Lease.FailedRenewals(), reads.Load(), inFlight.Load())
			}
		})
	}
}
