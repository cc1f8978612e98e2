package sim

import "time"

// crontab adds three hosts that run one scheduled job, and leaves some ticks without any run.
func (d *drawing) crontab() {
	const every = 10 * time.Second

	ticks := 5 + d.IntN(8)
	d.from, d.busy = every, time.Duration(ticks)*every
	d.odds["catch-up"] = pick(d.Rand, 0, 30, 100, 100)

	line := Run{Schedule: everyTenSeconds, Slots: pick(d.Rand, 0, 0, 0, 2), Wait: pick(d.Rand, 0, 0, 4*time.Second, time.Minute)}
	if len(d.plan.Stores) == 1 {
		line.Attempts = pick(d.Rand, 0, 0, 0, 1, 2)
	}

	if d.IntN(4) == 0 {
		line.Standby = time.Minute
	}

	for n := 1; n <= ticks; n++ {
		if n > 1 && d.IntN(3) == 0 {
			n += d.IntN(3)
			continue
		}

		tick := time.Duration(n)*every - d.plan.Stores[0].Offset%every
		for _, host := range []string{"", "b", "c"}[d.IntN(3):] {
			d.add(d.start(line, host, tick+d.upTo(pick(d.Rand, 5*time.Millisecond, time.Second))))
		}
	}

	if d.IntN(3) == 0 {
		d.crashAfterNextTick(time.Duration(ticks+3)*every - d.plan.Stores[0].Offset%every)
	}

	for range pick(d.Rand, 0, 1, 3) {
		r := d.start(line, d.host(), d.moment())
		if d.either() { // a backfill, perhaps from before the first run
			tick := epoch.Add(r.At + d.plan.Stores[0].Offset - d.upTo(time.Minute)).Truncate(every)
			r.RunID, r.CatchUp = tick.Format(time.RFC3339), 0
		}
		d.add(r)
	}

	for range pick(d.Rand, 0, 1, 2) {
		c := Command{At: d.moment(), Verb: Pause, For: d.upTo(4 * every), All: d.either()}
		if d.IntN(3) == 0 {
			c = d.command()
		}
		d.add(c)
	}
}

// crashAfterNextTick adds a run that dies after the next tick's run has started. That next run
// either waits with --catch-up, or runs in another slot while a standby waits.
func (d *drawing) crashAfterNextTick(tick time.Duration) {
	const every = 10 * time.Second

	dying := Run{At: tick + d.upTo(time.Second), Schedule: everyTenSeconds, Job: 3 * every,
		Mishap: Mishap{Harm: pick(d.Rand, Kill, KillLockrun), After: every + d.upTo(5*time.Second)}}
	next := Run{At: tick + every + d.upTo(time.Second), Host: "b", Schedule: everyTenSeconds}

	if d.either() {
		next.CatchUp, next.Wait = pick(d.Rand, every, time.Hour), time.Minute
	} else {
		dying.Slots, next.Slots = 2, 2
		d.add(Run{At: dying.At + time.Second, Host: "c", Schedule: everyTenSeconds, Slots: 2, Standby: time.Minute})
	}

	d.add(dying)
	d.add(next)
}

// start returns one invocation of a crontab line.
func (d *drawing) start(line Run, host string, at time.Duration) Run {
	r := line
	r.At, r.Host, r.Mishap = at, host, d.mishap()
	r.Job = pick(d.Rand, 0, 0, d.upTo(time.Second), d.upTo(time.Second), d.upTo(3*time.Second))
	r.Fails = d.uses("fails")

	if d.uses("long runs") && d.IntN(4) == 0 {
		r.Job = d.upTo(25 * time.Second)
	}
	if d.uses("catch-up") {
		r.CatchUp = pick(d.Rand, 4*time.Second, 10*time.Second, 25*time.Second, time.Hour, time.Hour)
	}
	return r
}
