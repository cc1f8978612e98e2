package main

import (
	"cmp"
	"fmt"
	"slices"
	"syscall"
	"time"
)

// Stores either notify a waiter when the lock is released, or must be polled.
var (
	notifyingStores = []string{"SQLite", "Redis", "Redis Sentinel", "Redis Cluster", "Redis quorum", "PostgreSQL", "etcd",
		"ZooKeeper", "Kafka", "NATS", "Kubernetes"}
	polledStores = []string{"MariaDB", "MySQL", "DynamoDB", "Firestore", "S3", "Google Cloud Storage", "Azure Blob Storage"}
)

// longestPoll is a waiter's longest polling interval on a store that does not charge per request.
// The interval grows to that value within pollRampUp.
const (
	longestPoll = 250 * time.Millisecond
	pollRampUp  = 2500 * time.Millisecond
)

// transferTimes holds how long a store takes to pass a lock to the next waiter.
type transferTimes struct {
	handover, failover time.Duration
	note               string // replaces the times if the measurement failed or was skipped
}

// transferTimesOf measures a store and caches the result, because two tables use it.
func (b *bench) transferTimesOf(store string) transferTimes {
	p, known := b.transfers[store]
	if !known {
		p.note = b.try(store, func(t tb) string {
			p.handover, p.failover = b.measureTransfers(t, store)
			return ""
		})
		b.transfers[store] = p
	}

	return p
}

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

func (b *bench) failoverGoals() {
	b.slowestFailover("that notify", notifyingStores, "under 1 s", time.Second)
	b.slowestFailover("that are polled", polledStores, "one poll: under 0.5 s with its requests", 2*longestPoll)
}

func (b *bench) slowestFailover(kind string, stores []string, aim string, limit time.Duration) {
	if !b.match.MatchString("failover") {
		return
	}

	var slowest time.Duration
	measured, complete := 0, true

	for _, store := range stores {
		p := b.transferTimesOf(store)
		if p.note == "" {
			slowest = max(slowest, p.failover)
			measured++
		}
		complete = complete && p.note != failed
	}

	name := fmt.Sprintf("failover after `kill -9`, the slowest of %d stores %s", measured, kind)
	b.print(name, show(slowest), "", "", goal(aim, complete && measured > 0 && slowest < limit))
}

// measureStores prints the handover and failover times of each store.
func measureStores(b *bench) {
	b.header("store", "handover", "failover")

	for _, store := range slices.Concat(notifyingStores, polledStores) {
		b.row(store, func(tb) string {
			p := b.transferTimesOf(store)
			return cmp.Or(p.note, cells(show(p.handover), show(p.failover)))
		})
	}
}
