package run

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// Event names a point in a run, such as "started", at which --hook can run a command. Every outcome
// of a run except "not-started" and "unlocked" is also an event, for example "succeeded".
type Event string

// These values are the event names that --hook accepts.
const (
	EventStarted     Event = "started"
	EventFallback    Event = "fallback"
	EventUnavailable Event = "unavailable"
	EventLost        Event = "lost"
	EventFailed      Event = "failed"
	EventProblem     Event = "problem"   // accompanies a duplicate, and every outcome that indicates a problem
	EventRecovered   Event = "recovered" // the first success after a problem
	EventSlow        Event = "slow"      // the run was skipped because of a holder that is slow or may be dead
)

// Observer receives a run's events. It must not block, and cannot change the run's outcome.
type Observer interface {
	// Wants reports whether the observer wants the given event. Detecting some events costs an
	// extra store request, which the run skips if Wants returns false.
	Wants(Event) bool

	// Event reports an event other than the run's outcome. It may be called from any goroutine.
	Event(Event, backends.Record)

	// Crash reports that this run has detected the crash of another run, or that earlier crashes
	// have paused the job; see core.Request.OnCrash. It may be called from any goroutine.
	Crash(backends.Record)

	// Outcome is called when the run ends, with the events that its outcome triggers. If writing
	// the result to the store has to be retried, Outcome is called twice: before the retries and
	// after them. The second call does not repeat any event from the first.
	Outcome(Ending, backends.Record, []Event)
}

func (r *Run) started() { r.Observer.Event(EventStarted, r.SoFar()) }

// emitOutage emits an event if the job is starting although a store is unavailable. The event is
// EventFallback if the job has a fallback store, and EventUnavailable otherwise.
func (r *Run) emitOutage() {
	switch {
	case r.Outage == nil:
	case r.Stores.One(storeset.Fallback) != nil:
		r.Observer.Event(EventFallback, r.record("", r.withOutage("")))
	default:
		r.Observer.Event(EventUnavailable, r.record(backends.Unavailable, r.Outage.Error()))
	}
}

// emitCrash notifies the observer that this run has detected another run's crash. If the job uses
// several stores, each store reports the same crash. To avoid duplicate notifications, emitCrash
// forwards only the report from the main store.
func (r *Run) emitCrash(crash backends.Record) {
	if crash.Backend == r.Stores.Name() {
		r.foundPause.CompareAndSwap(false, reason.IsNowPaused(crash.Reason))
		r.Observer.Crash(crash)
	}
}

// conclude publishes the result of a finished run: it notifies r.Listener, writes any remaining
// history records, and emits events. These steps come last so that they cannot change the outcome
// or delay killing the job.
func (r *Run) conclude(e Ending) Ending {
	r.Listener.Ended(e)
	if e.needsRecord {
		r.writeRecord(e)
	}
	whyPaused, known := r.pausedItself(e)
	if whyPaused != "" {
		r.Listener.PausedItself(whyPaused)
	}
	if r.copiesRecord(e) {
		r.copyRecord(e)
	}

	// Add the pause to the reason only now, so that no stored record includes it.
	switch {
	case !known:
		e = r.withPossiblePause(e)
	case whyPaused != "" && automaticPause(e.Refusal) == nil: // that refusal already names the pause
		e.Reason = reason.NowPaused(e.Reason)
	}

	r.notifySlowHolder(e)
	if r.recovered(e) {
		r.Observer.Event(EventRecovered, r.Record(e))
	}
	r.emitOutcome(e)

	return e
}

func (r *Run) emitOutcome(e Ending) {
	events := slices.DeleteFunc(eventsOf(e), func(event Event) bool { return slices.Contains(r.emitted, event) })
	r.emitted = append(r.emitted, events...)

	r.Observer.Outcome(e, r.Record(e), events)
}

// eventsOf returns the events that an ending triggers.
func eventsOf(e Ending) []Event {
	event := Event(e.Outcome)
	switch {
	case e.Exit == Lost: // includes a lease that was granted too late to start the job
		event = EventLost
	case e.Outcome == backends.NotStarted:
		event = EventFailed
	}

	if e.Outcome.Bad() || e.duplicated {
		return []Event{event, EventProblem}
	}
	return []Event{event}
}
