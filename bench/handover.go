package main

import (
	"math/rand/v2"
	"slices"
	"time"
)

// handover measures every store that can wake a waiting run.
func (b *bench) handover() {
	b.header("store", "median", "slowest")
	for _, store := range []string{"Redis", "Redis quorum", "PostgreSQL", "etcd", "ZooKeeper", "Kafka", "NATS", "Kubernetes"} {
		b.row(store, func(t tb) string {
			wrap := lockrunOn(t, b.lockrun, storeURL(t, store), "--wait", "forever")
			inTurns(b.runs/5, wholeRun(t, wrap, 0)) // a server on a JVM is slow at first
			all := b.relay(t, wrap)
			return cells(show(median(all)), show(slices.Max(all)))
		})
	}
}

// relay passes a lock from process to process, and returns the times from the end of one job to the start of the next.
func (b *bench) relay(t tb, wrap wrapper) (all []time.Duration) {
	current, next := hold(t, wrap), newHolder(t, wrap)
	for range 1 + b.handovers {
		next.start(1)
		// The pause lets the waiter get in line. It varies so that it cannot match a polling interval.
		if next.startsWithin(250*time.Millisecond + rand.N(100*time.Millisecond)) {
			next.fail("did not wait for the lock")
		}
		began := time.Now()
		current.finish()
		next.awaitJob()
		all = append(all, time.Since(began))
		current.wait(1, 0)
		current, next = next, current
	}
	current.finish()
	current.wait(1, 0)
	return all[1:] // the first one warms up the server's notifications
}
