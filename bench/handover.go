package main

import (
	"math/rand/v2"
	"time"
)

// settle returns how long to give a waiter to join the queue. The time is randomized so that it
// cannot synchronize with a polling interval.
func settle(delay time.Duration) time.Duration {
	const roundTrips = 15
	return 200*time.Millisecond + roundTrips*2*delay + rand.N(100*time.Millisecond)
}

// handoverSampler returns a sampler that passes a lock to a new process, and measures the time from
// the end of one job to the start of the next. The lock remains held until t is cleaned up.
func handoverSampler(t tb, wrap wrapper, delay time.Duration) sampler {
	first, next := hold(t, wrap), newHolder(t, wrap)

	return func() time.Duration {
		next.start(1)
		if next.startsWithin(settle(delay)) {
			next.fail("did not wait for the lock")
		}

		took := handOver(first, next)
		first, next = next, first

		return took
	}
}

func handOver(first, next *holding) time.Duration {
	began := time.Now()
	first.finish()
	next.awaitJob()
	took := time.Since(began)

	first.wait(1, 0)
	return took
}

// lineUp starts a job and n waiters. It returns once all waiters are queued and have had time to
// become idle.
func lineUp(t tb, c contender, n int, job ...string) (first *holding, waiters *command) {
	first = hold(t, c.wrap)
	waiters = newCommand(t, c.wrap.around(job...))
	waiters.start(n)

	for began := time.Now(); c.queued() < n; time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > commandTimeout {
			waiters.fail("did not join the queue")
		}
	}
	time.Sleep(settle(0))

	return first, waiters
}
