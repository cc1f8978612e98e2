// Package waiting decides whether a run requests its lease, waits, or gives up. [Next] is a pure
// function that performs no I/O and reads no clock. Package holder executes the steps that Next
// returns.
//
// # Phases
//
//	resolvingTick  the run reads the store's clock to find its tick (its scheduled time)
//	acquiring      the run requests the lease, and has not yet found the key held or paused
//	queued         the key is held or paused, and the run has wait time left
//	finalRequest   the wait time is over, so the run sends a last request, whose refusal the store records
//	extendedWait   the wait time is over, but the key is blocked only temporarily
//
// # Waiting for the key
//
// The time limit depends on what blocks the key (the blocker), and counts from the start of the
// run. A run that reaches the limit is skipped.
//
//	another run, or a pause          --wait
//	a job of the same tick or id     the longer of --wait and --standby, even if the blocker later changes
//	a holder that --replace stops    --wait if set; otherwise until the holder stops, if it honours stop requests
//	a dead waiter's queue entry      one extra minute regardless of options, because otherwise no host might run the job
//	a provisional lease              the same as for a dead waiter, unless it is for the same tick; see reservation.go
//
// With --replace and no --wait, the extra minute for temporary blockers of additional keys counts
// from the end of the wait for the run's own key, or for the lock delay of the job that it stopped.
//
// # Waiting during an outage
//
// An outage means that the store does not respond, throttles requests or rejects writes. A run that
// reaches the limit exits 69, or applies --on-unavailable.
//
//	without --wait or --standby      no wait
//	with either option               the longer of the two, but only until the next tick, so that runs do not pile up
//	once the run is queued           at least as long as it would wait for the key, even past the next tick
//
// For example, --wait 30s gives up after 30 seconds and --standby 2h after two hours, or at the
// next tick if that comes first. Two kinds of run may wait past the next tick: a run with --wait
// that is already queued, and a run with --standby that has seen another host running its tick.
//
// With --on-unavailable skip, run or fallback, only a queued run waits for the store, and no longer
// than it would wait for the key. With "run" or "fallback", the wait also ends when the lease or
// pause that blocked the run expires, unless the run is a standby whose tick is running on another
// host.
//
// # Waiting after other store errors
//
// Rejected credentials, a missing permission or table, or a bad certificate may be temporary: a
// server can reject logins while it starts, and a password changes on the server before it changes
// on the hosts. However, a configuration error must be reported promptly. Such errors are therefore
// retried for at most two minutes, subject to these limits:
//
//	incompatible lockrun version     no wait
//	invalid command line             no wait
//	--standby or --catch-up          until the next tick; no wait if the first request of an interactive run fails
//	a run that is already waiting    no longer than during an outage
//	any other run                    no wait
//
// If giving up would start the job, a standby whose tick is running on another host waits as long
// as during an outage instead.
//
// A run whose password is accepted again after about two minutes may complete one settling period
// past its limit, provided that no request fails after the login. That period lasts another two
// minutes, so that the holder can log in too (see login.go).
//
// # Request timeouts
//
// Consecutive requests with no sleep or wait between them share one --backend-timeout. A run that
// is not allowed to wait therefore has a single deadline, and any other run overruns its time limit
// by at most one timeout. A run that may continue without one of several stores gets a new timeout
// after a refusal. Cleaning up after giving up on a store adds less than a second.
package waiting

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// phase is the stage of waiting that a run has reached. The package comment describes each phase.
type phase int

const (
	resolvingTick phase = iota
	acquiring
	queued
	finalRequest
	extendedWait
)

const (
	// errorTime is the longest time for which a run retries a store error other than an outage,
	// such as a rejected password.
	errorTime = 2 * time.Minute

	// longestTransient is how long a run may wait past its deadline for a temporary blocker, such
	// as the queue entry of a dead process. It is long enough for such an entry to expire on any
	// store.
	longestTransient = time.Minute

	// lateReleaseTime is how long a recovered store may still show the lease of a job that finished
	// during the outage. The holder's pending request may have to time out before the holder
	// retries the release.
	lateReleaseTime = backends.DefaultTimeout + time.Second

	// lastRetry is the minimum time allowed for retrying a failed request, even if the run's
	// deadline is closer than that.
	lastRetry = time.Second

	// shortestRequest is the minimum time allowed for a request. Consecutive requests share one
	// timeout, so a later request could otherwise have no time left.
	shortestRequest = 250 * time.Millisecond
)

// ResolvingTick returns the initial state of a scheduled run, which must first read the store's
// clock to determine its tick.
func ResolvingTick() Seen { return Seen{phase: resolvingTick} }

// Acquiring returns the initial state of a run that is about to request its lease.
//
// `waited` is how long the run has already waited for an unavailable store. askedAt is the time at
// which the request timeout started counting.
func Acquiring(run Run, waited, askedAt time.Duration) Seen {
	return Seen{phase: acquiring, limit: run.Wait, failedSince: waited > 0, wokeAt: askedAt}
}

// Next decides what a run does next while it determines its tick or acquires its lease: send a
// request, wait or stop. `answer` is the result of the previous step, or zero on the first call.
// Pass the returned Seen to the next call.
func Next(run Run, seen Seen, answer Answer, now time.Duration) (Seen, Step) {
	m := &moment{Run: run, Seen: seen, answer: answer, now: now}
	m.noteReservation()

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

	if m.displacedBy(step.Err) {
		step.Err = DisplacedError{step.Err}
	}
	if blocker := m.blockerAfterStop(step.Err); blocker != nil {
		step.Err = UnreplacedError{step.Err, blocker}
	}

	m.step = step
	return m.Seen, step
}

// moment holds the arguments and working state of one call to Next.
type moment struct {
	Run
	Seen
	answer Answer
	now    time.Duration
}

// The following methods choose the next step.

func (m *moment) ask() Step {
	// A request that is sent after the deadline for acquiring the key is normally the run's last.
	// With --standby or --replace it may not be, because the deadline depends on who holds the key,
	// so the response can still extend it.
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
	m.latest, m.vetoed = kind, m.answer.Vetoed
	m.Store.refused()

	// One store may have used up the shared timeout before it recovered. Restart the timeout, or
	// the next request could time out in a healthy store, which --on-unavailable would then drop.
	if m.IfDown == Continues && m.SeveralStores {
		m.wokeAt = m.now
	}
	return m.afterRefusal(refusal)
}

// afterRefusal returns the next step after the store has responded that the key is not available.
func (m *moment) afterRefusal(refusal *backends.HeldError) Step {
	if m.step.Last {
		return m.extendWait(refusal)
	}

	m.limit = m.limitFor(refusal)
	m.Refusal, m.failedSince = refusal, false

	// When its wait ends, a run normally sends one final request (Step.Last), and a refusal is
	// recorded as a skipped run. Do not send it during the --standby period: another host may have
	// just started the same tick, and this run must then keep waiting, ready to take over.
	// Likewise, a run with --replace may still have to wait for a holder of its own key.
	mayStandBy := !m.Replace && m.now-m.KeyWaitStart < m.Standby

	switch {
	case m.now < m.keyDeadline():
		return m.awaitTurn()
	case (mayStandBy || m.waitsOnlyForStop()) && refusal.Transient:
		return m.extendWait(refusal)
	case mayStandBy:
		return Step{Do: GiveUp, Err: m.answer.Err}
	}

	m.phase = finalRequest
	return m.ask()
}

// awaitTurn returns the next step for a run that was refused but has wait time left.
func (m *moment) awaitTurn() (step Step) {
	// A transient refusal may only mean that another run has reserved the key, and that run may
	// never start its job. With the default outage policy (Awaits), stay in the acquiring phase,
	// because a queued run may wait longer for an unavailable store; see outageDeadline.
	if stillAcquiring := m.phase != queued && m.Refusal.Transient && m.IfDown == Awaits; stillAcquiring {
		m.phase = acquiring
	} else {
		m.phase = queued
	}
	m.waits = true

	if m.answer.Vetoed {
		// The lease was refused only by one of the run's additional stores. Leave the main store's
		// queue, so that this run does not block other runs that could start.
		step = Step{Do: Sleep, Until: m.keyDeadline(), Leave: true}
	} else {
		step = m.queue(m.keyDeadline())
		m.awaitedStop = m.awaitedStop || m.awaitsStop()
	}

	step.Notice = KeyBusy
	return step
}

// queue returns a step that waits in the key's queue until the lease may be available, or until the
// given deadline.
func (m *moment) queue(until time.Duration) Step {
	caution, settledAt := m.cautionForQueue()

	until = min(until, settledAt)
	if m.waitsOnlyForStop() {
		until = min(until, m.now+replacerRecheck)
	}
	if m.awaitsConfirmation() {
		until = min(until, m.now+confirmationRecheck)
	}
	if until <= m.now {
		return m.ask()
	}

	// With --on-unavailable run or fallback, the job may start during a store outage, but must
	// first wait for any lease that was held when the store failed. Occasional polling could miss
	// that lease, so such a run must watch the key continuously.
	mayContinue := m.IfDown == Continues && !m.blockedBySameRun()

	m.hasQueued = m.hasQueued || !caution.Unordered
	return Step{Do: Queue, Until: until, Waited: m.now - m.KeyWaitStart, Caution: caution, MayReserve: m.Standby > 0 && !mayContinue}
}

func (m *moment) afterQueue() Step {
	m.wokeAt = m.now
	m.hasQueued = m.hasQueued || m.answer.Reserve // a standby that only polls has no queue position to restore after an outage

	// If this run failed to join the queue, other runs may have failed too. Treat that as a store
	// outage, so that the run waits briefly before acquiring the key and the others can rejoin in
	// their original order.
	if _, noEntry := errors.AsType[*core.NoPlaceError](m.answer.Err); noEntry {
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

	// If the store has failed, the key may still be held only because its holder was unable to
	// release it. Record the failure, so that limitFor can extend this run's wait.
	m.failedSince = m.failedSince || hasFailed

	// With several stores, the key may be paused in one store but free in the store where the run
	// is queued. Every wait in that queue would then return immediately, so sleep to avoid a busy
	// loop.
	pausedElsewhere := m.SeveralStores && m.Refusal.Paused
	if hasFailed || pausedElsewhere {
		return Step{Do: Sleep, Until: m.keyDeadline()}
	}
	return m.ask()
}

// extendWait lets a run retry for up to longestTransient past its deadline when the key is blocked
// only temporarily, for example by the queue entry of a dead process. The key may soon be free. It
// may also be acquired by another run of the same tick or run id, in which case --standby lets this
// run wait longer.
func (m *moment) extendWait(refusal *backends.HeldError) Step {
	m.Refusal, m.phase = refusal, extendedWait

	if m.now > later(m.keyDeadline(), longestTransient) {
		return Step{Do: GiveUp, Err: m.answer.Err}
	}
	return Step{Do: Sleep, Until: Forever}
}

func (m *moment) afterSleep() Step {
	// The request timeout counts from m.wokeAt, and normally restarts after each sleep. Do not
	// restart it while the run is waiting for a failed store to prove stable, or a store that keeps
	// failing and recovering could make the run wait forever.
	flapping := m.latest == Settling && m.Store.failure != nil

	if flapping && m.shouldAwaitHolder() {
		m.Store.lockout.state = awaitingHolder
	}

	switch {
	case !flapping, m.Store.lockout.state == awaitingHolder:
		m.wokeAt = m.now
	case m.now >= m.wokeAt+m.Timeout:
		return m.afterFailure(m.unsettledError())
	}
	return m.ask()
}

// afterFailure decides whether to retry or give up after a store failure, in any phase of waiting.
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
		until = max(m.errorDeadline(err, waitsAlready), m.lastSeenDeadline())
	}

	// If the latest retry hung until the run's deadline, the store may have recovered in the
	// meantime, so send one more short request before giving up. A shorter timeout for every retry
	// would also detect the recovery, but would give a slow store less time to respond.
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
	// A run that uses several stores gives up its queue entry and leases before sleeping (Leave),
	// so that it does not block runs that need only the healthy stores.
	return Step{Do: Sleep, Until: until, Notice: StoreDown, Err: err, Leave: m.SeveralStores}
}

// isOutage reports whether err means that the store is unavailable, as opposed to an error that an
// operator may have to fix.
func isOutage(err error) bool {
	return !backends.IsPermanent(err) && !errors.Is(err, backends.ErrLocal)
}
