package sim

import "time"

// crowdOrLockDelay spends a quarter of its seeds on a lock delay race that crowd generates too
// rarely.
func (d *drawing) crowdOrLockDelay() {
	if d.plan.Seed/kindsOfPlans%4 == 0 {
		d.waiterAtALockDelay()
	} else {
		d.crowd()
	}
}

// waiterAtALockDelay interrupts a job with a lock delay a few renewals after its start, while a
// waiter is ready to take the key as early as possible.
func (d *drawing) waiterAtALockDelay() {
	mishap := Mishap{Harm: pick(d.Rand, Kill, KillLockrun, KillLockrun, Term, Cut), After: d.upTo(20 * time.Second), For: time.Minute}
	delay := pick(d.Rand, d.upTo(5*time.Second), 10*time.Second+d.upTo(20*time.Second))

	d.add(Run{Job: 30 * time.Second, Delay: delay, Mishap: mishap})
	d.add(Run{At: time.Second, Host: d.host(), Wait: time.Hour})
}
