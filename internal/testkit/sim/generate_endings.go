package sim

import "time"

// This file generates what can go wrong at a job's end.

// obligingJobs makes some of the jobs that receive SIGTERM exit 0. It draws no random numbers, so
// the rest of the plan does not depend on it.
func (g *generator) obligingJobs() {
	for i, step := range g.plan.Steps {
		r, isRun := step.(Run)
		if !isRun || r.Mishap.Harm != Term || r.Stubborn || r.Script {
			continue
		}

		n := g.plan.Seed/kindsOfPlans + uint64(i)
		r.Obliging, r.Trusts = n%2 == 0, n%6 < 2 && !g.plan.Strict
		g.plan.Steps[i] = r
	}
}

// outageAtRelease adds a job with a long TTL whose store is down when the job ends, and a run that
// needs the key soon after the outage.
func (g *generator) outageAtRelease() {
	if g.plan.Seed%kindsOfPlans != 4 || g.plan.Seed/kindsOfPlans%3 != 2 {
		return
	}

	line := Run{At: g.from + g.busy, Key: "long", TTL: 10 * time.Minute, Job: 2 * time.Second, Fails: g.IntN(4) == 0}
	if g.IntN(4) == 0 {
		line.With = "longer"
	}
	g.add(line)

	o := Outage{At: line.At + 1500*time.Millisecond, Store: g.IntN(len(g.plan.Stores)), For: 6*time.Second + g.upTo(20*time.Second)}
	if o.Silent = g.either(); g.IntN(3) == 0 {
		o = g.withStoreError(o)
	} else if o.Silent && g.plan.Seed/kindsOfPlans%6 == 2 { // long enough for several timeouts
		o.For *= 40
	}
	g.add(o)

	line.At, line.Host = o.At+o.For+pick(g.Rand, 20*time.Second, 3*time.Minute), g.host()
	g.add(line)
}
