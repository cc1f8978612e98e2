package sim

import "time"

// maintenance adds overlapping pauses of all kinds. The runs
// have no run ids, because done-marks would keep their keys from becoming idle.
func (g *generator) maintenance() {
	g.busy = pick(g.Rand, time.Second, 10*time.Second, 20*time.Second)

	for _, key := range []string{"", "web"} {
		if g.IntN(4) > 0 {
			g.add(Run{Key: key})
		}
	}
	g.from = time.Minute

	for range 1 + g.IntN(8) {
		r := Run{At: g.moment(), Host: g.host(), Key: g.key(), Job: g.upTo(4 * time.Second), Mishap: g.mishap()}
		if g.uses("wait") {
			r.Wait = pick(g.Rand, g.upTo(5*time.Second), time.Minute)
		}
		if g.uses("lock delay") {
			r.Delay = g.upTo(20 * time.Second)
		}
		g.add(r)
	}

	for range 2 + g.IntN(5) {
		c := Command{At: g.moment(), Host: g.host(), Verb: pick(g.Rand, Pause, Pause, Resume), Mishap: g.mishap()}
		if c.All = g.IntN(3) > 0; c.All {
			c.Prefix = pick(g.Rand, "", "d")
		}
		if c.Verb == Pause && g.either() {
			c.For = g.upTo(5 * time.Second)
		}
		g.add(c)
	}

	if g.either() {
		g.add(Command{At: g.moment() + 10*time.Second, Verb: Prune, For: 30 * time.Second})
	}
}
