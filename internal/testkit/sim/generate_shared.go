package sim

import "time"

func (g *generator) severalKeysOrSharedKey() {
	if g.plan.Seed/kindsOfPlans%4 == 3 {
		g.standbysAtASharedKey()
	} else {
		g.severalKeys()
	}
}

// standbysAtASharedKey starts one tick on several hosts so close together that they meet each
// other's provisional leases. The shared key is unavailable for minutes, either from the start or
// from the moment at which the tick's first attempt is interrupted.
func (g *generator) standbysAtASharedKey() {
	const begins, busyFor = 10 * time.Second, 2 * time.Minute
	g.from, g.busy = begins, 5*time.Second

	line := Run{At: begins, Key: "poll", With: pick(g.Rand, "shop", "shop", "shop=2"), RunID: g.runID(0),
		Wait: pick(g.Rand, 0, g.upTo(5*time.Second), 30*time.Second), Standby: time.Hour, Job: 10 * time.Second}
	if g.IntN(4) == 0 {
		line.RunID, line.Schedule, line.CatchUp = "", everyMinute, pick(g.Rand, 0, 5*time.Minute)
	}
	nightly := Run{At: time.Second, Key: "shop", TTL: time.Minute, Wait: time.Hour, Job: busyFor}

	first := line
	switch g.IntN(5) {
	case 0:
		g.add(nightly)
	case 1:
		g.add(Command{At: time.Second, Verb: Pause, Key: "shop"})
		g.add(Run{TTL: time.Minute, Job: busyFor}) // pauses are lifted once all jobs have ended
	default:
		first.Mishap = Mishap{Harm: pick(g.Rand, Term, Term, KillLockrun, Kill), After: 300*time.Millisecond + g.upTo(3*time.Second)}
		nightly.At = begins + 250*time.Millisecond
		g.add(nightly)
	}
	g.add(first)

	roundTrip := 2 * max(g.plan.Stores[0].Latency, time.Millisecond)
	for _, host := range []string{"b", "c", "d", "e"}[:1+g.IntN(4)] {
		line.At, line.Host = begins+g.upTo(2*roundTrip), host
		g.add(line)
	}
}
