package sim

import (
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// crowdOrIncidents gives a quarter of its seeds a series of incidents, each with its own keys and at
// its own time.
func (g *generator) crowdOrIncidents() {
	if g.plan.Seed/kindsOfPlans%4 != 0 {
		g.crowd()
		return
	}

	second := g.store()
	second.Role = pick(g.Rand, storeset.Fallback, storeset.Fallback, storeset.Record)
	second.Local = second.Role == storeset.Fallback
	g.plan.Stores = []Store{g.plan.Stores[0], second}[:pick(g.Rand, 1, 2, 2)]

	g.waitersAtTheirLimits()
	if !g.fallsBack() {
		g.lossAfterLeavingTheQueue(5 * time.Minute)
		g.stallAtTheEndOfAShortLease(10 * time.Minute)
		g.lateStandbyInALockout(15 * time.Minute)
		g.lossOfAPayment(25 * time.Minute)
		g.stallBeforeAPromotion(40 * time.Minute)
		g.paymentDueInAStall(time.Hour)
	}
	g.pauseAfterAMissedTick()
}

func (g *generator) fallsBack() bool {
	return len(g.plan.Stores) > 1 && g.plan.Stores[1].Role == storeset.Fallback
}

// waitersAtTheirLimits lets runs with --on-unavailable reach their limits during an outage, in some
// cases while a request hangs. What blocks them outlasts those limits.
func (g *generator) waitersAtTheirLimits() {
	const ttl = 10 * time.Minute

	g.add(Run{TTL: ttl, Job: 2 * time.Minute})
	g.add(Run{Key: "short", TTL: 12 * time.Second, Job: time.Minute})
	g.add(Run{Key: "held", Hold: 2 * time.Minute})
	g.add(Run{Key: "delayed", Delay: 2 * time.Minute, Job: time.Minute, Mishap: Mishap{Harm: Kill, After: 2 * time.Second}})
	g.add(Outage{At: 6 * time.Second, For: 90 * time.Second, Silent: g.IntN(4) > 0})

	for _, line := range []Run{{}, {}, {}, {Key: "short", With: defaultKey}, {Key: "held"}, {Key: "delayed"}} {
		line.At, line.Host, line.Anyway, line.Wait = 2*time.Second+g.upTo(time.Second), "b", true, 5*time.Second+g.upTo(40*time.Second)
		g.add(line)
	}
}

// lossAfterLeavingTheQueue makes the store lose a lease during an outage that outlasts the --wait of
// a standby for another run id. With several stores, the standby then leaves the queue.
func (g *generator) lossAfterLeavingTheQueue(at time.Duration) {
	g.add(Run{At: at, Key: "lost", TTL: 10 * time.Minute, Job: 2 * time.Minute})
	g.add(Run{At: at + 2*time.Second, Host: "b", Key: "lost", RunID: g.runID(0), Wait: 10 * time.Second, Standby: time.Hour})
	g.add(Outage{At: at + 6*time.Second, For: 20*time.Second + g.upTo(20*time.Second), Silent: g.either(), Loses: time.Minute})
}

// stallAtTheEndOfAShortLease drops requests for up to two seconds as a job ends. A standby
// is frozen in that time, and so does not notice the outage.
func (g *generator) stallAtTheEndOfAShortLease(at time.Duration) {
	line := Run{At: at, Key: "brief", RunID: g.runID(0), TTL: 5 * time.Second, Job: 1200 * time.Millisecond}
	g.add(line)
	g.add(Outage{At: at + line.Job - 100*time.Millisecond, For: time.Second + g.upTo(time.Second), Silent: true})

	line.At, line.Host, line.Standby = at+300*time.Millisecond, "b", time.Hour
	line.Mishap = Mishap{Harm: Freeze, After: 700 * time.Millisecond, For: 2500 * time.Millisecond}
	g.add(line)
}

// lateStandbyInALockout rejects the password when a job ends. The waiting host is rejected at
// another time than the holder, so the two authenticate again at different times.
func (g *generator) lateStandbyInALockout(at time.Duration) {
	line := Run{At: at, Key: "locked out", RunID: g.runID(0), TTL: time.Minute, Wait: 30 * time.Second, Standby: 30 * time.Second, Job: 5 * time.Second}
	late, lasts := 35*time.Second, 135*time.Second // the holder's third attempt is rejected too

	if g.either() { // the second host authenticates just before the holder, and just before its limit
		line.Wait, line.Standby = 112*time.Second, 0
		late, lasts = time.Second, 95*time.Second
	}

	g.add(line)
	g.add(Outage{At: at + 4*time.Second, For: lasts + g.upTo(5*time.Second), Says: Login})

	line.At, line.Host = at+late, "b"
	g.add(line)
}

// lossOfAPayment makes the store lose a lease whose holder never reports, while others wait for the
// same run id. A late host then requests that run id too.
func (g *generator) lossOfAPayment(at time.Duration) {
	line := Run{At: at, Key: "payment", RunID: g.runID(0), TTL: time.Minute, Attempts: pick(g.Rand, 1, 1, 2), Job: time.Minute,
		Mishap: Mishap{Harm: Kill, After: 11 * time.Second}}
	g.add(line)
	g.add(Outage{At: at + 10*time.Second, For: 2*time.Second + g.upTo(time.Minute), Silent: g.either(), Loses: time.Minute})

	line.Mishap, line.Standby = Mishap{}, time.Hour
	for _, line.Host = range []string{"b", "c"} {
		line.At = at + 2*time.Second + g.upTo(time.Second)
		g.add(line)
	}

	line.At = at + 10*time.Minute
	g.add(line)
}

// stallBeforeAPromotion stalls replication while a job ends, and then promotes the replica, which
// lacks the writes of that period. Another host then starts the same run id.
func (g *generator) stallBeforeAPromotion(at time.Duration) {
	g.plan.Stores[0].Replicated = true

	line := Run{At: at, Key: "replicated", RunID: g.runID(0), TTL: 10 * time.Minute, Standby: time.Hour, Job: 10 * time.Second}
	stall := Outage{At: at + 5*time.Second, For: 20*time.Second + g.upTo(time.Minute), ReadOnly: true, Stalls: true}
	g.add(line)
	g.add(stall)
	g.add(Outage{At: stall.At + stall.For, For: g.upTo(5 * time.Second), Loses: stall.For})

	line.At, line.Host = stall.At+stall.For+g.upTo(time.Minute), "b"
	g.add(line)
}

// paymentDueInAStall starts a payment on three to five hosts while replication is stalled, and then
// promotes the replica. One host's grant is visible to the others, but is never acknowledged.
func (g *generator) paymentDueInAStall(at time.Duration) {
	g.plan.Stores[0].Replicated = true

	stall := Outage{At: at, For: 10*time.Second + g.upTo(30*time.Second), ReadOnly: true, Stalls: true}
	g.add(stall)
	g.add(Outage{At: stall.At + stall.For, For: g.upTo(5 * time.Second), Loses: stall.For})

	line := Run{At: at + time.Second, Key: "due", RunID: g.runID(0), Attempts: 1, Standby: 2 * time.Hour,
		TTL: pick(g.Rand, time.Minute, 10*time.Minute), Job: pick(g.Rand, time.Second, 2*time.Minute)}
	for _, line.Host = range []string{"a", "b", "c", "d", "e"}[:3+g.IntN(3)] {
		g.add(line)
	}
}

// pauseAfterAMissedTick starts a run with --catch-up during a pause that began after its tick. The
// next tick must catch up on the missed one.
func (g *generator) pauseAfterAMissedTick() {
	line := Run{Key: "nightly", Schedule: nightlyAtTwo, CatchUp: 7 * day}
	first := cadenceOf(line.Schedule).first - g.plan.Stores[0].Offset%day
	missed := first + day

	g.add(Command{At: missed + 10*time.Minute, Verb: Pause, Key: line.Key})
	g.add(Command{At: missed + time.Hour, Verb: Resume, Key: line.Key})

	for _, line.At = range []time.Duration{first + 5*time.Minute, missed + 11*time.Minute + g.upTo(40*time.Minute), missed + day + 5*time.Minute} {
		g.add(line)
	}
}
