package waiting

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
)

// This file delays a run briefly when the store may just have recovered from an outage. Other runs
// need that time to record the results of jobs that ended during the outage, and to rejoin the
// queue.
//
// The delay is called the settling period, and lasts until the run has seen the store respond for a
// few seconds without a failure. During that period, lease requests carry a backends.Caution, which
// allows the store to refuse a key that is free.
//
// A run that is refused for this reason must wait rather than skip its job, because no other run
// holds the key.
//
// The store may still be unhealthy: a refusal needs no write, so even a store with a full disk can
// send one. If a later request fails, the settling period starts again, and the usual time limits
// for store failures apply.

const (
	// ReportTime is the time that a host is given to record the result of a job that finished
	// during an outage. If the last attempt of a tick or run id has no recorded result, a run
	// starts another attempt only after the store has responded without a failure for this long.
	ReportTime = 4 * time.Second

	// requeueTime is how long a run waits after an outage before it acquires a free key, so that
	// other waiting runs can rejoin the queue in their original order. It allows time for their
	// hung requests to time out.
	requeueTime = lateReleaseTime + time.Second
)

// Caution returns the restrictions to attach to a lease request that is sent at the given time.
// After a possible store outage, the runs that were disconnected need time to report their results
// and rejoin the queue. For a short period, the restrictions can therefore cause the request to be
// refused even though the key is free.
func Caution(run Run, seen Seen, now time.Duration) backends.Caution {
	caution, _ := (&moment{Run: run, Seen: seen, now: now}).caution()
	return caution
}

// caution returns flags for the next lease request. After an outage, other runs need time to record
// their results and rejoin the queue, so the flags let the store refuse the request even if the key
// is free. settledAt is the time at which the first of these flags expires.
func (m *moment) caution() (c backends.Caution, settledAt time.Duration) {
	answeredFor := m.Store.answeredFor()
	settledAt = Forever

	if reportTime := m.reportTime(); m.HasRunID && answeredFor < reportTime {
		c.Unreported, settledAt = true, m.now+reportTime-answeredFor
	}

	// requeue is how long to let other runs rejoin the queue after an outage. It normally includes
	// time for their hung requests to time out. If the store refused connections, those requests
	// failed immediately, so wait less.
	requeue := requeueTime
	if m.Store.worst == unreachable {
		requeue = ReportTime
	}

	// After an outage, delay acquiring the key so that runs that were ahead of this one can rejoin
	// the queue. End the delay at this run's deadline, because running out of order is better than
	// not running.
	waitedForStore := m.Store.worst >= failed && max(m.Wait, m.Standby) > 0
	if waitedForStore && !m.hasQueued && !m.Replace && answeredFor < requeue && m.now < m.waitDeadline() {
		c.Unordered, settledAt = true, min(settledAt, m.now+requeue-answeredFor, m.waitDeadline())
	}

	return c, settledAt
}

// reportTime returns how long to wait for the previous lease holder to record its result. If the
// store was rejecting this run's password, it probably rejected the holder's too. Allow extra time
// in that case, because the holder backs off before it tries again.
func (m *moment) reportTime() time.Duration {
	switch m.Store.lockout.state {
	case neverRejected:
		return ReportTime
	case awaitingHolder:
		return holderLoginTime
	}
	return ReportTime + backoff.Postponement
}

// waitDeadline returns the time at which the run stops waiting, whether for the key or for the
// store.
func (m *moment) waitDeadline() time.Duration {
	if m.phase == acquiring && m.IfDown == Awaits {
		return m.storeDeadline()
	}
	return max(m.keyDeadline(), m.storeDeadline())
}

// cautionForQueue returns the restrictions that apply while the run waits in the key's queue, and
// the time at which to request the lease again. The restrictions stop the run from acquiring a free
// key just after an outage.
//
// Unlike m.caution, it returns none if the run is waiting only because the key is busy. That wait
// can be long, and the restrictions must last only a few seconds.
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

// afterSettlingRefusal returns the next step after the store has refused a lease even though the
// key is free. The store does this briefly after a possible outage, so that other runs have time to
// reconnect.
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

	// A long settling period must not block other runs of the key, so leave the queue.
	_, settledAt := m.cautionForQueue()
	return Step{Do: Sleep, Until: settledAt, Leave: m.Store.lockout.state == awaitingHolder}
}
