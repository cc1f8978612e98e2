package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// severalKeys adds runs that lock the same three keys in any order, along with single-key runs, old
// hosts and operator commands.
func (d *drawing) severalKeys() {
	resources := []string{defaultKey, "web", "cdn"}
	mixed := d.IntN(4) == 0
	d.odds["wait"] = pick(d.Rand, 40, 90, 100, 100)
	d.odds["other key"], d.odds["tick"], d.odds["no run id"] = 0, 0, pick(d.Rand, 0, 50, 100)
	d.ticks = false

	for n := range 3 + d.IntN(7) {
		d.Shuffle(len(resources), func(i, j int) { resources[i], resources[j] = resources[j], resources[i] })
		keys := slices.Clone(resources[:pick(d.Rand, 1, 2, 2, 3, 3)])
		if d.uses("keys of jobs") {
			keys = slices.Insert(keys, 0, fmt.Sprint("job", n%2))
		}
		if len(keys) > 1 && d.uses("slots") {
			keys[1] += "=2"
		}

		r := d.run()
		r.Key, r.With = keys[0], strings.Join(keys[1:], " ")
		if mixed && d.IntN(3) == 0 {
			r = Run{At: r.At, Host: r.Host, Key: resources[0], Job: r.Job, Mishap: r.Mishap, Old: true}
		}
		d.add(r)
	}

	for range pick(d.Rand, 0, 0, 1, 2) {
		c := Command{At: d.moment(), Key: pick(d.Rand, resources...), Verb: pick(d.Rand, Pause, Stop, Unlock), Mishap: d.mishap()}
		if c.Verb == Pause {
			c.For = d.upTo(10 * time.Second)
		}
		d.add(c)
	}

	if d.IntN(4) == 0 {
		d.movingWaiter()
	}
}

// movingWaiter adds a run that must move from one key's queue to another key's queue, in which a
// later run is already waiting.
func (d *drawing) movingWaiter() {
	at, first := d.moment(), 4*time.Second+d.upTo(4*time.Second)

	d.add(Run{At: at, Key: "left", Job: first})
	d.add(Run{At: at + time.Second, Key: "left", With: "right", Wait: time.Hour, Job: d.upTo(time.Second)})
	d.add(Run{At: at + 2*time.Second, Key: "right", Job: first + d.upTo(8*time.Second)})
	d.add(Run{At: at + 3*time.Second, Key: "right", With: "left", Wait: time.Hour, Job: d.upTo(time.Second)})
}
