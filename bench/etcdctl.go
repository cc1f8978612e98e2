package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// contender is a locking tool that is configured to wait for the lock, and has its own server.
type contender struct {
	wrap   wrapper
	queued func() int // returns the number of waiters
}

func lockrunAt(t tb, program, store string, delay time.Duration) contender {
	url := storeWithLatency(t, store, delay)
	documents := openStore(t, url)
	t.Cleanup(func() { documents.Close() })

	return contender{wrap: waitingOn(t, program, url), queued: func() int {
		places, err := documents.List(context.Background(), "q/")
		must(t, err)

		return len(places)
	}}
}

func etcdctlAt(t tb, delay time.Duration) contender {
	s := testserver.StartEtcd(t)

	return contender{wrap: etcdctlOn(t, withLatency(t, s.Addr(), delay)), queued: func() int {
		keys := output(t, "etcdctl", "--endpoints", s.Addr(), "get", "--prefix", "--keys-only", key)
		return strings.Count(keys, key) - 1 // exclude the holder's key
	}}
}

func etcdctlOn(t tb, addr string) wrapper {
	need(t, "etcdctl")
	return wrapper{"etcdctl", "--endpoints", addr, "lock", "--ttl", fmt.Sprint(ttl.Seconds()), key, "--"}
}

// scenario sets up a measurement of one contender.
type scenario func(tb, contender) sampler

// againstEtcdctl prints a row that compares lockrun with etcdctl lock in scenario s.
func (b *bench) againstEtcdctl(what, store string, delay time.Duration, samples int, s scenario, limit float64) {
	b.row(fmt.Sprintf("%s on %s %s, against `etcdctl lock`", what, store, networkLabel(delay)), func(t tb) string {
		return compareCells(samples, s(t, lockrunAt(t, b.lockrun, store, delay)), s(t, etcdctlAt(t, delay)), limit)
	})
}

func (b *bench) etcdctlGoals() {
	const near, far = time.Millisecond, 20 * time.Millisecond

	b.againstEtcdctl("a run", "etcd", 0, b.runs/3, aRun, 1)
	b.againstEtcdctl("a run", "Redis", 0, b.runs/3, aRun, 0.9)
	b.againstEtcdctl("a run", "PostgreSQL", 0, b.runs/3, aRun, noGoal)

	for _, store := range []string{"etcd", "Redis"} {
		b.againstEtcdctl("a run", store, near, b.runs/6, aRun, 0.9)
		b.againstEtcdctl("a run", store, far, b.handovers, aRun, 0.9)
	}

	for _, store := range []string{"etcd", "Redis", "PostgreSQL"} {
		b.againstEtcdctl("a handover", store, far, b.handovers, aHandover(far), 1.15)
	}

	for _, store := range []string{"etcd", "Redis"} {
		b.againstEtcdctl("a queue of 50 ms jobs", store, near, b.rounds, aQueue(b.queue/5, "/bin/sleep", "0.05"), 1.1)
	}

	b.againstEtcdctl("a handover", "etcd", 0, 2*b.handovers+1, aHandover(0), noGoal)
	b.againstEtcdctl(fmt.Sprint("a queue of ", b.queue, " empty jobs"), "etcd", 0, 1, aQueue(b.queue, "/bin/true"), noGoal)
}

func aRun(t tb, c contender) sampler { return wholeRun(t, c.wrap) }

func aHandover(delay time.Duration) scenario {
	return func(t tb, c contender) sampler { return handoverSampler(t, c.wrap, delay) }
}

// aQueue queues n waiters behind a job, and measures the time from that job's end until all waiters
// have exited.
func aQueue(n int, job ...string) scenario {
	return func(t tb, c contender) sampler {
		return func() time.Duration {
			first, waiters := lineUp(t, c, n, job...)

			began := time.Now()
			first.finish()
			first.wait(1, 0)
			waiters.wait(n, 0)

			return time.Since(began)
		}
	}
}
