// Package waiting decides whether a run asks for its lease, waits, or gives up. [Next] is a pure function: it sends nothing
// and reads no clock. Package holder carries out its steps.
package waiting

import (
	"errors"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/panics"
)

// phase says how far a run has come.
type phase int

const (
	naming  phase = iota // it reads the store's clock to find its tick, and has asked for no lease yet
	asking               // it asks for the lease, and waits for what is in its way
	closing              // its time was up at the latest refusal, so it asks a last time
)

const (
	longestTransient = time.Minute
	LastRequest      = time.Second
	settling         = backends.DefaultTimeout + time.Second
	ReportTime       = 4 * time.Second
	regroupTime      = settling + time.Second
	LoginPause       = 5 * time.Second
	MaxLogins        = 24
)

// Naming returns what a run knows before it reads the store's clock.
func Naming() Seen { return Seen{phase: naming} }

// Begin returns what a run knows before it asks for its lease. It has waited so long already.
func Begin(run Run, waited time.Duration) Seen {
	return Seen{phase: asking, limit: run.Wait, failedSince: waited > 0}
}

// Next returns the step that follows an answer, and what to remember. The first call needs no answer.
func Next(run Run, seen Seen, answer Answer, now time.Duration) (Seen, Step) {
	m := &moment{Run: run, Seen: seen, answer: answer, now: now}

	switch seen.step.Do {
	case Ask:
		m.step = m.afterRequest()
	case Queue:
		m.step = m.afterQueue()
	case Sleep:
		m.step = m.afterSleep()
	default:
		m.step = m.ask()
	}

	return m.Seen, m.step
}

// moment is one call of Next.
type moment struct {
	Run
	Seen
	answer Answer
	now    time.Duration
}

func (m *moment) afterRequest() Step {
	err := m.answer.Err
	kind := KindOf(err)
	refusal, _ := errors.AsType[*backends.HeldError](err)
	recorded := kind == Taken && m.step.Last

	switch {
	case kind == Unanswered:
		return m.afterFailure(err)
	case m.phase == naming, kind == Granted, kind == Final, recorded:
		return Step{Do: End, Err: err}
	case kind == Doubt:
		return m.afterDoubt()
	}

	m.latest = kind
	return m.afterRefusal(refusal)
}

func (m *moment) afterQueue() Step {
	if m.answer.Reserve {
		m.queued = true
	}

	failed := m.answer.Err != nil
	switch {
	case m.latest == Doubt && failed:
		return m.afterFailure(m.answer.Err)
	case m.latest == Doubt:
		return m.ask()
	}

	m.failedSince = m.failedSince || failed
	if failed || (m.SeveralStores && m.Refusal.Paused) {
		return Step{Do: Sleep, Until: m.keyBy()}
	}
	return m.ask()
}

func (m *moment) afterSleep() Step {
	if m.latest == Doubt && m.overrun() >= m.Timeout && m.Store.failure != nil {
		return m.afterFailure(m.Store.failure)
	}
	return m.ask()
}

func (m *moment) ask() Step {
	limitFixed := m.Standby == 0 && !m.Replace
	step := Step{Do: Ask, Until: m.requestBy(), Last: m.phase == closing || (limitFixed && m.now >= m.keyBy())}

	if m.waits || m.latest == Doubt {
		step.Waited = m.now - m.Began
	}
	return step
}

func (m *moment) requestBy() time.Duration {
	switch {
	case m.phase == naming && m.outage == nil:
		return Forever
	case m.phase == naming:
		return max(m.storeBy(m.outage), m.now+LastRequest)
	case m.reaching() && m.outage != nil:
		return min(m.now+m.Timeout, max(m.storeBy(m.outage), m.now+LastRequest))
	}
	return m.now + min(m.Timeout, max(m.Timeout-m.overrun(), LastRequest))
}

func (m *moment) overrun() time.Duration {
	waitForStoreIsOver := m.Store.failure != nil && m.storeBy(m.Store.failure) <= m.now

	if m.now < m.keyBy() || (m.phase != closing && !waitForStoreIsOver) {
		return 0
	}
	return max(m.now-max(m.keyBy(), m.reachBy()), 0)
}

func (m *moment) afterRefusal(refusal *backends.HeldError) Step {
	if m.step.Last {
		return m.outwait(refusal)
	}

	awaitedStore := m.IfDown == Awaits && (m.Refusal == nil || m.now < m.reachBy())
	if m.failedSince && awaitedStore && m.Wait < m.Standby {
		m.limit = max(m.limit, min(m.Standby, m.now-m.Began+max(m.Wait, settling)))
	}

	m.Refusal, m.failedSince = refusal, false
	m.met = m.met || !refusal.Transient
	m.limit = m.limitFor(refusal)

	mayStandBy := !m.Replace && m.now-m.Began < m.Standby
	switch {
	case m.now < m.keyBy():
		m.phase = asking
		return m.awaitTurn()
	case mayStandBy && refusal.Transient:
		return m.outwait(refusal)
	case mayStandBy:
		return Step{Do: GiveUp, Err: m.answer.Err}
	}

	m.phase = closing
	return m.ask()
}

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
	return m.limit
}

func (m *moment) keyBy() time.Duration { return later(m.Began, m.limit) }

func (m *moment) waitsOnlyForStop() bool { return m.Replace && m.Wait == 0 }

func (m *moment) ownRunInTheWay() bool { return m.Refusal != nil && m.Refusal.SameRun }

func (m *moment) awaitTurn() Step {
	m.waits = true

	step := Step{Do: Sleep, Until: m.keyBy(), Leave: true}
	if !m.answer.Vetoed {
		step = m.queue(m.keyBy())
	}

	step.Tell = KeyBusy
	return step
}

func (m *moment) queue(until time.Duration) Step {
	caution, settledAt := m.cautionForQueue()

	until = min(until, settledAt)
	if m.waitsOnlyForStop() {
		until = min(until, m.now+replacerRecheck)
	}
	if until <= m.now {
		return m.ask()
	}

	m.queued = m.queued || !caution.Unordered
	mayGoOn := m.IfDown == GoesOn && !m.ownRunInTheWay()
	return Step{Do: Queue, Until: until, Waited: m.now - m.Began, Caution: caution, MayReserve: m.Standby > 0 && !mayGoOn}
}

func (m *moment) outwait(refusal *backends.HeldError) Step {
	m.Refusal, m.phase = refusal, asking

	if m.now > later(m.keyBy(), longestTransient) {
		return Step{Do: GiveUp, Err: m.answer.Err}
	}
	return Step{Do: Sleep, Until: Forever}
}

func (m *moment) afterDoubt() Step {
	failedMeanwhile := m.latest == Doubt && m.Store.failures > m.failuresAtDoubt
	m.failuresAtDoubt = m.Store.failures
	if failedMeanwhile {
		return m.afterFailure(m.Store.failure)
	}

	m.latest = Doubt
	if m.now < m.patientUntil() {
		return m.queue(m.patientUntil())
	}

	_, settledAt := m.cautionForQueue()
	return Step{Do: Sleep, Until: settledAt}
}

// Caution returns what a run has to doubt in a request that it sends now.
func Caution(run Run, seen Seen, now time.Duration) backends.Caution {
	caution, _ := (&moment{Run: run, Seen: seen, now: now}).caution()
	return caution
}

func (m *moment) caution() (c backends.Caution, settledAt time.Duration) {
	answeredFor := m.Store.answeredFor()
	settledAt = Forever

	if m.HasRunID && answeredFor < ReportTime {
		c.Unreported, settledAt = true, m.now+ReportTime-answeredFor
	}

	regroup := regroupTime
	if m.Store.worst == refused {
		regroup = ReportTime
	}

	waitedForStore := m.Store.worst != none && max(m.Wait, m.Standby) > 0
	if waitedForStore && !m.queued && !m.Replace && answeredFor < regroup && m.now < m.patientUntil() {
		c.Unordered, settledAt = true, min(settledAt, m.now+regroup-answeredFor, m.patientUntil())
	}

	return c, settledAt
}

func (m *moment) cautionForQueue() (backends.Caution, time.Duration) {
	c, settledAt := m.caution()

	switch {
	case m.latest != Doubt && !c.Unordered:
		return backends.Caution{}, Forever
	case c != m.answer.Caution:
		return c, m.now
	}
	return c, settledAt
}

func (m *moment) patientUntil() time.Duration {
	if m.reaching() {
		return m.reachBy()
	}
	return max(m.keyBy(), m.reachBy())
}

func (m *moment) reaching() bool { return m.IfDown == Awaits && !m.met }

func (m *moment) reachBy() time.Duration {
	if m.IfDown != Awaits {
		return 0
	}
	return min(later(m.Started, max(m.Wait, m.Standby)), m.NextTick)
}

func (m *moment) storeBy(err error) time.Duration {
	mayPass := !backends.IsPermanent(err) && !errors.Is(err, backends.ErrLocal) && !panics.Is(err)

	switch {
	case m.IfDown != Awaits:
		return 0
	case m.mayBeRotation(err) && (m.Standby > 0 || m.CatchUp > 0):
		return m.NextTick
	case mayPass:
		return m.reachBy()
	}
	return 0
}

func (m *moment) mayBeRotation(err error) bool {
	return errors.Is(err, backends.ErrLogin) && m.Store.logins <= MaxLogins
}

func (m *moment) afterFailure(err error) Step {
	if m.latest != Unanswered {
		m.Store.downSince = m.now
	}
	m.Store.requestFailed(err)
	m.latest, m.outage, m.failedSince = Unanswered, err, true

	step := Step{Do: Sleep, Until: m.keyBy(), Tell: StoreLost, Err: err}
	if backends.IsPermanent(err) {
		step.Pause = LoginPause
	}

	switch {
	case m.phase != naming && !m.reaching() && m.outlasts(err):
	case m.now < m.storeBy(err):
		step.Until, step.Tell, step.Leave = m.storeBy(err), StoreDown, m.SeveralStores
	case m.lastSeen() != nil && m.now < m.keyBy():
	default:
		return m.giveUp(err)
	}

	m.waits = true
	return step
}

func (m *moment) outlasts(err error) bool {
	storeExists := m.Refusal != nil || errors.Is(err, backends.ErrThrottled)
	standsBy := m.StandsBy && m.ownRunInTheWay()
	mayEnd := !backends.IsPermanent(err) || m.mayBeRotation(err)

	return storeExists && (m.IfDown != GoesOn || standsBy) && mayEnd && !m.waitsOnlyForStop() && m.now < m.keyBy()
}

func (m *moment) lastSeen() *backends.HeldError {
	if m.IfDown != GoesOn || m.Refusal == nil {
		return nil
	}

	seen := m.answer.LastSeen
	if seen == nil && m.Refusal.Paused {
		seen = m.Refusal
	}
	if seen == nil {
		return nil
	}

	surelyOver := !seen.Until.IsZero() && m.now >= m.Store.downSince+seen.Left
	if surelyOver {
		return nil
	}
	return seen
}

// ErrLastSeen means that a wait has ended in an outage, and that what was in the way may still last. That is no refusal, since
// it may as well be over. But neither may the work start without a lease.
var ErrLastSeen = errors.New("the lease or pause that was seen last may still last")

func (m *moment) giveUp(outage error) Step {
	seen := m.lastSeen()
	if seen == nil {
		return Step{Do: GiveUp, Err: outage}
	}

	what := fmt.Sprintf("the job on %s may still run", seen.Holder)
	if seen.Paused {
		what = fmt.Sprintf("the pause by %s may still hold", seen.Holder)
	}

	text := fmt.Sprintf("%v; %s, so --on-unavailable does not apply", outage, what)
	return Step{Do: GiveUp, Err: backends.InWords(text, errors.Join(outage, ErrLastSeen))}
}
