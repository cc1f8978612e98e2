package run

import (
	"context"
	"iter"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
)

// recorder subscribes to all events and records them. It also counts the notifications of automatic
// pauses.
type recorder struct {
	Silent
	events []Event
	pauses int
}

func listenTo(r *Run) *recorder {
	a := &recorder{}
	r.Listener, r.Observer = a, a
	return a
}

func (*recorder) Wants(Event) bool                       { return true }
func (r *recorder) PausedItself(string)                  { r.pauses++ }
func (r *recorder) Event(event Event, _ backends.Record) { r.events = append(r.events, event) }

func (r *recorder) Outcome(_ Ending, _ backends.Record, events []Event) {
	r.events = append(r.events, events...)
}

func TestEachEndingFiresItsOwnHooks(t *testing.T) {
	for outcome, want := range map[backends.Outcome][]Event{
		backends.Succeeded:  {"succeeded"},
		backends.Skipped:    {"skipped"},
		backends.Failed:     {"failed", "problem"},
		backends.Lost:       {"lost", "problem"},
		backends.NotStarted: {"failed", "problem"},
	} {
		if got := eventsOf(Ending{Outcome: outcome}); !slices.Equal(got, want) {
			t.Errorf("%s fires %v, want %v", outcome, got, want)
		}
	}
}

func TestOnlyTheFailedRunReportsAnAutomaticPause(t *testing.T) {
	store, spec := memory.New(nil), Spec{Slots: 2, PauseAfter: 1}
	succeeding, failing := newRun(t, store, spec), newRun(t, store, spec)
	ofSuccess, ofFailure := listenTo(succeeding), listenTo(failing)

	succeeding.Do(job(func() Result {
		failing.Do(jobReturning(Result{Failed: true}))
		return Result{}
	}))

	if ofFailure.pauses != 1 || ofSuccess.pauses != 0 {
		t.Errorf("the failed run reported the pause %d times and the concurrent successful run %d times, want 1 and 0", ofFailure.pauses, ofSuccess.pauses)
	}
}

// slowSurvey is a store whose Survey, which the health check uses, takes a second.
type slowSurvey struct{ core.Backend }

func (s slowSurvey) Survey(ctx context.Context, which core.Selection) iter.Seq2[*core.Entry, error] {
	time.Sleep(time.Second)
	return s.Backend.Survey(ctx, which)
}

// The health check must finish before the release, which erases the evidence that the job was
// failing. Otherwise the recovered hook would not run, and the alert would stay open.
func TestShortRerunOfAFailedBackfillFiresRecovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(nil)
		backfill := func(daysAgo int, result Result) []Event {
			time.Sleep(time.Minute)
			tick := time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -daysAgo)

			r := newRun(t, store, Spec{Schedule: "0 0 * * *", Zone: "UTC", RunID: tick.Format(time.RFC3339)})
			r.Stores = storeset.New(storeset.Opened(storeset.Backend, slowSurvey{connect(store)}))
			observed := listenTo(r)

			r.Do(jobReturning(result))
			return observed.events
		}

		backfill(3, Result{Failed: true})
		if events := backfill(2, Result{}); slices.Contains(events, EventRecovered) {
			t.Errorf("the success of another tick fires %v", events)
		}
		if events := backfill(3, Result{}); !slices.Contains(events, EventRecovered) {
			t.Errorf("the success of the tick that had failed fires %v", events)
		}
	})
}
