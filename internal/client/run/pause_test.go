package run

import (
	"context"
	"errors"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const (
	nowPaused   = "the job is now paused by --pause-after"
	maybePaused = "the job may now be paused by --pause-after"
)

// problemHook records the reasons that a problem hook would receive.
type problemHook struct {
	Silent
	reasons []string
}

func (a *problemHook) Crash(rec backends.Record) { a.reasons = append(a.reasons, rec.Reason) }

func (a *problemHook) Outcome(_ Ending, rec backends.Record, events []Event) {
	if slices.Contains(events, EventProblem) {
		a.reasons = append(a.reasons, rec.Reason)
	}
}

// wantAlert checks that running j causes one alert with the reason want, and that the stored
// records of failures and crashes have no reason.
func wantAlert(t *testing.T, r *Run, j Job, want string) Ending {
	t.Helper()
	got := &problemHook{}
	r.Observer = got

	e := r.Do(j)
	if !slices.Equal(got.reasons, []string{want}) {
		t.Errorf("the alerts have the reasons %q, want %q", got.reasons, want)
	}

	records, err := r.History(backends.Query{Key: "k", Outcomes: []backends.Outcome{backends.Failed, backends.Crashed}})
	testutil.Check(t, err)
	if len(records) == 0 || slices.ContainsFunc(records, func(rec backends.Record) bool { return rec.Reason != "" }) {
		t.Errorf("the stored records are %+v", records)
	}
	return e
}

type failingSurvey struct{ core.Backend }

func (failingSurvey) Survey(context.Context, backends.Selection, core.SurveyOptions) iter.Seq2[*backends.Entry, error] {
	return func(yield func(*backends.Entry, error) bool) { yield(nil, errors.New("the connection was reset")) }
}

func TestAlertsReportAnAutomaticPause(t *testing.T) {
	spec, failing := Spec{PauseAfter: 2}, jobReturning(Result{Failed: true})

	inBubble(t, "after failures", func(t *testing.T) {
		store := memory.New(nil)
		wantAlert(t, newRun(t, store, spec), failing, "")
		wantAlert(t, newRun(t, store, spec), failing, nowPaused)
	})

	inBubble(t, "after crashes", func(t *testing.T) {
		for limit, want := range map[int]string{1: nowPaused, 2: ""} {
			store := memory.New(nil)
			dead := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "dead", Slots: 1, TTL: time.Minute}
			_, err := connect(store).Acquire(t.Context(), core.Request{Request: dead})
			testutil.Check(t, err)
			time.Sleep(time.Hour)

			wantAlert(t, newRun(t, store, Spec{PauseAfter: limit}), jobReturning(Result{}), want)
		}
	})

	inBubble(t, "if the release is retried", func(t *testing.T) {
		store := newFullDisk(0)
		failingInOutage := job(func() Result {
			time.Sleep(time.Second)
			store.fill(40 * time.Second)
			return Result{Failed: true}
		})

		wantAlert(t, newRun(t, store, spec), failingInOutage, "")
		if e := wantAlert(t, newRun(t, store, spec), failingInOutage, maybePaused); e.Reason != nowPaused {
			t.Errorf("the final reason is %q", e.Reason)
		}
	})

	inBubble(t, "if the pause cannot be read", func(t *testing.T) {
		store := memory.New(nil)
		for _, want := range []string{"", maybePaused} {
			r := newRun(t, store, spec)
			r.Stores = storeset.New(storeset.Opened(storeset.Backend, failingSurvey{connect(store)}))
			wantAlert(t, r, failing, want)
		}
	})
}
