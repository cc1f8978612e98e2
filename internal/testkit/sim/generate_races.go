package sim

import (
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// Some safety rules matter only if several rare events occur in a specific order, which random
// generation would need a million seeds to find. This file generates such orders deliberately, with
// random timing, random stores and a few unrelated runs.

// race adds one of the races. Successive seeds cycle through them.
func (d *drawing) race() {
	races := []func(){d.handoverAtExpiry, d.stepUnderALease, d.overtakenByArchive, d.outageAtTheEnd,
		d.goingOnWithoutStore, d.failedOwedTick, d.lossUnderAWaiter, d.stopsAndReplacers, d.newcomersAtAHandover,
		d.reservesAtAnEnd, d.reservesInAnOutage, d.waitersInAnOutage, d.endWithoutALease, d.crashBesideARefusal}
	races[d.plan.Seed/kindsOfPlans%uint64(len(races))]()

	for range pick(d.Rand, 0, 0, 1, 2) {
		d.add(d.run())
	}
}

// handoverAtExpiry partitions a holder from the store after its first renewal. Other runs arrive in
// the last second of its job, and just after.
func (d *drawing) handoverAtExpiry() {
	d.plan.Stores[0].Blur = pick(d.Rand, d.plan.Stores[0].Blur, time.Second, time.Second)
	d.add(Run{Job: 20 * time.Second, Stubborn: true, Mishap: Mishap{Harm: Cut, After: 3 * time.Second, For: 30 * time.Second}})

	for range 12 {
		d.add(Run{At: 7*time.Second + d.upTo(time.Second), Host: d.host(), Wait: pick(d.Rand, 0, 0, 0, time.Minute)})
	}

	// Nothing can kill the job of a frozen host in time.
	d.add(Run{Key: "web", Job: 20 * time.Second, Mishap: Mishap{Harm: FreezeHost, After: d.upTo(time.Second), For: 15 * time.Second}})
	d.add(Run{Key: "web", At: time.Second, Wait: time.Minute})
}

// stepUnderALease sets the store's clock forward after a holder has read it, and partitions that
// holder from the store after its next write.
func (d *drawing) stepUnderALease() {
	const ttl = 30 * time.Second

	d.add(Run{TTL: ttl, Job: 2 * ttl, Mishap: Mishap{Harm: Cut, After: 13*time.Second + d.upTo(6*time.Second), For: 2 * ttl}})
	d.add(ClockStep{At: 2*time.Second + d.upTo(time.Second), By: 5*time.Second + d.upTo(10*time.Second)})
	d.add(Run{At: d.upTo(ttl), Host: d.host(), Wait: time.Hour})
}

// overtakenByArchive freezes a run between its read and its write. In the meantime, another run
// completes the same run id, and the done-mark is archived.
func (d *drawing) overtakenByArchive() {
	d.add(Run{RunID: d.runID(0), Mishap: Mishap{Harm: Freeze, Request: 1 + d.IntN(2), For: 4 * time.Second}})

	for n := range 30 {
		d.add(Run{At: time.Duration(n+1) * 120 * time.Millisecond, RunID: d.runID(n)})
	}
}

// outageAtTheEnd ends a job during an outage that is shorter than its lease. A second job must
// renew its lease across the same outage.
func (d *drawing) outageAtTheEnd() {
	line := Run{RunID: d.runID(0), TTL: time.Minute, Standby: pick(d.Rand, 0, time.Hour), Job: 5 * time.Second, Fails: d.uses("fails")}
	d.add(line)
	d.add(Run{Key: "web", TTL: 45 * time.Second, Job: time.Minute})

	outage := Outage{At: 4 * time.Second, For: 7*time.Second + d.upTo(15*time.Second), Silent: d.either()}
	d.add(pick(d.Rand, outage, d.complaining(outage)))

	line.At, line.Host, line.Wait = d.upTo(time.Minute), "b", time.Hour
	d.add(line)

	d.longOutageAtTheEnd(5 * time.Minute)
}

// longOutageAtTheEnd ends a job during an outage of more than two minutes. Only --wait makes the
// holder keep reporting its result for as long as the other host waits.
func (d *drawing) longOutageAtTheEnd(at time.Duration) {
	line := Run{At: at, Key: "import", RunID: d.runID(0), TTL: time.Minute, Wait: time.Hour, Job: 5 * time.Second}
	d.add(line)
	d.add(Outage{At: at + 4*time.Second, For: 150 * time.Second, Silent: true})

	line.At, line.Host = at+time.Second, "b"
	d.add(line)
}

// runningWithoutStore starts runs with --on-unavailable around the beginning of an outage.
func (d *drawing) goingOnWithoutStore() {
	d.plan.Stores = []Store{d.plan.Stores[0], {Role: storeset.Record}}[:1+d.IntN(2)]
	d.add(Outage{At: 3 * time.Second, For: time.Minute})
	d.add(Run{TTL: time.Minute, Job: pick(d.Rand, time.Second, 25*time.Second), RunID: d.runID(0)})

	for range 3 {
		at := time.Second + d.upTo(pick(d.Rand, time.Second, 20*time.Second))
		d.add(Run{At: at, RunID: d.runID(d.IntN(2)), Anyway: true, Wait: pick(d.Rand, 0, d.upTo(10*time.Second))})
	}

	// This waiter's limit passes during the outage, while the lease that it saw is still valid.
	d.add(Run{Key: "web", TTL: time.Minute, Job: 25 * time.Second})
	d.add(Run{Key: "web", At: time.Second, Anyway: true, Wait: 5 * time.Second})

	// The second run is still waiting for the main store's response when the first run finishes its
	// job without that store.
	d.add(Run{At: 40 * time.Second, RunID: d.runID(2), Anyway: true})
	d.add(Run{At: 41*time.Second + d.upTo(2*time.Second), RunID: d.runID(2), Anyway: true})
}

// failedOwedTick makes several hosts catch up concurrently on ticks that fail.
func (d *drawing) failedOwedTick() {
	d.add(Run{Schedule: everyTenSeconds})

	for _, host := range []string{"", "b", "c"} {
		d.add(Run{At: 44*time.Second + d.upTo(time.Second), Host: host, Schedule: everyTenSeconds, CatchUp: time.Hour,
			Wait: time.Minute, Job: d.upTo(time.Second), Fails: d.IntN(4) > 0})
	}
}

// lossUnderAWaiter makes the store lose a lease that a waiter has seen.
func (d *drawing) lossUnderAWaiter() {
	d.add(Run{TTL: time.Minute, Job: 30 * time.Second})
	d.add(Run{At: time.Second, Host: d.host(), Wait: time.Hour})
	d.add(Outage{At: 3*time.Second + d.upTo(time.Second), For: d.upTo(3 * time.Second), Loses: time.Minute})

	d.jobsWithoutTheirLeases()
}

// jobsWithoutTheirLeases adds jobs that run through the data loss of lossUnderAWaiter, or are
// unlocked after it. The long jobs must stop at their next heartbeat. The short jobs end earlier,
// and must not be started again.
func (d *drawing) jobsWithoutTheirLeases() {
	for _, line := range []Run{{Key: "lost"}, {At: 8 * time.Second, Key: "unlocked"}} {
		line.TTL, line.Job = 30*time.Second, time.Minute
		d.add(line)

		line.At, line.Host = 10*time.Second, "b"
		d.add(line)
	}
	d.add(Command{At: 9 * time.Second, Verb: Unlock, Key: "unlocked"})

	for _, line := range []Run{{Key: "import"}, {Key: "payment", Attempts: 1, Fails: true}} {
		line.RunID, line.TTL, line.Job = d.runID(0), time.Minute, 10*time.Second
		d.add(line)

		line.At, line.Host = 30*time.Second, "b"
		d.add(line)
	}
}

// stopsAndReplacers targets long jobs with lockrun stop and with several --replace runs.
func (d *drawing) stopsAndReplacers() {
	d.add(Run{Job: 40 * time.Second, Stubborn: d.either(), TTL: 30 * time.Second})
	d.add(Command{At: pick(d.Rand, time.Second, d.upTo(time.Minute)), Verb: Stop})

	frozen := Mishap{Harm: Freeze, After: d.upTo(time.Second), For: 20 * time.Second}
	d.add(Run{At: 9 * time.Second, Replace: true, Job: 20 * time.Second, Mishap: pick(d.Rand, frozen, Mishap{})})
	d.add(Run{At: 9*time.Second + d.upTo(20*time.Second), Replace: true, Job: 20 * time.Second})
}

// newcomersAtAHandover starts runs just after a job ends, before its waiters can have noticed.
func (d *drawing) newcomersAtAHandover() {
	d.add(Run{Job: 5 * time.Second})
	d.add(Run{At: time.Second, Wait: time.Hour, Job: time.Second})
	d.add(Run{At: 2 * time.Second, Wait: time.Hour, Job: time.Second})

	for n := range 3 {
		d.add(Run{At: time.Duration(5+n)*time.Second + d.upTo(200*time.Millisecond), Wait: pick(d.Rand, 0, time.Hour)})
	}
}

// waitersInAnOutage starts waiters while the only store is down. The store may come back empty, and
// the key may be new.
func (d *drawing) waitersInAnOutage() {
	const ttl = 3 * time.Minute // the job ends before a heartbeat can detect the loss

	d.plan.Stores = d.plan.Stores[:1]
	if d.either() {
		d.add(Run{TTL: ttl, Job: 50 * time.Second})
	}
	d.add(Outage{At: time.Second, For: 17*time.Second + d.upTo(time.Second), Silent: d.either(), Loses: pick(d.Rand, 0, time.Minute, time.Minute)})

	for n := range 4 {
		d.add(Run{At: time.Duration(n+1) * 2500 * time.Millisecond, Host: d.host(), TTL: ttl, Wait: time.Hour, Job: time.Second})
	}
	d.add(Run{At: 5 * time.Second, Key: "web", TTL: ttl, Wait: 30 * time.Second})
}

// endWithoutALease lets a job exit on its own after its lease is gone, because the store lost the
// lease, lockrun alone was frozen, or --on-lost continue kept the job running through an outage.
func (d *drawing) endWithoutALease() {
	line := Run{RunID: d.runID(0), TTL: time.Minute, Standby: time.Hour, Job: 10 * time.Second, Fails: d.uses("fails"), Hooks: true}
	first := line

	switch d.IntN(3) {
	case 0:
		d.add(Outage{At: 3 * time.Second, For: d.upTo(3 * time.Second), Loses: time.Minute})
	case 1:
		first.Mishap = Mishap{Harm: Freeze, After: d.upTo(9 * time.Second), For: 70 * time.Second}
		line.At = 90 * time.Second
	default:
		first.Continues, first.Job = true, 80*time.Second
		d.add(Outage{At: 3 * time.Second, For: 3 * time.Minute, Silent: d.either()})
	}
	d.add(first)

	line.At, line.Host = line.At+time.Second, "b"
	d.add(line)
}

// crashWithUnusedSlot kills runs whose slots no later run takes over, because the later run has no
// attempt left or finds a lower slot free.
func (d *drawing) crashBesideARefusal() {
	death := Mishap{Harm: pick(d.Rand, Kill, KillLockrun), After: 2 * time.Second}

	payment := Run{Key: "web", RunID: d.runID(0), Attempts: 1, Standby: pick(d.Rand, 0, time.Hour), Job: 10 * time.Second}
	for i, at := range []time.Duration{0, time.Second, d.upTo(20 * time.Second), 30 * time.Second} {
		payment.At, payment.Mishap = at, Mishap{}
		if i == 0 {
			payment.Mishap = death
		}
		d.add(payment)
	}

	d.add(Run{Slots: 2, Job: 3 * time.Second})
	d.add(Run{At: time.Second, Slots: 2, Job: 10 * time.Second, Mishap: death})
	d.add(Run{At: 20 * time.Second, Slots: 2})

	if d.either() {
		d.doubtAboutAFullStore(10 * time.Minute)
	}
}

// settlingOnAFullStore starts a run with a dead host's run id while the store rejects writes. The
// run must repeatedly wait for a late report from the dead host, although nothing holds the key.
func (d *drawing) doubtAboutAFullStore(at time.Duration) {
	line := Run{At: at, Key: "web", RunID: d.runID(1), TTL: 10 * time.Second, Job: 10 * time.Second}

	dying := line
	dying.Mishap = Mishap{Harm: Kill, After: 2 * time.Second}
	d.add(dying)

	d.add(Outage{At: at + 5*time.Second, For: 5 * time.Minute, ReadOnly: true})

	line.At, line.Host, line.Wait = at+time.Minute, "b", pick(d.Rand, 0, 20*time.Second)
	d.add(line)
}
