package sim

import "time"

// maintenance adds overlapping pauses of all kinds, in a fleet that may include old hosts. The runs
// have no run ids, because done-marks would keep their keys from becoming idle.
func (d *drawing) maintenance() {
	d.busy = pick(d.Rand, time.Second, 10*time.Second, 20*time.Second)
	mixed := d.either()

	for _, key := range []string{"", "web"} {
		if d.IntN(4) > 0 {
			d.add(Run{Key: key})
		}
	}
	d.from = time.Minute

	for range 1 + d.IntN(8) {
		r := Run{At: d.moment(), Host: d.host(), Key: d.key(), Job: d.upTo(4 * time.Second), Mishap: d.mishap()}
		r.Old = mixed && d.either()
		if !r.Old && d.uses("wait") {
			r.Wait = pick(d.Rand, d.upTo(5*time.Second), time.Minute)
		}
		if !r.Old && d.uses("lock delay") {
			r.Delay = d.upTo(20 * time.Second)
		}
		d.add(r)
	}

	for range 2 + d.IntN(5) {
		c := Command{At: d.moment(), Host: d.host(), Verb: pick(d.Rand, Pause, Pause, Resume), Mishap: d.mishap()}
		if c.All = d.IntN(3) > 0; c.All {
			c.Prefix = pick(d.Rand, "", "d")
		}
		if c.Verb == Pause && d.either() {
			c.For = d.upTo(5 * time.Second)
		}
		d.add(c)
	}

	if d.either() {
		d.add(Command{At: d.moment() + 10*time.Second, Verb: Prune, For: 30 * time.Second})
	}
}
