package sim

import "time"

// crontab adds three hosts that run one scheduled job, and leaves some ticks without any run.
func (g *generator) crontab() {
	const every = 10 * time.Second

	ticks := 5 + g.IntN(8)
	g.from, g.busy = every, time.Duration(ticks)*every
	g.odds["catch-up"] = pick(g.Rand, 0, 30, 100, 100)

	line := Run{Schedule: everyTenSeconds, Slots: pick(g.Rand, 0, 0, 0, 2), Wait: pick(g.Rand, 0, 0, 4*time.Second, time.Minute)}
	if len(g.plan.Stores) == 1 {
		line.Attempts = pick(g.Rand, 0, 0, 0, 1, 2)
	}

	if g.IntN(4) == 0 {
		line.Standby = time.Minute
	}

	for n := 1; n <= ticks; n++ {
		if n > 1 && g.IntN(3) == 0 {
			n += g.IntN(3)
			continue
		}

		tick := time.Duration(n)*every - g.plan.Stores[0].Offset%every
		for _, host := range []string{"", "b", "c"}[g.IntN(3):] {
			g.add(g.start(line, host, tick+g.upTo(pick(g.Rand, 5*time.Millisecond, time.Second))))
		}
	}

	if g.IntN(3) == 0 {
		g.crashAfterNextTick(time.Duration(ticks+3)*every - g.plan.Stores[0].Offset%every)
	}

	for range pick(g.Rand, 0, 1, 3) {
		r := g.start(line, g.host(), g.moment())
		if g.either() { // a backfill, perhaps from before the first run
			tick := epoch.Add(r.At + g.plan.Stores[0].Offset - g.upTo(time.Minute)).Truncate(every)
			r.RunID, r.CatchUp = tick.Format(time.RFC3339), 0
		}
		g.add(r)
	}

	for range pick(g.Rand, 0, 1, 2) {
		c := Command{At: g.moment(), Verb: Pause, For: g.upTo(4 * every), All: g.either()}
		if g.IntN(3) == 0 {
			c = g.command()
		}
		g.add(c)
	}
}

// crashAfterNextTick adds a run that dies after the next tick's run has started. That next run
// either waits with --catch-up, or runs in another slot while a standby waits.
func (g *generator) crashAfterNextTick(tick time.Duration) {
	const every = 10 * time.Second

	dying := Run{At: tick + g.upTo(time.Second), Schedule: everyTenSeconds, Job: 3 * every,
		Mishap: Mishap{Harm: pick(g.Rand, Kill, KillLockrun), After: every + g.upTo(5*time.Second)}}
	next := Run{At: tick + every + g.upTo(time.Second), Host: "b", Schedule: everyTenSeconds}

	if g.either() {
		next.CatchUp, next.Wait = pick(g.Rand, every, time.Hour), time.Minute
	} else {
		dying.Slots, next.Slots = 2, 2
		g.add(Run{At: dying.At + time.Second, Host: "c", Schedule: everyTenSeconds, Slots: 2, Standby: time.Minute})
	}

	g.add(dying)
	g.add(next)
}

// start returns one invocation of a crontab line.
func (g *generator) start(line Run, host string, at time.Duration) Run {
	r := line
	r.At, r.Host, r.Mishap = at, host, g.mishap()
	r.Job = pick(g.Rand, 0, 0, g.upTo(time.Second), g.upTo(time.Second), g.upTo(3*time.Second))
	r.Fails = g.uses("fails")

	if g.uses("long runs") && g.IntN(4) == 0 {
		r.Job = g.upTo(25 * time.Second)
	}
	if g.uses("catch-up") {
		r.CatchUp = pick(g.Rand, 4*time.Second, 10*time.Second, 25*time.Second, time.Hour, time.Hour)
	}
	return r
}
