// Package waiting decides whether a run asks for its lease, waits, or gives up. [Next] is a pure function: it sends nothing,
// and reads no clock. Package holder carries out its steps.
//
// # Phases
//
//	naming      it reads the store's clock to find its tick
//	arriving    it asks for the lease, and has heard of nothing in its way that will last
//	inLine      a run or a pause is in its way, and it has time to wait
//	closing     its time is up, so it asks a last time; the store records that refusal
//	outwaiting  its time is up, but what is in its way will be gone in a moment
//
// # How long a run waits for its key
//
// These count from its start. Then it is skipped.
//
//	another run, or a pause       --wait
//	a run of its own tick or id   the longer of --wait and --standby, and then also for whatever follows that run
//	a holder that --replace asks  --wait; without that, until the holder has stopped, unless it cannot obey
//	a dead waiter, or a lease     a minute more, also without any option, since nobody may run the job otherwise
//	that is only provisional
//
// # How long it waits for a store that is down
//
// Down means no answer, throttling, or any refusal of writes. The run then exits 69, or does what --on-unavailable says.
//
//	without --wait or --standby   not at all
//	with either                   the longer of the two, from its start. But it waits only until its next tick, so that the
//	                              runs of one job do not pile up
//	in line                       at least as long as it would wait for its key, even past its next tick
//
// So --wait 30s gives up 30 seconds after its start, and --standby 2h after two hours, or each at its next tick if that comes
// first. The next tick does not count for the first once it is in line, or for the second once it has seen its own tick run.
//
// With --on-unavailable, only a run that is in line waits, and no longer than for its key. With run or fallback, it stops
// waiting as soon as the lease or pause that it saw last must be over. A standby beside its own tick waits on even then.
//
// # How long it waits for a store with any other error
//
// A refused login, a missing right or table, a bad certificate: the error does not say how long it will last. A server that
// is starting denies its roles, and a password changes on the server before it does on the hosts. But a mistake has to reach
// a person soon. So such an error gets two minutes from when it began, or less:
//
//	another version of lockrun    not at all, and neither does a wrong command line
//	--standby or --catch-up       only until its next tick; not at all if a person at a terminal meets it at the first request
//	a run that is waiting already no longer than for a store that is down
//	any other run                 not at all
//
// # How long a request may take
//
// All requests between two pauses share one --backend-timeout. So a run that may not wait has one deadline, and any other
// ends within one timeout of its limit. To give up on a store takes less than a second more.
package waiting

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/panics"
)

// phase says how far a run has come; see above.
type phase int

const (
	naming phase = iota
	arriving
	inLine
	closing
	outwaiting
)

const (
	// errorTime is what a store gets for an error that is no outage.
	errorTime = 2 * time.Minute

	// longestTransient limits the phase outwaiting. It covers a dead waiter on any store.
	longestTransient = time.Minute

	// settling is how long a store that is back may still show the lease of a job that has ended during the outage. The
	// holder's last request may have to time out before it sends the release again.
	settling = backends.DefaultTimeout + time.Second

	// lastRetry is the least time for a request to a store that has failed, however soon the wait for it ends.
	lastRetry = time.Second

	// shortestRequest is the least time for a request whose timeout others have used up.
	shortestRequest = 250 * time.Millisecond
)

// Naming returns what a run knows before it reads the store's clock.
func Naming() Seen { return Seen{phase: naming} }

// Arriving returns what a run knows before it asks for its lease. It has waited so long for its store, and its requests
// since then began at askedAt.
func Arriving(run Run, waited, askedAt time.Duration) Seen {
	return Seen{phase: arriving, limit: run.Wait, failedSince: waited > 0, wokeAt: askedAt}
}

// Next returns the step that follows an answer, and what to remember. The first call needs no answer.
func Next(run Run, seen Seen, answer Answer, now time.Duration) (Seen, Step) {
	m := &moment{Run: run, Seen: seen, answer: answer, now: now}

	var step Step
	switch seen.step.Do {
	case Ask:
		step = m.afterRequest()
	case Queue:
		step = m.afterQueue()
	case Sleep:
		step = m.afterSleep()
	default:
		step = m.ask()
	}

	m.step = step
	return m.Seen, step
}

// moment is one call of Next.
type moment struct {
	Run
	Seen
	answer Answer
	now    time.Duration
}

// The limits.

// keyBy returns until when the run waits for its key.
func (m *moment) keyBy() time.Duration { return later(m.Began, m.limit) }

// limitFor returns how long to wait for the key in all, now that it is known what is in the way.
func (m *moment) limitFor(refusal *backends.HeldError) time.Duration {
	furtherKey := m.SeveralKeys && refusal.Key != m.Key

	switch {
	case m.waitsOnlyForStop() && !refusal.Paused && !furtherKey:
		return m.replacer.limitFor(refusal, m.now-m.Began)
	case m.Replace:
		return m.Wait
	case refusal.SameRun:
		return max(m.Wait, m.Standby)
	}

	// A standby waits for the store for as long as Standby, but for another tick's job only for the shorter Wait. That job may
	// have ended during an outage, and its host could not say so. So after an outage the run gets its Wait anew.
	awaitedStore := m.IfDown == Awaits && (m.Refusal == nil || m.now < m.storeBy())
	if m.failedSince && awaitedStore && m.Wait < m.Standby {
		return max(m.limit, min(m.Standby, m.now-m.Began+max(m.Wait, settling)))
	}
	return m.limit
}

// storeBy returns until when the run waits for a store that is down, whatever is in its way.
func (m *moment) storeBy() time.Duration {
	if m.IfDown != Awaits {
		return never
	}
	return min(later(m.Started, max(m.Wait, m.Standby)), m.NextTick)
}

// outageBy returns until when the run waits for a store that is down, in its phase.
func (m *moment) outageBy() time.Duration {
	// A standby waits whatever --on-unavailable says, because it knows that another host is doing its work.
	standsBy := m.StandsBy && m.ownRunInTheWay()
	waitsForKey := m.phase > arriving && !m.waitsOnlyForStop()

	if waitsForKey && (m.IfDown != GoesOn || standsBy) {
		return max(m.keyBy(), m.storeBy())
	}
	return m.storeBy()
}

// errorBy returns until when the run waits for a store with an error that is no outage.
func (m *moment) errorBy(waitsAlready bool) time.Duration {
	mustRun := m.IfDown == Awaits && max(m.Standby, m.CatchUp) > 0

	limit := never
	switch {
	case mustRun && (waitsAlready || !m.OnTerminal):
		limit = max(m.outageBy(), m.NextTick)
	case waitsAlready:
		limit = m.outageBy()
	}
	return min(m.Store.errorSince+errorTime, limit)
}

// requestBy returns when the next request has to end.
func (m *moment) requestBy() time.Duration {
	by := Forever // to name a run, a catch-up may sleep until its tick; its requests have their own timeouts
	if m.phase != naming {
		by = max(m.wokeAt+m.Timeout, m.now+min(m.Timeout, shortestRequest))
	}

	if m.latest == Unanswered { // the step before was a pause that could last until the run gives up
		by = min(by, max(m.step.Until, m.now+lastRetry))
	}
	return by
}

// waitsOnlyForStop reports whether the run is a replacer without --wait. It waits for a holder that obeys, and for nothing else.
func (m *moment) waitsOnlyForStop() bool { return m.Replace && m.Wait == 0 }

func (m *moment) ownRunInTheWay() bool { return m.Refusal != nil && m.Refusal.SameRun }

// The steps.

func (m *moment) ask() Step {
	// For a standby or a replacer the limit depends on what is in the way, and that may have changed during the wait.
	limitFixed := m.Standby == 0 && !m.Replace
	step := Step{Do: Ask, Until: m.requestBy(), Last: m.phase == closing || (limitFixed && m.now >= m.keyBy())}

	if m.waits || m.latest == Doubt {
		step.Waited = m.now - m.Began
	}
	return step
}

func (m *moment) afterRequest() Step {
	err := m.answer.Err
	kind := KindOf(err)
	recorded := kind == Taken && m.step.Last

	switch {
	case kind == Unanswered:
		return m.afterFailure(err)
	case m.phase == naming, kind == Granted, kind == Final, recorded:
		return Step{Do: End, Err: err}
	case kind == Doubt:
		return m.afterDoubt()
	}

	refusal, _ := errors.AsType[*backends.HeldError](err)
	m.latest = kind
	m.Store.refused()
	return m.afterRefusal(refusal)
}

// afterRefusal follows an answer that names what is in the way.
func (m *moment) afterRefusal(refusal *backends.HeldError) Step {
	if m.step.Last {
		return m.outwait(refusal)
	}

	m.limit = m.limitFor(refusal)
	m.Refusal, m.failedSince = refusal, false

	// A run that may still stand by sends no request as its last: the store would end it with whatever is in the way by then.
	mayStandBy := !m.Replace && m.now-m.Began < m.Standby

	switch {
	case m.now < m.keyBy():
		return m.awaitTurn()
	case mayStandBy && refusal.Transient:
		return m.outwait(refusal)
	case mayStandBy:
		return Step{Do: GiveUp, Err: m.answer.Err}
	}

	m.phase = closing
	return m.ask()
}

// awaitTurn follows a refusal while there is time.
func (m *moment) awaitTurn() (step Step) {
	// With several stores, a transient refusal may come from a run that waits for the one that is down.
	if stillArriving := m.phase != inLine && m.Refusal.Transient && m.IfDown == Awaits; stillArriving {
		m.phase = arriving
	} else {
		m.phase = inLine
	}
	m.waits = true

	if m.answer.Vetoed { // its place would hold up those that can run
		step = Step{Do: Sleep, Until: m.keyBy(), Leave: true}
	} else {
		step = m.queue(m.keyBy())
	}

	step.Tell = KeyBusy
	return step
}

// queue waits until it is worth asking again, but no longer than until.
func (m *moment) queue(until time.Duration) Step {
	caution, settledAt := m.cautionForQueue()

	until = min(until, settledAt)
	if m.waitsOnlyForStop() {
		until = min(until, m.now+replacerRecheck)
	}
	if until <= m.now {
		return m.ask()
	}

	// A run that starts its job in an outage goes by what it has seen last, so it must keep watching the key.
	mayGoOn := m.IfDown == GoesOn && !m.ownRunInTheWay()

	m.queued = m.queued || !caution.Unordered
	return Step{Do: Queue, Until: until, Waited: m.now - m.Began, Caution: caution, MayReserve: m.Standby > 0 && !mayGoOn}
}

func (m *moment) afterQueue() Step {
	m.wokeAt = m.now
	m.queued = m.queued || m.answer.Reserve // a reserve gets no place, so it has no order to keep

	// Nothing but the time to regroup keeps the order of runs that have got no place.
	if _, noPlace := errors.AsType[*full.NoPlaceError](m.answer.Err); noPlace {
		m.queued = false
		m.Store.wasAway()
	}

	hasFailed := m.answer.Err != nil
	switch {
	case m.latest == Doubt && hasFailed:
		return m.afterFailure(m.answer.Err)
	case m.latest == Doubt:
		return m.ask()
	}

	// A holder that cannot write cannot release either, so a wait that has failed counts as an outage.
	m.failedSince = m.failedSince || hasFailed

	pausedElsewhere := m.SeveralStores && m.Refusal.Paused // this store may not keep the run waiting
	if hasFailed || pausedElsewhere {
		return Step{Do: Sleep, Until: m.keyBy()}
	}
	return m.ask()
}

// outwait follows a transient refusal when the time is up. What comes next may be worth a longer wait.
func (m *moment) outwait(refusal *backends.HeldError) Step {
	m.Refusal, m.phase = refusal, outwaiting

	if m.now > later(m.keyBy(), longestTransient) {
		return Step{Do: GiveUp, Err: m.answer.Err}
	}
	return Step{Do: Sleep, Until: Forever}
}

func (m *moment) afterSleep() Step {
	// A store that comes and goes would keep a run in doubt for ever. So those pauses bring no new timeout.
	unsteady := m.latest == Doubt && m.Store.failure != nil

	switch {
	case !unsteady:
		m.wokeAt = m.now
	case m.now >= m.wokeAt+m.Timeout:
		return m.afterFailure(m.Store.failure)
	}
	return m.ask()
}

// afterFailure is the one rule for a store that fails.
func (m *moment) afterFailure(err error) Step {
	waitsAlready := m.Refusal != nil || m.latest == Doubt || m.failedSince || m.Store.worst != none
	m.Store.requestFailed(err, m.now, m.latest == Unanswered)

	var until time.Duration
	switch {
	case errors.Is(err, backends.ErrVersion), panics.Is(err):
		until = never
	case isOutage(err):
		until = max(m.outageBy(), m.lastSeenBy())
	default:
		until = max(m.errorBy(waitsAlready), m.lastSeenBy())
	}

	// A retry that hung until the limit says nothing about the last seconds, so one short request follows it. Ending the retry
	// earlier instead would take that time away from a slow store.
	timedOut := m.latest == Unanswered && errors.Is(err, context.DeadlineExceeded)
	hungUntilLimit := timedOut && m.wokeAt+lastRetry < until && m.now-lastRetry < until

	m.latest, m.failedSince = Unanswered, true
	if m.now >= until && !hungUntilLimit {
		return Step{Do: GiveUp, Err: m.withLastSeen(err)}
	}

	m.waits = true
	if waitsForKey := m.phase > arriving && m.now < m.keyBy(); waitsForKey {
		return Step{Do: Sleep, Until: until, Tell: StoreLost, Err: err}
	}
	return Step{Do: Sleep, Until: until, Tell: StoreDown, Err: err, Leave: m.SeveralStores} // others may need only those that are up
}

// isOutage reports whether a store is down, as opposed to having an error that a person may have to mend.
func isOutage(err error) bool {
	return !backends.IsPermanent(err) && !errors.Is(err, backends.ErrLocal)
}
