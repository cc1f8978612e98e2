package run

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// Event is something that a hook can hear of. Each outcome but not-started and unlocked is one too, under its own name.
type Event string

// The names are those of --hook.
const (
	EventStarted     Event = "started"
	EventFallback    Event = "fallback"
	EventUnavailable Event = "unavailable"
	EventLost        Event = "lost"
	EventFailed      Event = "failed"
	EventProblem     Event = "problem"   // the run has gone wrong in any way
	EventRecovered   Event = "recovered" // the first success after a problem
	EventSlow        Event = "slow"      // the run was skipped because of a holder that is slow or may be dead
)

// Observer hears of a run's events. It must not block, and cannot change how the run ends.
type Observer interface {
	// Hears reports whether anybody is interested in an event. To know of a recovery costs a request.
	Hears(Event) bool

	// Event is one that stands alone. Any goroutine may call it.
	Event(Event, backends.Record)

	// Crash is the problem of another run, which this one has found. Any goroutine may call it.
	Crash(backends.Record)

	// Outcome is the end of the run, with the events that follow from it. If the report to the store is late, it is called
	// before that and again after it. The second call has only the events that are new.
	Outcome(Ending, backends.Record, []Event)
}

func (r *Run) started() { r.Observer.Event(EventStarted, r.SoFar()) }

// emitOutage fires the event of a job that starts although a backend is down.
func (r *Run) emitOutage() {
	switch {
	case r.Outage == nil:
	case r.Stores.One(storeset.Fallback) != nil:
		r.Observer.Event(EventFallback, r.record("", r.withOutage("")))
	default:
		r.Observer.Event(EventUnavailable, r.record(backends.Unavailable, r.Outage.Error()))
	}
}

// emitCrash hears of the crashes that this run finds. Each store of a job has its own record of a crash, so only those of
// the main store count.
func (r *Run) emitCrash(crash backends.Record) {
	if crash.Backend == r.Stores.Name() {
		r.foundCrash.Store(true)
		r.Observer.Crash(crash)
	}
}

// conclude passes an ending on. It comes last, so that it can neither change the ending nor delay a kill.
func (r *Run) conclude(e Ending) Ending {
	r.Listener.Ended(e)
	if e.needsRecord {
		r.writeRecord(e)
	}
	if why := r.pausedItself(e); why != "" {
		r.Listener.PausedItself(why)
	}
	if r.copiesRecord(e) {
		r.copyRecord(e)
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

// eventsOf returns the events that follow from an ending.
func eventsOf(e Ending) []Event {
	event := Event(e.Outcome)
	switch {
	case e.Exit == Lost: // also if the lease came too late to start the job
		event = EventLost
	case e.Outcome == backends.NotStarted:
		event = EventFailed
	}

	if e.Outcome.Bad() {
		return []Event{event, EventProblem}
	}
	return []Event{event}
}
