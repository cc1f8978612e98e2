package sim

import "time"

// outageUntilDeadline adds an outage that ends just before a job would be stopped, an unreported
// lease would expire, or a waiting run would give up. The tick's job must still finish exactly
// once.
func (g *generator) outageUntilDeadline() {
	g.plan.Strict, g.plan.Sturdy = true, true
	g.keepStoresOfARecipe()
	g.plan.Stores = g.plan.Stores[:1]

	line := Run{Schedule: nightlyAtTwo, TTL: manualTTL, Standby: 2 * time.Hour, Job: 5 * time.Second}
	tick := cadenceOf(line.Schedule).first + day

	var from, deadline time.Duration // relative to the tick
	starts := []time.Duration{0, g.upTo(time.Second)}

	switch g.IntN(3) {
	case 0: // the outage begins just before the first heartbeat
		line.Job = 2 * line.TTL
		from, deadline = line.TTL/3-g.upTo(100*time.Millisecond), 49*time.Second
	case 1: // another host arrives when the lease would have expired
		from, deadline = line.Job-g.upTo(time.Second), line.TTL
		starts[1] += line.TTL
	default:
		line.Schedule = everyMinute
		from, deadline = -time.Second, time.Minute
	}

	o, margin := Outage{At: tick + from}, time.Second
	switch g.IntN(4) {
	case 0, 1:
		o.Says, margin = Login, 4*time.Second
	case 2:
		o.Silent = true
	}
	o.For = deadline - from - margin - g.upTo(500*time.Millisecond)
	g.add(o)

	for i, host := range []string{"", "b"} {
		line.At, line.Host = tick+starts[i], host
		g.add(line)
	}
}
