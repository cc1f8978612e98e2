package sim

import (
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// Some safety rules matter only if several rare events occur in a specific order, which random
// generation would need a million seeds to find. This file generates such orders deliberately, with
// random timing, random stores and a few unrelated runs.

// race adds one of the races. Successive seeds cycle through them.
func (g *generator) race() {
	races := []func(){g.handoverAtExpiry, g.stepUnderALease, g.overtakenByArchive, g.outageAtTheEnd,
		g.runningWithoutStore, g.failedOwedTick, g.lossUnderAWaiter, g.stopsAndReplacers, g.newcomersAtAHandover,
		g.reservesAtAnEnd, g.reservesInAnOutage, g.waitersInAnOutage, g.endWithoutALease, g.crashWithUnusedSlot}
	races[g.plan.Seed/kindsOfPlans%uint64(len(races))]()

	for range pick(g.Rand, 0, 0, 1, 2) {
		g.add(g.run())
	}
}

// handoverAtExpiry partitions a holder from the store after its first renewal. Other runs arrive in
// the last second of its job, and just after.
func (g *generator) handoverAtExpiry() {
	g.plan.Stores[0].Blur = pick(g.Rand, g.plan.Stores[0].Blur, time.Second, time.Second)
	g.add(Run{Job: 20 * time.Second, Stubborn: true, Mishap: Mishap{Harm: Cut, After: 3 * time.Second, For: 30 * time.Second}})

	for range 12 {
		g.add(Run{At: 7*time.Second + g.upTo(time.Second), Host: g.host(), Wait: pick(g.Rand, 0, 0, 0, time.Minute)})
	}

	// Nothing can kill the job of a frozen host in time.
	g.add(Run{Key: "web", Job: 20 * time.Second, Mishap: Mishap{Harm: FreezeHost, After: g.upTo(time.Second), For: 15 * time.Second}})
	g.add(Run{Key: "web", At: time.Second, Wait: time.Minute})
}

// stepUnderALease sets the store's clock forward after a holder has read it, and partitions that
// holder from the store after its next write.
func (g *generator) stepUnderALease() {
	const ttl = 30 * time.Second

	g.add(Run{TTL: ttl, Job: 2 * ttl, Mishap: Mishap{Harm: Cut, After: 13*time.Second + g.upTo(6*time.Second), For: 2 * ttl}})
	g.add(ClockStep{At: 2*time.Second + g.upTo(time.Second), By: 5*time.Second + g.upTo(10*time.Second)})
	g.add(Run{At: g.upTo(ttl), Host: g.host(), Wait: time.Hour})
}

// overtakenByArchive freezes a run between its read and its write. In the meantime, another run
// completes the same run id, and the done-mark is archived.
func (g *generator) overtakenByArchive() {
	g.add(Run{RunID: g.runID(0), Mishap: Mishap{Harm: Freeze, Request: 1 + g.IntN(2), For: 4 * time.Second}})

	for n := range 30 {
		g.add(Run{At: time.Duration(n+1) * 120 * time.Millisecond, RunID: g.runID(n)})
	}
}

// outageAtTheEnd ends a job during an outage that is shorter than its lease. A second job must
// renew its lease across the same outage.
func (g *generator) outageAtTheEnd() {
	line := Run{RunID: g.runID(0), TTL: time.Minute, Standby: pick(g.Rand, 0, time.Hour), Job: 5 * time.Second, Fails: g.uses("fails")}
	g.add(line)
	g.add(Run{Key: "web", TTL: 45 * time.Second, Job: time.Minute})

	outage := Outage{At: 4 * time.Second, For: 7*time.Second + g.upTo(15*time.Second), Silent: g.either()}
	g.add(pick(g.Rand, outage, g.withStoreError(outage)))

	line.At, line.Host, line.Wait = g.upTo(time.Minute), "b", time.Hour
	g.add(line)

	g.longOutageAtTheEnd(5 * time.Minute)
}

// longOutageAtTheEnd ends a job during an outage of more than two minutes. Only --wait makes the
// holder keep reporting its result for as long as the other host waits.
func (g *generator) longOutageAtTheEnd(at time.Duration) {
	line := Run{At: at, Key: "import", RunID: g.runID(0), TTL: time.Minute, Wait: time.Hour, Job: 5 * time.Second}
	g.add(line)
	g.add(Outage{At: at + 4*time.Second, For: 150 * time.Second, Silent: true})

	line.At, line.Host = at+time.Second, "b"
	g.add(line)
}

// runningWithoutStore starts runs with --on-unavailable around the beginning of an outage.
func (g *generator) runningWithoutStore() {
	g.plan.Stores = []Store{g.plan.Stores[0], {Role: storeset.Record}}[:1+g.IntN(2)]
	g.add(Outage{At: 3 * time.Second, For: time.Minute})
	g.add(Run{TTL: time.Minute, Job: pick(g.Rand, time.Second, 25*time.Second), RunID: g.runID(0)})

	for range 3 {
		at := time.Second + g.upTo(pick(g.Rand, time.Second, 20*time.Second))
		g.add(Run{At: at, RunID: g.runID(g.IntN(2)), Anyway: true, Wait: pick(g.Rand, 0, g.upTo(10*time.Second))})
	}

	// This waiter's limit passes during the outage, while the lease that it saw is still valid.
	g.add(Run{Key: "web", TTL: time.Minute, Job: 25 * time.Second})
	g.add(Run{Key: "web", At: time.Second, Anyway: true, Wait: 5 * time.Second})

	// The second run is still waiting for the main store's response when the first run finishes its
	// job without that store.
	g.add(Run{At: 40 * time.Second, RunID: g.runID(2), Anyway: true})
	g.add(Run{At: 41*time.Second + g.upTo(2*time.Second), RunID: g.runID(2), Anyway: true})
}

// failedOwedTick makes several hosts catch up concurrently on ticks that fail.
func (g *generator) failedOwedTick() {
	g.add(Run{Schedule: everyTenSeconds})

	for _, host := range []string{"", "b", "c"} {
		g.add(Run{At: 44*time.Second + g.upTo(time.Second), Host: host, Schedule: everyTenSeconds, CatchUp: time.Hour,
			Wait: time.Minute, Job: g.upTo(time.Second), Fails: g.IntN(4) > 0})
	}
}

// lossUnderAWaiter makes the store lose a lease that a waiter has seen.
func (g *generator) lossUnderAWaiter() {
	g.add(Run{TTL: time.Minute, Job: 30 * time.Second})
	g.add(Run{At: time.Second, Host: g.host(), Wait: time.Hour})
	g.add(Outage{At: 3*time.Second + g.upTo(time.Second), For: g.upTo(3 * time.Second), Loses: time.Minute})

	g.jobsWithoutTheirLeases()
}

// jobsWithoutTheirLeases adds jobs that run through the data loss of lossUnderAWaiter, or are
// unlocked after it. The long jobs must stop at their next heartbeat. The short jobs end earlier,
// and must not be started again.
func (g *generator) jobsWithoutTheirLeases() {
	for _, line := range []Run{{Key: "lost"}, {At: 8 * time.Second, Key: "unlocked"}} {
		line.TTL, line.Job = 30*time.Second, time.Minute
		g.add(line)

		line.At, line.Host = 10*time.Second, "b"
		g.add(line)
	}
	g.add(Command{At: 9 * time.Second, Verb: Unlock, Key: "unlocked"})

	for _, line := range []Run{{Key: "import"}, {Key: "payment", Attempts: 1, Fails: true}} {
		line.RunID, line.TTL, line.Job = g.runID(0), time.Minute, 10*time.Second
		g.add(line)

		line.At, line.Host = 30*time.Second, "b"
		g.add(line)
	}
}

// stopsAndReplacers targets long jobs with lockrun stop and with several --replace runs.
func (g *generator) stopsAndReplacers() {
	g.add(Run{Job: 40 * time.Second, Stubborn: g.either(), TTL: 30 * time.Second})
	g.add(Command{At: pick(g.Rand, time.Second, g.upTo(time.Minute)), Verb: Stop})

	frozen := Mishap{Harm: Freeze, After: g.upTo(time.Second), For: 20 * time.Second}
	g.add(Run{At: 9 * time.Second, Replace: true, Job: 20 * time.Second, Mishap: pick(g.Rand, frozen, Mishap{})})
	g.add(Run{At: 9*time.Second + g.upTo(20*time.Second), Replace: true, Job: 20 * time.Second})
}

// newcomersAtAHandover starts runs just after a job ends, before its waiters can have noticed.
func (g *generator) newcomersAtAHandover() {
	g.add(Run{Job: 5 * time.Second})
	g.add(Run{At: time.Second, Wait: time.Hour, Job: time.Second})
	g.add(Run{At: 2 * time.Second, Wait: time.Hour, Job: time.Second})

	for n := range 3 {
		g.add(Run{At: time.Duration(5+n)*time.Second + g.upTo(200*time.Millisecond), Wait: pick(g.Rand, 0, time.Hour)})
	}
}

// waitersInAnOutage starts waiters while the only store is down. The store may come back empty, and
// the key may be new.
func (g *generator) waitersInAnOutage() {
	const ttl = 3 * time.Minute // the job ends before a heartbeat can detect the loss

	g.plan.Stores = g.plan.Stores[:1]
	if g.either() {
		g.add(Run{TTL: ttl, Job: 50 * time.Second})
	}
	g.add(Outage{At: time.Second, For: 17*time.Second + g.upTo(time.Second), Silent: g.either(), Loses: pick(g.Rand, 0, time.Minute, time.Minute)})

	for n := range 4 {
		g.add(Run{At: time.Duration(n+1) * 2500 * time.Millisecond, Host: g.host(), TTL: ttl, Wait: time.Hour, Job: time.Second})
	}
	g.add(Run{At: 5 * time.Second, Key: "web", TTL: ttl, Wait: 30 * time.Second})
}

// endWithoutALease lets a job exit on its own after its lease is gone, because the store lost the
// lease, lockrun alone was frozen, or --on-lost continue kept the job running through an outage.
func (g *generator) endWithoutALease() {
	line := Run{RunID: g.runID(0), TTL: time.Minute, Standby: time.Hour, Job: 10 * time.Second, Fails: g.uses("fails"), Hooks: true}
	first := line

	switch g.IntN(3) {
	case 0:
		g.add(Outage{At: 3 * time.Second, For: g.upTo(3 * time.Second), Loses: time.Minute})
	case 1:
		first.Mishap = Mishap{Harm: Freeze, After: g.upTo(9 * time.Second), For: 70 * time.Second}
		line.At = 90 * time.Second
	default:
		first.Continues, first.Job = true, 80*time.Second
		g.add(Outage{At: 3 * time.Second, For: 3 * time.Minute, Silent: g.either()})
	}
	g.add(first)

	line.At, line.Host = line.At+time.Second, "b"
	g.add(line)
}

// crashWithUnusedSlot kills runs whose slots no later run takes over, because the later run has no
// attempt left or finds a lower slot free.
func (g *generator) crashWithUnusedSlot() {
	death := Mishap{Harm: pick(g.Rand, Kill, KillLockrun), After: 2 * time.Second}

	payment := Run{Key: "web", RunID: g.runID(0), Attempts: 1, Standby: pick(g.Rand, 0, time.Hour), Job: 10 * time.Second}
	for i, at := range []time.Duration{0, time.Second, g.upTo(20 * time.Second), 30 * time.Second} {
		payment.At, payment.Mishap = at, Mishap{}
		if i == 0 {
			payment.Mishap = death
		}
		g.add(payment)
	}

	g.add(Run{Slots: 2, Job: 3 * time.Second})
	g.add(Run{At: time.Second, Slots: 2, Job: 10 * time.Second, Mishap: death})
	g.add(Run{At: 20 * time.Second, Slots: 2})

	if g.either() {
		g.settlingOnAFullStore(10 * time.Minute)
	}
}

// settlingOnAFullStore starts a run with a dead host's run id while the store rejects writes. The
// run must repeatedly wait for a late report from the dead host, although nothing holds the key.
func (g *generator) settlingOnAFullStore(at time.Duration) {
	line := Run{At: at, Key: "web", RunID: g.runID(1), TTL: 10 * time.Second, Job: 10 * time.Second}

	dying := line
	dying.Mishap = Mishap{Harm: Kill, After: 2 * time.Second}
	g.add(dying)

	g.add(Outage{At: at + 5*time.Second, For: 5 * time.Minute, ReadOnly: true})

	line.At, line.Host, line.Wait = at+time.Minute, "b", pick(g.Rand, 0, 20*time.Second)
	g.add(line)
}
