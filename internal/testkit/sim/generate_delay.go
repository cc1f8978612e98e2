package sim

import "time"

// crowdOrLockDelay gives a quarter of its seeds to a close call that a crowd meets too rarely.
func (d *drawing) crowdOrLockDelay() {
	if d.plan.Seed/kindsOfPlans%4 == 0 {
		d.waiterAtALockDelay()
	} else {
		d.crowd()
	}
}

// waiterAtALockDelay cuts a job with a lock delay short, some renewals after its start. A waiter is there to take the key
// at the first moment that it can.
func (d *drawing) waiterAtALockDelay() {
	mishap := Mishap{Harm: pick(d.Rand, Kill, KillLockrun, KillLockrun, Term, Cut), After: d.upTo(20 * time.Second), For: time.Minute}
	delay := pick(d.Rand, d.upTo(5*time.Second), 10*time.Second+d.upTo(20*time.Second))

	d.add(Run{Job: 30 * time.Second, Delay: delay, Mishap: mishap})
	d.add(Run{At: time.Second, Host: d.host(), Wait: time.Hour})
}
