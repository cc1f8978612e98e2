package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/holder"
	"github.com/lockrun/lockrun/internal/testserver"
	"github.com/lockrun/lockrun/lease"
)

// measureEtcd lets lockrun and etcdctl lock take turns on one server.
func measureEtcd(b *bench) {
	b.header("case", "lockrun", "`etcdctl lock`", "ratio")

	b.rows("etcd", func(t tb) {
		s := testserver.StartEtcd(t)
		url := etcdURL(s)
		ours, theirs := b.waitingOn(t, url), etcdctlOn(t, s)

		b.print("run", duel(b.runs/2, wholeRun(t, ours), wholeRun(t, theirs)))

		m := inTurns(3*b.handovers, relay(t, ours), relay(t, theirs), leaseRelay(t, url))
		b.print("handover", versus(m[0], m[1]))
		b.print("handover of the lease alone", show(m[2]), "", ratio(m[2], m[1]))

		together := func(wrap wrapper) sampler { return timed(t, wrap.around("/bin/true"), b.queue, 0) }
		b.print(fmt.Sprint(b.queue, " waiters, from their start"), duel(b.rounds, together(ours), together(theirs)))

		drain := func(wrap wrapper, queued func() int) sampler {
			return func() time.Duration { return lineUp(t, wrap, b.queue, queued)() }
		}
		b.print(fmt.Sprint(b.queue, " waiters, already queued"),
			duel(b.rounds, drain(ours, queueLength(t, url)), drain(theirs, etcdctlQueueLength(t, s))))
	})
}

// etcdctlQueueLength counts the keys of the lock. Each waiter has one, and so has the holder.
func etcdctlQueueLength(t tb, s *testserver.Etcd) func() int {
	return func() int {
		keys := output(t, "etcdctl", "--endpoints", s.Addr(), "get", "--prefix", "--keys-only", key)
		return strings.Count(keys, key) - 1
	}
}

// leaseRelay is relay between two connections of this process, so no process ends or starts.
func leaseRelay(t tb, url string) sampler {
	ctx := context.Background()
	end := backends.End{Outcome: backends.Succeeded, ExitCode: new(0)}

	return func() time.Duration {
		first := lease.New(openStore(t, url), backends.Options{})
		defer first.Close()
		next := lease.New(openStore(t, url), backends.Options{})
		defer next.Close()

		held, err := first.Acquire(ctx, request(key))
		must(t, err)

		began, released := make(chan time.Time, 1), make(chan error, 1)
		time.AfterFunc(settle(), func() {
			began <- time.Now()
			released <- held.Release(ctx, end)
		})

		answer, err := holder.Acquire(ctx, next, request(key), holder.Options{Wait: patience})
		took := time.Since(<-began)
		must(t, err)
		must(t, <-released)

		_, err = answer.Lease.Release(ctx, end)
		must(t, err)

		return took
	}
}
