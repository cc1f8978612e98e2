// Package waiting decides whether a run asks for its lease, waits, or gives up. [Next] is a pure function: it sends nothing,
// and reads no clock. Package holder carries out its steps.
//
// # Phases
//
//	naming      it reads the store's clock to find its tick
//	arriving    it asks for the lease, and has heard of nothing in its way that will last
//	queued      a run or a pause is in its way, and it has time to wait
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
	resolvingTick phase = iota
	acquiring
	queued
	finalRequest
	extendedWait
)

const (
	// errorTime is what a store gets for an error that is no outage.
	errorTime = 2 * time.Minute

	// longestTransient limits the phase outwaiting. It covers a dead waiter on any store.
	longestTransient = time.Minute

	// settling is how long a store that is back may still show the lease of a job that has ended during the outage. The
	// holder's last request may have to time out before it sends the release again.
	lateReleaseTime = backends.DefaultTimeout + time.Second

	// lastRetry is the least time for a request to a store that has failed, however soon the wait for it ends.
	lastRetry = time.Second

	// shortestRequest is the least time for a request whose timeout others have used up.
	shortestRequest = 250 * time.Millisecond
)

// Naming returns what a run knows before it reads the store's clock.
func ResolvingTick() Seen { return Seen{phase: resolvingTick} }

// Arriving returns what a run knows before it asks for its lease. It has waited so long for its store, and its requests
// since then began at askedAt.
func Acquiring(run Run, waited, askedAt time.Duration) Seen {
	return Seen{phase: acquiring, limit: run.Wait, failedSince: waited > 0, wokeAt: askedAt}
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

// keyDeadline returns until when the run waits for its key.
func (m *moment) keyDeadline() time.Duration { return later(m.KeyWaitStart, m.limit) }

// limitFor returns how long to wait for the key in all, now that it is known what is in the way.
func (m *moment) limitFor(refusal *backends.HeldError) time.Duration {
	additionalKey := m.SeveralKeys && refusal.Key != m.Key

	switch {
	case m.waitsOnlyForStop() && !refusal.Paused && !additionalKey:
		return m.replacer.limitFor(refusal, m.now-m.KeyWaitStart)
	case m.Replace:
		return m.Wait
	case refusal.SameRun:
		return max(m.Wait, m.Standby)
	}

	// A standby waits for the store for as long as Standby, but for another tick's job only for the shorter Wait. That job may
	// have ended during an outage, and its host could not say so. So after an outage the run gets its Wait anew.
	awaitedStore := m.IfDown == Awaits && (m.Refusal == nil || m.now < m.storeDeadline())
	if m.failedSince && awaitedStore && m.Wait < m.Standby {
		return max(m.limit, min(m.Standby, m.now-m.KeyWaitStart+max(m.Wait, lateReleaseTime)))
	}
	return m.limit
}

// storeDeadline returns until when the run waits for a store that is down, whatever is in its way.
func (m *moment) storeDeadline() time.Duration {
	if m.IfDown != Awaits {
		return noWait
	}
	return min(later(m.StoreWaitStart, max(m.Wait, m.Standby)), m.NextTick)
}

// outageDeadline returns until when the run waits for a store that is down, in its phase.
func (m *moment) outageDeadline() time.Duration {
	// A standby waits whatever --on-unavailable says, because it knows that another host is doing its work.
	standsBy := m.StandsBy && m.blockedBySameRun()
	waitsForKey := m.phase > acquiring && !m.waitsOnlyForStop()

	if waitsForKey && (m.IfDown != Continues || standsBy) {
		return max(m.keyDeadline(), m.storeDeadline())
	}
	return m.storeDeadline()
}

// errorDeadline returns until when the run waits for a store with an error that is no outage.
func (m *moment) errorDeadline(waitsAlready bool) time.Duration {
	mustRun := m.IfDown == Awaits && max(m.Standby, m.CatchUp) > 0

	limit := noWait
	switch {
	case mustRun && (waitsAlready || !m.OnTerminal):
		limit = max(m.outageDeadline(), m.NextTick)
	case waitsAlready:
		limit = m.outageDeadline()
	}
	return min(m.Store.errorSince+errorTime, limit)
}

// requestDeadline returns when the next request has to end.
func (m *moment) requestDeadline() time.Duration {
	deadline := Forever // to name a run, a catch-up may sleep until its tick; its requests have their own timeouts
	if m.phase != resolvingTick {
		deadline = max(m.wokeAt+m.Timeout, m.now+min(m.Timeout, shortestRequest))
	}

	if m.latest == Unanswered { // the step before was a pause that could last until the run gives up
		deadline = min(deadline, max(m.step.Until, m.now+lastRetry))
	}
	return deadline
}

// waitsOnlyForStop reports whether the run is a replacer without --wait. It waits for a holder that obeys, and for nothing else.
func (m *moment) waitsOnlyForStop() bool { return m.Replace && m.Wait == 0 }

func (m *moment) blockedBySameRun() bool { return m.Refusal != nil && m.Refusal.SameRun }

// The steps.

func (m *moment) ask() Step {
	// For a standby or a replacer the limit depends on what is in the way, and that may have changed during the wait.
	limitFixed := m.Standby == 0 && !m.Replace
	step := Step{Do: Ask, Until: m.requestDeadline(), Last: m.phase == finalRequest || (limitFixed && m.now >= m.keyDeadline())}

	if m.waits || m.latest == Settling {
		step.Waited = m.now - m.KeyWaitStart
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
	case m.phase == resolvingTick, kind == Granted, kind == Final, recorded:
		return Step{Do: End, Err: err}
	case kind == Settling:
		return m.afterSettlingRefusal()
	}

	refusal, _ := errors.AsType[*backends.HeldError](err)
	m.latest = kind
	m.Store.refused()
	return m.afterRefusal(refusal)
}

// afterRefusal follows an answer that names what is in the way.
func (m *moment) afterRefusal(refusal *backends.HeldError) Step {
	if m.step.Last {
		return m.extendWait(refusal)
	}

	m.limit = m.limitFor(refusal)
	m.Refusal, m.failedSince = refusal, false

	// A run that may still stand by sends no request as its last: the store would end it with whatever is in the way by then.
	mayStandBy := !m.Replace && m.now-m.KeyWaitStart < m.Standby

	switch {
	case m.now < m.keyDeadline():
		return m.awaitTurn()
	case mayStandBy && refusal.Transient:
		return m.extendWait(refusal)
	case mayStandBy:
		return Step{Do: GiveUp, Err: m.answer.Err}
	}

	m.phase = finalRequest
	return m.ask()
}

// awaitTurn follows a refusal while there is time.
func (m *moment) awaitTurn() (step Step) {
	// With several stores, a transient refusal may come from a run that waits for the one that is down.
	if stillAcquiring := m.phase != queued && m.Refusal.Transient && m.IfDown == Awaits; stillAcquiring {
		m.phase = acquiring
	} else {
		m.phase = queued
	}
	m.waits = true

	if m.answer.Vetoed { // its place would hold up those that can run
		step = Step{Do: Sleep, Until: m.keyDeadline(), Leave: true}
	} else {
		step = m.queue(m.keyDeadline())
	}

	step.Notice = KeyBusy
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
	mayContinue := m.IfDown == Continues && !m.blockedBySameRun()

	m.hasQueued = m.hasQueued || !caution.Unordered
	return Step{Do: Queue, Until: until, Waited: m.now - m.KeyWaitStart, Caution: caution, MayReserve: m.Standby > 0 && !mayContinue}
}

func (m *moment) afterQueue() Step {
	m.wokeAt = m.now
	m.hasQueued = m.hasQueued || m.answer.Reserve // a reserve gets no place, so it has no order to keep

	// Nothing but the time to regroup keeps the order of runs that have got no place.
	if _, noEntry := errors.AsType[*full.NoPlaceError](m.answer.Err); noEntry {
		m.hasQueued = false
		m.Store.noteOutage()
	}

	hasFailed := m.answer.Err != nil
	switch {
	case m.latest == Settling && hasFailed:
		return m.afterFailure(m.answer.Err)
	case m.latest == Settling:
		return m.ask()
	}

	// A holder that cannot write cannot release either, so a wait that has failed counts as an outage.
	m.failedSince = m.failedSince || hasFailed

	pausedElsewhere := m.SeveralStores && m.Refusal.Paused // this store may not keep the run waiting
	if hasFailed || pausedElsewhere {
		return Step{Do: Sleep, Until: m.keyDeadline()}
	}
	return m.ask()
}

// outwait follows a transient refusal when the time is up. What comes next may be worth a longer wait.
func (m *moment) extendWait(refusal *backends.HeldError) Step {
	m.Refusal, m.phase = refusal, extendedWait

	if m.now > later(m.keyDeadline(), longestTransient) {
		return Step{Do: GiveUp, Err: m.answer.Err}
	}
	return Step{Do: Sleep, Until: Forever}
}

func (m *moment) afterSleep() Step {
	// A store that comes and goes would keep a run in doubt for ever. So those pauses bring no new timeout.
	flapping := m.latest == Settling && m.Store.failure != nil

	switch {
	case !flapping:
		m.wokeAt = m.now
	case m.now >= m.wokeAt+m.Timeout:
		return m.afterFailure(m.Store.failure)
	}
	return m.ask()
}

// afterFailure is the one rule for a store that fails.
func (m *moment) afterFailure(err error) Step {
	waitsAlready := m.Refusal != nil || m.latest == Settling || m.failedSince || m.Store.worst != none
	m.Store.requestFailed(err, m.now, m.latest == Unanswered)

	var until time.Duration
	switch {
	case errors.Is(err, backends.ErrVersion), panics.Is(err):
		until = noWait
	case isOutage(err):
		until = max(m.outageDeadline(), m.lastSeenDeadline())
	default:
		until = max(m.errorDeadline(waitsAlready), m.lastSeenDeadline())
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
	if waitsForKey := m.phase > acquiring && m.now < m.keyDeadline(); waitsForKey {
		return Step{Do: Sleep, Until: until, Notice: StoreLost, Err: err}
	}
	return Step{Do: Sleep, Until: until, Notice: StoreDown, Err: err, Leave: m.SeveralStores} // others may need only those that are up
}

// isOutage reports whether a store is down, as opposed to having an error that a person may have to mend.
func isOutage(err error) bool {
	return !backends.IsPermanent(err) && !errors.Is(err, backends.ErrLocal)
}
