package sim

import "time"

// crowdOrLockDelay spends a quarter of its seeds on a lock delay race that crowd generates too
// rarely.
func (g *generator) crowdOrLockDelay() {
	if g.plan.Seed/kindsOfPlans%4 == 0 {
		g.waiterAtALockDelay()
	} else {
		g.crowd()
	}
}

// waiterAtALockDelay interrupts a job with a lock delay a few renewals after its start, while a
// waiter is ready to take the key as early as possible.
func (g *generator) waiterAtALockDelay() {
	mishap := Mishap{Harm: pick(g.Rand, Kill, KillLockrun, KillLockrun, Term, Cut), After: g.upTo(20 * time.Second), For: time.Minute}
	delay := pick(g.Rand, g.upTo(5*time.Second), 10*time.Second+g.upTo(20*time.Second))

	g.add(Run{Job: 30 * time.Second, Delay: delay, Mishap: mishap})
	g.add(Run{At: time.Second, Host: g.host(), Wait: time.Hour})
}
