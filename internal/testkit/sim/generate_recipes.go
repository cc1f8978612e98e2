package sim

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// Users paste documented command lines rather than combine forty options, so this file generates
// runs with exactly the command lines that lockrun recommends.

// recipe is a documented command line. TestRecipesAreAsWritten compares each recipe with its
// source.
type recipe struct {
	source       string   // a path in the repository
	linePrefixes []string // the start of each line in source that has the command's options
	line         Run

	converts  bool          // lockrun crontab writes the command line, for any schedule
	secondary time.Duration // the start delay of all hosts but the first
	sturdy    bool          // documented to lose no run to one ordinary event
	atBoot    bool          // hosts also start it between ticks
}

var recipes = []recipe{
	{source: "docs/cron.md", linePrefixes: []string{"lockrun -b prod --key nightly"}, sturdy: true,
		line: Run{Schedule: nightlyAtTwo, TTL: 10 * time.Minute, Standby: 2 * time.Hour}},
	{source: "README.md", linePrefixes: []string{"lockrun crontab --adopt"}, converts: true, sturdy: true,
		line: Run{TTL: 10 * time.Minute, Wait: 30 * time.Second, Standby: 2 * time.Hour}},
	{source: "README.md", linePrefixes: []string{"/usr/local/bin/lockrun -b "},
		line: Run{Schedule: nightlyAtTwo, TTL: 10 * time.Minute}},
	{converts: true, // without any option
		line: Run{Wait: 30 * time.Second, Standby: 30 * time.Second}},
	{source: "examples/ansible/jobs.cron", linePrefixes: []string{"lockrun: defaults", "lockrun: --key invoices"}, converts: true, sturdy: true,
		line: Run{TTL: 10 * time.Minute, Wait: 30 * time.Second, Standby: 2 * time.Hour, Attempts: 1}},

	{source: "examples/jobs.cron", linePrefixes: []string{"lockrun: defaults", "lockrun: --key order-reconcile"}, converts: true, sturdy: true,
		line: Run{TTL: 10 * time.Minute, Wait: 30 * time.Second, Standby: 2 * time.Hour}},
	{source: "examples/primary/secondary.cron", linePrefixes: []string{"lockrun -b prod"}, secondary: 20 * time.Second,
		line: Run{Schedule: nightlyAtOne, TTL: 10 * time.Minute, Standby: 2 * time.Hour}},
	{source: "examples/catch-up/crontab", linePrefixes: []string{"lockrun -b prod"}, atBoot: true,
		line: Run{Schedule: nightlyAtOne, CatchUp: 7 * day, TTL: 10 * time.Minute, Wait: 15 * time.Minute}},
	{source: "examples/systemd/order-reconcile.service", linePrefixes: []string{"lockrun -b prod"},
		line: Run{Schedule: everyFiveMinutes, TTL: 3 * time.Minute, Grace: 20 * time.Second}},
	{source: "examples/kubernetes/cronjob.yaml", linePrefixes: []string{"args: ["},
		line: Run{Schedule: nightlyAtHalfPastTwo, TTL: 10 * time.Minute, Wait: 15 * time.Minute, Grace: 30 * time.Second}},
	{source: "examples/chain.sh", linePrefixes: []string{"lockrun --key"},
		line: Run{RunID: "day", TTL: 10 * time.Minute, Wait: 6 * time.Hour, Attempts: 3}},
}

// outagesAtTheEnd are shorter than a lease, longer than a lease, longer than two minutes, and an
// hour.
var outagesAtTheEnd = []time.Duration{10 * time.Second, 70 * time.Second, 300 * time.Second, time.Hour}

// recipe adds three hosts that run one recipe, and an outage around the end of the second job.
// Successive seeds cycle through all combinations of recipe and outage length.
func (g *generator) recipe() {
	turn := int(g.plan.Seed / kindsOfPlans / 2)
	r, down := recipes[turn%len(recipes)], outagesAtTheEnd[turn/len(recipes)%len(outagesAtTheEnd)]

	g.plan.Strict = true
	g.keepStoresOfARecipe()

	line := r.line
	line.Job = pick(g.Rand, 2*time.Second, 25*time.Second, 45*time.Second, 100*time.Second)
	if line.TTL == 0 {
		line.TTL = manualTTL
	}
	if r.converts {
		line.Schedule = pick(g.Rand, everyMinute, everyFiveMinutes, nightlyAtTwo)
	}

	c := cadence{every: day} // a recipe without a schedule uses the date as its run id
	if line.Schedule != "" {
		c = cadenceOf(line.Schedule)
	}

	second := c.first + 2*c.every
	outage := g.outageAround(second+line.Job, down)
	switch kind := g.IntN(4); {
	case down == 300*time.Second && line.Standby >= time.Hour && g.either(): // standbys must give up on a persistent error
		g.add(Outage{At: outage.At, For: down, Says: Certificate})
	case kind == 0:
		g.restart(outage)
	case kind == 1:
		down = min(down, 5*time.Minute) // clients retry every second, which is slow to simulate
		outage.For = down
		g.add(g.withStoreError(outage))
	default:
		g.add(outage)
	}
	g.from, g.busy = second, line.Job+down

	for tick := second - c.every; tick < outage.At+down+2*c.every; tick += c.every {
		g.startHosts(r, line, tick, tick == second)
	}
	for range pick(g.Rand, 0, 0, 1, 3) {
		g.add(g.command())
	}
	if r.atBoot {
		line.At, line.Host = pick(g.Rand, g.moment(), outage.At+down+g.upTo(3*time.Second)), g.host()
		g.add(line)
	}
}

// keepStoresOfARecipe removes the fallback store, which no recipe uses, and synchronizes the
// stores' clocks as NTP would.
func (g *generator) keepStoresOfARecipe() {
	g.plan.Stores = slices.DeleteFunc(g.plan.Stores, func(s Store) bool { return s.Role == storeset.Fallback })
	for i := range g.plan.Stores {
		g.plan.Stores[i].Offset, g.plan.Stores[i].Drift = 0, 0
	}
}

// outageAround returns an outage that begins shortly before end, so that a job that ends at that
// time usually still has its lease.
func (g *generator) outageAround(end, length time.Duration) Outage {
	o := Outage{At: end - g.upTo(pick(g.Rand, time.Second, 20*time.Second, 20*time.Second, time.Minute)), For: length}
	o.Store = pick(g.Rand, 0, 0, g.IntN(len(g.plan.Stores)))

	// Clients retry far more often if a store refuses connections immediately, and each hour of
	// such an outage takes a second to simulate.
	o.Silent = g.either() || (length >= time.Hour && g.IntN(4) > 0)
	return o
}

// startHosts starts line on each host. Jobs fail and hosts have their own faults only if unlucky is
// set.
func (g *generator) startHosts(r recipe, line Run, tick time.Duration, unlucky bool) {
	if line.RunID != "" {
		line.RunID = nameOf(tick)[:len(time.DateOnly)]
	}

	for _, host := range []string{"", "b", "c"} {
		start := line
		start.At, start.Host = tick+g.upTo(pick(g.Rand, 20*time.Millisecond, time.Second)), host
		if host != "" {
			start.At += r.secondary
		}

		if unlucky && g.IntN(6) == 0 {
			start.Fails = g.either()
			start.Mishap = Mishap{Harm: pick(g.Rand, "", Kill, KillLockrun, Term), After: g.upTo(2 * line.Job)}
			if start.Mishap.Harm == "" {
				start.Mishap.Harm, start.Mishap.For = Cut, g.upTo(3*time.Minute)
			}
		}
		if unlucky && g.uses("flaky") {
			start.Mishap.Flaky = pick(g.Rand, 5, 20, 40)
		}
		g.add(start)
	}
}
