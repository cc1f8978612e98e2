package main

import (
	"math/rand/v2"
	"time"
)

// measureHandover measures the stores that can wake a waiting run, and are in no other table.
func measureHandover(b *bench) {
	b.header("store", "handover")

	for _, store := range []string{"Redis quorum", "ZooKeeper", "Kafka", "NATS", "Kubernetes"} {
		b.row(store, func(t tb) string {
			wrap := lockrunOn(t, b.lockrun, storeURL(t, store), "--wait", "forever")
			inTurns(b.runs/5, wholeRun(t, wrap)) // a server on a JVM is slow at first

			return show(inTurns(b.handovers, relay(t, wrap))[0])
		})
	}
}

// settle is how long a waiter gets to join the queue. It varies, so that it cannot match a polling interval.
func settle() time.Duration { return 200*time.Millisecond + rand.N(100*time.Millisecond) }

// relay passes a lock from one process to another. It times from the end of one job to the start of the next.
func relay(t tb, wrap wrapper) sampler {
	first, next := newHolder(t, wrap), newHolder(t, wrap)

	return func() time.Duration {
		first.start(1)
		first.awaitJob()
		next.start(1)
		if next.startsWithin(settle()) {
			next.fail("did not wait for the lock")
		}

		began := time.Now()
		first.finish()
		next.awaitJob()
		took := time.Since(began)

		next.finish()
		first.wait(1, 0)
		next.wait(1, 0)

		return took
	}
}

// lineUp starts n waiters behind a job, and returns once queued reports them all. drain ends the job, and waits until
// they have run.
func lineUp(t tb, wrap wrapper, n int, queued func() int) (drain sampler) {
	first := hold(t, wrap)
	waiters := newCommand(t, wrap.around("/bin/true"))
	waiters.start(n)
	waiters.awaitQueue(n, queued)

	return func() time.Duration {
		began := time.Now()
		first.finish()
		first.wait(1, 0)
		waiters.wait(n, 0)

		return time.Since(began)
	}
}

// awaitQueue returns once queued reports n waiters, and they have had time to come to rest.
func (c *command) awaitQueue(n int, queued func() int) {
	for began := time.Now(); queued() < n; time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > patience {
			c.fail("did not join the queue")
		}
	}
	time.Sleep(2 * settle())
}
