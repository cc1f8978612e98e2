package waiting

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/backoff"
)

// This file delays a run briefly when the store may just have recovered from an outage. Other runs need that time to record
// the results of jobs that ended during the outage, and to rejoin the queue.
//
// The delay is called the settling period, and lasts until the run has seen the store respond for a few seconds without a
// failure. During that period, lease requests carry a backends.Caution, which allows the store to refuse a key that is free.
//
// A run that is refused a free key must wait rather than skip its job, because no other run holds the key. Such a
// refusal does not prove that the store is healthy: even a store with a full disk can refuse a lease, which involves no
// write. If a request fails, the settling period starts again, and the usual time limits for store failures apply.

const (
	// ReportTime is how long the store must have been responding without a failure before a run repeats a tick or run id
	// whose last attempt has no recorded result. The original job may have finished during an outage, and its host needs
	// this time to record the result.
	ReportTime = 4 * time.Second

	// requeueTime is how long a run waits after an outage before it acquires a free key, so that other waiting runs can
	// rejoin the queue in their original order. It allows time for their hung requests to time out.
	requeueTime = lateReleaseTime + time.Second
)

// Caution returns the restrictions to attach to a lease request that is sent at the given time. Shortly after a possible
// store outage, they can make the request fail even though the key is free. This gives the runs that were disconnected time to
// report their results and rejoin the queue.
func Caution(run Run, seen Seen, now time.Duration) backends.Caution {
	caution, _ := (&moment{Run: run, Seen: seen, now: now}).caution()
	return caution
}

// caution returns flags for the next lease request. The flags allow the store to refuse a free key shortly after an outage,
// so that other runs have time to record their results and rejoin the queue. settledAt is the earliest time at which one of
// the flags is no longer needed.
func (m *moment) caution() (c backends.Caution, settledAt time.Duration) {
	answeredFor := m.Store.answeredFor()
	settledAt = Forever

	// reportTime is how long to wait for the previous lease holder to record its result. Wait longer if the store has
	// rejected this run's password: the holder's password was probably rejected too, and the holder may still be backing
	// off.
	reportTime := ReportTime
	if m.Store.passwordRejected {
		reportTime += backoff.Postponement
	}

	if m.HasRunID && answeredFor < reportTime {
		c.Unreported, settledAt = true, m.now+reportTime-answeredFor
	}

	// If the store refused connections, other runs have no hung requests to wait for, so a shorter delay is enough.
	requeue := requeueTime
	if m.Store.worst == unreachable {
		requeue = ReportTime
	}

	// After an outage, delay acquiring the key so that runs that were ahead of this one can rejoin the queue. End the
	// delay at this run's deadline, because running out of order is better than not running.
	waitedForStore := m.Store.worst >= failed && max(m.Wait, m.Standby) > 0
	if waitedForStore && !m.hasQueued && !m.Replace && answeredFor < requeue && m.now < m.waitDeadline() {
		c.Unordered, settledAt = true, min(settledAt, m.now+requeue-answeredFor, m.waitDeadline())
	}

	return c, settledAt
}

// waitDeadline returns the time at which the run stops waiting, whether for the key or for the store.
func (m *moment) waitDeadline() time.Duration {
	if m.phase == acquiring && m.IfDown == Awaits {
		return m.storeDeadline()
	}
	return max(m.keyDeadline(), m.storeDeadline())
}

// cautionForQueue is like m.caution, but for a run that is about to wait in the key's queue. It returns the flags that
// delay acquiring a free key after an outage, and the time at which to request the lease again.
//
// It returns no flags if the run is waiting only because the key is busy. The flags must expire within seconds, but a
// busy key can keep the run in the queue for much longer.
func (m *moment) cautionForQueue() (backends.Caution, time.Duration) {
	c, settledAt := m.caution()

	switch {
	case m.latest != Settling && !c.Unordered:
		return backends.Caution{}, Forever
	case c != m.answer.Caution: // a restriction has expired since the request was sent, so retry immediately
		return c, m.now
	}
	return c, settledAt
}

// afterSettlingRefusal returns the next step when the key is free, but the store refused the lease to give other runs time
// to reconnect after a possible outage.
func (m *moment) afterSettlingRefusal() Step {
	failedMeanwhile := m.latest == Settling && m.Store.failures > m.failuresAtSettling
	m.failuresAtSettling = m.Store.failures
	if failedMeanwhile {
		return m.afterFailure(m.Store.failure)
	}

	m.latest = Settling
	if m.now < m.waitDeadline() {
		return m.queue(m.waitDeadline())
	}

	_, settledAt := m.cautionForQueue()
	return Step{Do: Sleep, Until: settledAt}
}
