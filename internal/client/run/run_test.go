package run

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
)

// job adapts a function that returns a Result to the Job interface.
type job func() Result

func (job) Check() error               { return nil }
func (job) Expect()                    {}
func (job) Prepare()                   {}
func (job) Deadlines(holder.Deadlines) {}
func (job) Stop(Cause, error)          {}

func (j job) Work(started func(), ended func(Result)) {
	started()

	result := j()
	result.Tries = 1
	ended(result)
}

func jobReturning(result Result) job { return func() Result { return result } }

func connect(store backends.Store) core.Backend { return core.Of(lease.New(store, backends.Options{})) }

// newRun returns a run of the key k, with a clock that also works on simulated time.
func newRun(t *testing.T, store backends.Store, spec Spec) *Run {
	spec.Key, spec.Slots, spec.TTL, spec.Noun = "k", max(spec.Slots, 1), time.Minute, "the job"

	boot := time.Now().Add(-24 * time.Hour)
	stores := storeset.New(storeset.Opened(storeset.Backend, connect(store)))

	return New(spec, stores, func() time.Duration { return time.Since(boot) }, &ContextShutdown{Context: t.Context()})
}

func TestAJobThatExitsWithZeroAfterItsDeadlineIsLost(t *testing.T) {
	for cause, want := range map[Cause]backends.Outcome{NotStopped: backends.Succeeded, LeaseLost: backends.Lost} {
		e := newRun(t, memory.New(nil), Spec{}).Do(jobReturning(Result{ExitCode: new(0), Cause: cause}))
		if e.Outcome != want || e.CutShort() {
			t.Errorf("cause %d: %+v", cause, e)
		}
	}
}

func TestAJobThatCannotBeKilledKeepsTheLease(t *testing.T) {
	store := memory.New(nil)

	e := newRun(t, store, Spec{ContinueIfLost: true}).Do(jobReturning(Result{Survivors: true}))
	if e.Exit != Lost || !strings.Contains(e.Reason, "cannot kill the job") {
		t.Errorf("unexpected ending: %+v", e)
	}
	if next := newRun(t, store, Spec{}).Do(jobReturning(Result{})); next.Exit != Skipped {
		t.Errorf("the next run ends with %+v", next)
	}
}

func TestEndOfARecordWithoutARelease(t *testing.T) {
	r := newRun(t, memory.New(nil), Spec{})
	if err := r.Ask(Unprepared{}); err != nil {
		t.Fatal(err)
	}

	started := r.Lease.AskedAt + 3*time.Second
	check := func(outcome backends.Outcome, ran, want time.Duration) backends.Record {
		t.Helper()

		rec := r.Record(Ending{Outcome: outcome, Job: Result{Tries: 1, StartedAt: started, Duration: ran}})
		if got := rec.EndedAt.Sub(rec.StartedAt); got != want {
			t.Errorf("recorded duration is %v, want %v", got, want)
		}
		return rec
	}

	check(backends.Failed, 5*time.Second, 8*time.Second)
	check(backends.Lost, time.Hour, time.Minute-r.Lease.Drift) // lockrun was frozen, and the guard killed the job

	r.Spec.ContinueIfLost = true
	check(backends.Lost, time.Hour, time.Hour+3*time.Second)

	r.Lease, started = nil, r.clock()-time.Hour
	if rec := check(backends.Failed, time.Hour, time.Hour); time.Since(rec.EndedAt).Abs() > time.Minute {
		t.Errorf("without a lease, the recorded end is %v, want about now", rec.EndedAt)
	}
}

func TestSplayIsStableAndSpreadsHosts(t *testing.T) {
	var quarters [4]int
	for i := range 400 {
		host := fmt.Sprintf("web-%d", i)
		d := splayOf("k", host, 8*time.Minute)
		if d < 0 || d >= 8*time.Minute || d != splayOf("k", host, 8*time.Minute) {
			t.Fatalf("%s waits %v", host, d)
		}
		quarters[d/(2*time.Minute)]++
	}
	for _, n := range quarters {
		if n < 70 || n > 130 {
			t.Errorf("delays are unevenly distributed: %v", quarters)
		}
	}
	if splayOf("k", "web-1", time.Hour) == splayOf("l", "web-1", time.Hour) {
		t.Error("two keys have the same splay")
	}
}

func TestSplayDoesNotChangeTheTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRun(t, memory.New(nil), Spec{Schedule: "CRON_TZ=UTC * * * * *", Splay: 24 * time.Hour})
		start := time.Now().UTC()

		r.Do(jobReturning(Result{}))
		if r.Request.RunID != start.Format(time.RFC3339) || time.Since(start) < time.Hour {
			t.Errorf("the run has tick %s after %s", r.Request.RunID, time.Since(start))
		}
	})
}
