package waiting

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/backoff"
)

// A run doubts a store that has answered it only for a few seconds; backends.Caution names the two doubts. The store then holds
// the run back although the key is free.
//
// Such a refusal is no answer yet. Nobody is in the run's way, so it must never end as a skip. It also comes from a read
// alone, and a store with a full disk would give it for ever. So the run waits until the store has answered for long
// enough. If a request fails meanwhile, the doubt begins anew, and that is a failure like any other, with the same limits.

const (
	// ReportTime is how long a store must have answered a run before that repeats an attempt without a known end. In that
	// time, the host of a job that has ended during an outage can report it.
	ReportTime = 4 * time.Second

	// requeueTime is how long runs that have waited for the store give each other to take their places in the queue. The
	// last request of each may have to time out first. If connections were refused, none hangs, and ReportTime is enough.
	requeueTime = lateReleaseTime + time.Second
)

// Caution returns what a run has to doubt in a request that it sends now.
func Caution(run Run, seen Seen, now time.Duration) backends.Caution {
	caution, _ := (&moment{Run: run, Seen: seen, now: now}).caution()
	return caution
}

// caution also returns when the first of these doubts ends.
func (m *moment) caution() (c backends.Caution, settledAt time.Duration) {
	answeredFor := m.Store.answeredFor()
	settledAt = Forever

	// The holder's password was probably rejected at the same time. If the holder made an attempt just before its lease
	// expired, it authenticates later than this run.
	reportTime := ReportTime
	if m.Store.passwordRejected {
		reportTime += backoff.Postponement
	}

	if m.HasRunID && answeredFor < reportTime {
		c.Unreported, settledAt = true, m.now+reportTime-answeredFor
	}

	requeue := requeueTime
	if m.Store.worst == unreachable {
		requeue = ReportTime
	}

	// To keep its order is not worth the run. So this doubt ends with the time to wait.
	waitedForStore := m.Store.worst >= failed && max(m.Wait, m.Standby) > 0
	if waitedForStore && !m.hasQueued && !m.Replace && answeredFor < requeue && m.now < m.waitDeadline() {
		c.Unordered, settledAt = true, min(settledAt, m.now+requeue-answeredFor, m.waitDeadline())
	}

	return c, settledAt
}

// waitDeadline returns until when the run may wait for anything: for what is in its way, or for its store.
func (m *moment) waitDeadline() time.Duration {
	if m.phase == acquiring && m.IfDown == Awaits {
		return m.storeDeadline()
	}
	return max(m.keyDeadline(), m.storeDeadline())
}

// cautionForQueue returns the doubts with which the run waits, and when it has to ask again without them. Doubts that are not
// in its way now stay out of the wait, which may last much longer.
func (m *moment) cautionForQueue() (backends.Caution, time.Duration) {
	c, settledAt := m.caution()

	switch {
	case m.latest != Settling && !c.Unordered:
		return backends.Caution{}, Forever
	case c != m.answer.Caution: // a doubt has ended since the request was sent
		return c, m.now
	}
	return c, settledAt
}

// afterSettlingRefusal follows a refusal for a doubt.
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
