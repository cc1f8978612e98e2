package main

import (
	"fmt"
	"slices"
	"syscall"
	"time"
)

// Stores either notify a waiter when the lock is released, or must be polled. SQLite is polled
// every 40 ms, which is almost as prompt as a notification.
var (
	promptStores = []string{"SQLite", "Redis", "Redis Sentinel", "Redis Cluster", "Redis quorum", "PostgreSQL", "etcd",
		"ZooKeeper", "Kafka", "NATS", "Kubernetes"}
	polledStores = []string{"MariaDB", "MySQL", "DynamoDB", "Firestore", "S3", "Google Cloud Storage", "Azure Blob Storage"}
)

// longestPoll is a waiter's longest polling interval on a store that does not charge per request.
// The interval grows to that value within pollRampUp.
const (
	longestPoll = 250 * time.Millisecond
	pollRampUp  = 2500 * time.Millisecond
)

// measureTransfers returns the median of b.rounds handovers, and the slowest of b.rounds failovers.
// Each sample uses a separate key.
func (b *bench) measureTransfers(t tb, store string) (handover, failover time.Duration) {
	url := storeURL(t, store)
	interleave(b.runs/30+1, wholeRun(t, lockrunOn(t, b.lockrun, url))) // warm up servers that run on a JVM

	var holders, waiters []*holding
	for n := range 2 * b.rounds {
		wrap := wrapper{b.lockrun, "--backend", url, "--key", fmt.Sprint(key, n), "--ttl", "45m", "--wait", "forever", "--"}
		holders, waiters = append(holders, hold(t, wrap)), append(waiters, newHolder(t, wrap))
		waiters[n].start(1)
	}

	if slices.Contains(polledStores, store) {
		time.Sleep(pollRampUp)
	} else {
		time.Sleep(time.Second)
	}

	var handovers []time.Duration
	for n, next := range waiters {
		if next.startsWithin(settle(0) / 3) {
			next.fail("did not wait for the lock")
		}

		if n < b.rounds {
			handovers = append(handovers, handOver(holders[n], next))
		} else {
			failover = max(failover, failOver(t, holders[n], next))
		}
	}

	return median(handovers), failover
}

// failOver kills first's lockrun process, but not its job or guard, and returns the time until the
// next job starts.
func failOver(t tb, first, next *holding) time.Duration {
	const limit = 6 * time.Second

	began := time.Now()
	must(t, syscall.Kill(first.group, syscall.SIGKILL))
	if !next.startsWithin(limit) {
		next.fail(fmt.Sprint("did not take over within ", limit))
	}
	took := time.Since(began)

	if alive(first.job) {
		next.fail("started while the old job was still running")
	}
	return took
}

// measureStores prints the handover and failover times of each store.
func measureStores(b *bench) {
	b.header("store", "handover", "failover", "goal")

	for _, store := range slices.Concat(promptStores, polledStores) {
		limit := time.Second
		if slices.Contains(polledStores, store) {
			limit = 2 * longestPoll // one poll and its requests
		}

		b.row(store, func(t tb) string {
			handover, failover := b.measureTransfers(t, store)
			return cells(show(handover), show(failover), goal(fmt.Sprint("under ", limit), failover < limit))
		})
	}
}
