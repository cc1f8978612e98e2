package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// severalKeys adds runs that lock the same three keys in any order, along with single-key runs, old
// hosts and operator commands.
func (g *generator) severalKeys() {
	resources := []string{defaultKey, "web", "cdn"}
	g.odds["wait"] = pick(g.Rand, 40, 90, 100, 100)
	g.odds["other key"], g.odds["tick"], g.odds["no run id"] = 0, 0, pick(g.Rand, 0, 50, 100)
	g.ticks = false

	for n := range 3 + g.IntN(7) {
		g.Shuffle(len(resources), func(i, j int) { resources[i], resources[j] = resources[j], resources[i] })
		keys := slices.Clone(resources[:pick(g.Rand, 1, 2, 2, 3, 3)])
		if g.uses("keys of jobs") {
			keys = slices.Insert(keys, 0, fmt.Sprint("job", n%2))
		}
		if len(keys) > 1 && g.uses("slots") {
			keys[1] += "=2"
		}

		r := g.run()
		r.Key, r.With = keys[0], strings.Join(keys[1:], " ")
		g.add(r)
	}

	for range pick(g.Rand, 0, 0, 1, 2) {
		c := Command{At: g.moment(), Key: pick(g.Rand, resources...), Verb: pick(g.Rand, Pause, Stop, Unlock), Mishap: g.mishap()}
		if c.Verb == Pause {
			c.For = g.upTo(10 * time.Second)
		}
		g.add(c)
	}

	if g.IntN(4) == 0 {
		g.movingWaiter()
	}
}

// movingWaiter adds a run that must move from one key's queue to another key's queue, in which a
// later run is already waiting.
func (g *generator) movingWaiter() {
	at, first := g.moment(), 4*time.Second+g.upTo(4*time.Second)

	g.add(Run{At: at, Key: "left", Job: first})
	g.add(Run{At: at + time.Second, Key: "left", With: "right", Wait: time.Hour, Job: g.upTo(time.Second)})
	g.add(Run{At: at + 2*time.Second, Key: "right", Job: first + g.upTo(8*time.Second)})
	g.add(Run{At: at + 3*time.Second, Key: "right", With: "left", Wait: time.Hour, Job: g.upTo(time.Second)})
}
