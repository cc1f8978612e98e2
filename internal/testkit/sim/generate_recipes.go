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
	source string   // a path in the repository
	marks  []string // the start of each line in source that has the command's options
	line   Run

	converts  bool          // lockrun crontab writes the command line, for any schedule
	secondary time.Duration // the start delay of all hosts but the first
	sturdy    bool          // documented to lose no run to one ordinary event
	atBoot    bool          // hosts also start it between ticks
}

var recipes = []recipe{
	{source: "docs/cron.md", marks: []string{"lockrun -b prod --key nightly"}, sturdy: true,
		line: Run{Schedule: nightlyAtTwo, TTL: 10 * time.Minute, Standby: 2 * time.Hour}},
	{source: "README.md", marks: []string{"lockrun crontab --adopt"}, converts: true, sturdy: true,
		line: Run{TTL: 10 * time.Minute, Wait: 30 * time.Second, Standby: 2 * time.Hour}},
	{source: "README.md", marks: []string{"lockrun -b prod --key order-reconcile"},
		line: Run{Schedule: nightlyAtTwo, TTL: 45 * time.Minute}},
	{converts: true, // without any option
		line: Run{Wait: 30 * time.Second, Standby: 30 * time.Second}},
	{source: "examples/ansible/jobs.cron", marks: []string{"lockrun: defaults", "lockrun: --key invoices"}, converts: true, sturdy: true,
		line: Run{TTL: 10 * time.Minute, Wait: 30 * time.Second, Standby: 2 * time.Hour, Attempts: 1}},

	{source: "examples/jobs.cron", marks: []string{"lockrun: defaults", "lockrun: --key order-reconcile"}, converts: true, sturdy: true,
		line: Run{TTL: 10 * time.Minute, Wait: 30 * time.Second, Standby: 2 * time.Hour}},
	{source: "examples/primary/secondary.cron", marks: []string{"lockrun -b prod"}, secondary: 20 * time.Second,
		line: Run{Schedule: nightlyAtOne, TTL: 10 * time.Minute, Standby: 2 * time.Hour}},
	{source: "examples/catch-up/crontab", marks: []string{"lockrun -b prod"}, atBoot: true,
		line: Run{Schedule: nightlyAtOne, CatchUp: 7 * day, TTL: 10 * time.Minute, Wait: 15 * time.Minute}},
	{source: "examples/systemd/order-reconcile.service", marks: []string{"lockrun -b prod"},
		line: Run{Schedule: everyFiveMinutes, TTL: 3 * time.Minute, Grace: 20 * time.Second}},
	{source: "examples/kubernetes/cronjob.yaml", marks: []string{"args: ["},
		line: Run{Schedule: nightlyAtHalfPastTwo, TTL: 10 * time.Minute, Wait: 15 * time.Minute, Grace: 30 * time.Second}},
	{source: "examples/chain.sh", marks: []string{"lockrun --key"},
		line: Run{RunID: "day", TTL: 10 * time.Minute, Wait: 6 * time.Hour, Attempts: 3}},
}

// outagesAtTheEnd are shorter than a lease, longer than a lease, longer than two minutes, and an hour.
var outagesAtTheEnd = []time.Duration{10 * time.Second, 70 * time.Second, 300 * time.Second, time.Hour}

// recipe adds three hosts that run one recipe, and an outage around the end of the second job.
// Successive seeds cycle through all combinations of recipe and outage length.
func (d *drawing) recipe() {
	turn := int(d.plan.Seed / kindsOfPlans / 2)
	r, down := recipes[turn%len(recipes)], outagesAtTheEnd[turn/len(recipes)%len(outagesAtTheEnd)]

	d.plan.Strict = true
	d.keepStoresOfARecipe()

	line := r.line
	line.Job = pick(d.Rand, 2*time.Second, 25*time.Second, 45*time.Second, 100*time.Second)
	if line.TTL == 0 {
		line.TTL = manualTTL
	}
	if r.converts {
		line.Schedule = pick(d.Rand, everyMinute, everyFiveMinutes, nightlyAtTwo)
	}

	c := cadence{every: day} // a recipe without a schedule uses the date as its run id
	if line.Schedule != "" {
		c = cadenceOf(line.Schedule)
	}

	second := c.first + 2*c.every
	outage := d.outageAround(second+line.Job, down)
	switch kind := d.IntN(4); {
	case down == 300*time.Second && line.Standby >= time.Hour && d.either(): // standbys must give up on a persistent error
		d.add(Outage{At: outage.At, For: down, Says: Certificate})
	case kind == 0:
		d.restart(outage)
	case kind == 1:
		down = min(down, 5*time.Minute) // clients retry every second, which is slow to simulate
		outage.For = down
		d.add(d.complaining(outage))
	default:
		d.add(outage)
	}
	d.from, d.busy = second, line.Job+down

	for tick := second - c.every; tick < outage.At+down+2*c.every; tick += c.every {
		d.startHosts(r, line, tick, tick == second)
	}
	for range pick(d.Rand, 0, 0, 1, 3) {
		d.add(d.command())
	}
	if r.atBoot {
		line.At, line.Host = pick(d.Rand, d.moment(), outage.At+down+d.upTo(3*time.Second)), d.host()
		d.add(line)
	}
}

// keepStoresOfARecipe removes the fallback store, which no recipe uses, and synchronizes the
// stores' clocks as NTP would.
func (d *drawing) keepStoresOfARecipe() {
	d.plan.Stores = slices.DeleteFunc(d.plan.Stores, func(s Store) bool { return s.Role == storeset.Fallback })
	for i := range d.plan.Stores {
		d.plan.Stores[i].Offset, d.plan.Stores[i].Drift = 0, 0
	}
}

// outageAround returns an outage that begins shortly before end, so that a job that ends at that
// time usually still has its lease.
func (d *drawing) outageAround(end, length time.Duration) Outage {
	o := Outage{At: end - d.upTo(pick(d.Rand, time.Second, 20*time.Second, 20*time.Second, time.Minute)), For: length}
	o.Store = pick(d.Rand, 0, 0, d.IntN(len(d.plan.Stores)))

	// Clients retry far more often if a store refuses connections immediately, and each hour of
	// such an outage takes a second to simulate.
	o.Silent = d.either() || (length >= time.Hour && d.IntN(4) > 0)
	return o
}

// startHosts starts line on each host. Jobs fail and hosts have their own faults only if unlucky is
// set.
func (d *drawing) startHosts(r recipe, line Run, tick time.Duration, unlucky bool) {
	if line.RunID != "" {
		line.RunID = nameOf(tick)[:len(time.DateOnly)]
	}

	for _, host := range []string{"", "b", "c"} {
		start := line
		start.At, start.Host = tick+d.upTo(pick(d.Rand, 20*time.Millisecond, time.Second)), host
		if host != "" {
			start.At += r.secondary
		}

		if unlucky && d.IntN(6) == 0 {
			start.Fails = d.either()
			start.Mishap = Mishap{Harm: pick(d.Rand, "", Kill, KillLockrun, Term), After: d.upTo(2 * line.Job)}
			if start.Mishap.Harm == "" {
				start.Mishap.Harm, start.Mishap.For = Cut, d.upTo(3*time.Minute)
			}
		}
		if unlucky && d.uses("flaky") {
			start.Mishap.Flaky = pick(d.Rand, 5, 20, 40)
		}
		d.add(start)
	}
}
