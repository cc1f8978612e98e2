package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// This file generates plans in which hosts in two time zones start one line that names no zone.

// zoner builds such a plan.
type zoner struct {
	mover
	zones [2]string
}

// zonedHost is the state of a host from a given time.
type zonedHost struct {
	at            time.Duration
	cron, lockrun string // the zones of its scheduler and of lockrun
	down          bool
}

func generateZones(seed uint64) Plan {
	g := zoner{mover: mover{generator: &generator{Rand: rand.New(rand.NewPCG(seed, 12)), odds: map[string]int{}, plan: Plan{Seed: seed, Zones: true}}}}
	g.chooseStores()
	g.chooseLine()

	// In some plans, the hosts begin alike and the same change reaches each at its own time.
	rollout := g.either()
	change := g.change(zonedHost{cron: g.zones[0], lockrun: g.zones[0]})
	for i, host := range []string{"a", "b", "c"}[:pick(g.Rand, 1, 2, 2, 2, 3)] {
		states := []zonedHost{{at: g.from, cron: g.zones[i%2], lockrun: g.zones[i%2]}}
		if rollout {
			change.at = g.from + g.period + g.upTo(2*g.period)
			states = []zonedHost{{at: g.from, cron: g.zones[0], lockrun: g.zones[0]}, change}
		}

		for range pick(g.Rand, 0, 0, 1, 2, 3) {
			states = append(states, g.change(states[len(states)-1]))
		}
		g.host(host, append(states, zonedHost{at: never}))
	}

	for range pick(g.Rand, 0, 0, 1, 2) { // an operator pastes the line into a shell
		r := g.runIn("d", pick(g.Rand, g.zones[:]...), g.moment())
		r.Rerun = r.CatchUp == 0 && g.IntN(10) == 0
		g.add(r)
	}
	for range 4 {
		g.add(Command{At: g.moment(), Verb: Status})
	}

	slices.SortStableFunc(g.plan.Steps, func(a, b Step) int { return cmp.Compare(a.start(), b.start()) })
	return g.plan
}

func (g *zoner) chooseLine() {
	all := []string{"UTC", "UTC", "Etc/UTC", "Europe/London", "Europe/Berlin", "Europe/Berlin", "America/New_York", "Asia/Tokyo"}
	for g.zones[0] == g.zones[1] {
		g.zones = [2]string{pick(g.Rand, all...), pick(g.Rand, all...)}
	}

	days := pick(g.Rand, "* * *", "* * *", "* * *", "* * 1,2,3,4,5", "* * 1", "1 * *")
	g.period = cmp.Or(map[string]time.Duration{"* * 1": 7 * day, "1 * *": 31 * day}[days], day)

	g.options = Run{Schedule: pick(g.Rand, "30 0 ", "0 4 ", "0 14 ", "30 23 ") + days, TTL: 30 * time.Minute,
		Job: time.Second, Attempts: pick(g.Rand, 0, 1, 1, 1, 1, 1, 2),
		Slots: pick(g.Rand, 0, 0, 2), Splay: pick(g.Rand, 0, 0, 0, 3*time.Hour), CatchUp: pick(g.Rand, 0, 0, 3*g.period)}
	if g.IntN(12) == 0 { // the job can outlast the difference between the zones
		g.options.Job = 65 * time.Minute
	}

	// Some plans include the start or the end of daylight saving time, or a new year.
	g.from = pick(g.Rand, 40*day, 82*day, 299*day, 363*day) + g.upTo(day)
	g.busy = 5 * g.period
}

// change returns a later state of h.
func (g *zoner) change(h zonedHost) zonedHost {
	other := func(zone string) string { return g.zones[1-slices.Index(g.zones[:], zone)] }

	h.at += g.upTo(3 * g.period)
	switch n := g.IntN(5); {
	case h.down, n < 2:
		h.down = !h.down
	case n < 4: // the crontab gains or loses a TZ line
		h.lockrun = other(h.lockrun)
	default:
		h.cron = other(h.cron)
		h.lockrun = h.cron
	}
	return h
}

// host adds the runs of a host, whose last state only marks the end.
func (g *zoner) host(name string, states []zonedHost) {
	for i, h := range states[:len(states)-1] {
		during := span{h.at, min(states[i+1].at, g.from+g.busy)}
		if h.down || during.from >= during.to {
			continue
		}

		if hasBooted := i > 0 && states[i-1].down; hasBooted && g.options.CatchUp > 0 {
			g.add(g.runIn(name, h.lockrun, h.at))
		}
		for _, tick := range calendarIn(h.cron, g.options.Schedule).ticks(during) {
			r := g.runIn(name, h.lockrun, tick+g.upTo(2*time.Second))
			r.FiredIn = h.cron
			g.add(r)
		}
	}
}

func (g *zoner) runIn(host, zone string, at time.Duration) Run {
	r := g.options
	r.At, r.Host, r.Zone, r.Fails = at, host, zone, g.uses("fails")

	if r.Splay == 0 && g.uses("crashes") && g.either() {
		r.Job, r.Mishap = max(r.Job, time.Minute), Mishap{Harm: pick(g.Rand, Kill, KillLockrun, Term), After: 30 * time.Second}
	}
	return r
}
