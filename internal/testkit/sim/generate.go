package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

const (
	day = 24 * time.Hour

	kindsOfPlans = 8 // see Generate
)

// generator builds one plan.
//
// If every run could have every option and fault, most runs would fail early in the same few ways.
// The generator therefore uses swarm testing: each seed first chooses a probability for each
// feature. Most features are off, and a few are frequent enough to interact.
type generator struct {
	*rand.Rand
	odds map[string]int // by feature, in percent

	plan  Plan
	from  time.Duration // the start of the period in which runs arrive
	busy  time.Duration // the length of that period
	ticks bool          // run ids look like ticks
	ids   int           // the number of run ids used before that period
}

// Plans returns the plans for a seed.
func Plans(seed uint64) []Plan {
	plans := []Plan{Generate(seed), generateReplacers(seed)}
	switch seed % 4 {
	case 0:
		return append(plans, generateUnlock(seed))
	case 1:
		return append(plans, generateApplies(seed))
	case 2:
		return append(plans, generateTzdata(seed), generateZones(seed))
	}
	return append(plans, generateMoves(seed))
}

// Generate returns the main plan for a seed.
func Generate(seed uint64) Plan {
	d := &generator{Rand: rand.New(rand.NewPCG(seed, 1)), odds: map[string]int{}, plan: Plan{Seed: seed}}
	d.ticks = d.IntN(2) == 0
	d.busy = pick(d.Rand, 20*time.Millisecond, 500*time.Millisecond, 5*time.Second, 20*time.Second)

	d.stores()
	switch seed % kindsOfPlans {
	case 7:
		d.maintenance()
	case 1:
		d.race()
	case 5:
		d.recipeOrOrdinaryEvent()
	case 6:
		d.severalKeysOrSharedKey()
	case 3:
		d.crontab()
	case 2:
		d.crowdOrLockDelay()
	case 0:
		d.crowdOrLostLease()
	default:
		d.crowdOrIncidents()
	}
	if !d.plan.Sturdy {
		for range pick(d.Rand, 0, 0, 0, 1, 2) {
			d.storeFault()
		}
	}

	d.doneMarks()
	d.liveOutput()
	d.oldRecords()
	d.outageAtRelease()
	d.obligingJobs()

	slices.SortStableFunc(d.plan.Steps, func(a, b Step) int { return cmp.Compare(a.start(), b.start()) })
	return d.plan
}

// crowd adds a random mix of runs and commands.
func (g *generator) crowd() {
	if g.IntN(3) == 0 {
		g.past()
	}

	for range 3 + g.IntN(10) {
		r := g.run()
		if g.uses("drains") && g.either() {
			g.drain(&r)
		}
		if g.uses("nested") && g.either() {
			g.nest(&r)
		}
		g.add(r)
		if g.uses("program") {
			g.add(Program{At: max(0, r.At-g.upTo(time.Second)), Host: r.Host})
		}
	}
	for range pick(g.Rand, 0, 1, 2, 5) {
		g.add(g.command())
	}
	if g.IntN(6) == 0 {
		g.failures()
	} else if g.IntN(20) == 0 {
		g.failuresInTurn()
	}
}

func (g *generator) add(step Step) { g.plan.Steps = append(g.plan.Steps, step) }

// uses randomly decides whether a step has feature.
func (g *generator) uses(feature string) bool {
	if _, drawn := g.odds[feature]; !drawn {
		g.odds[feature] = pick(g.Rand, 0, 0, 0, 0, 15, 40, 90)
	}
	return g.IntN(100) < g.odds[feature]
}

func (g *generator) either() bool { return g.IntN(2) == 0 }

// upTo returns a random duration no longer than most, in whole milliseconds to keep plans readable.
func (g *generator) upTo(most time.Duration) time.Duration {
	return between(g.Rand, time.Millisecond, most).Truncate(time.Millisecond)
}

func (g *generator) moment() time.Duration { return g.from + g.upTo(g.busy) }

func (g *generator) stores() {
	g.plan.Stores = []Store{g.store()}

	for _, additional := range []Store{{}, {Local: true}, {Role: storeset.Record}, {Role: storeset.Fallback, Local: true}} {
		if g.IntN(8) == 0 {
			s := g.store()
			s.Role, s.Local = additional.Role, additional.Local
			g.plan.Stores = append(g.plan.Stores, s)
		}
	}

	if g.IntN(8) == 0 {
		g.plan.Keep = pick(g.Rand, 1, 4, 12)
	}
}

func (g *generator) store() Store {
	s := Store{Pages: g.either(), Removes: g.either(), Piecemeal: g.IntN(3) == 0}
	s.Creates = !s.Piecemeal
	s.Latency = pick(g.Rand, 0, 0, 5*time.Millisecond, 30*time.Millisecond)
	s.Blur = pick(g.Rand, 0, 0, 0, 250*time.Millisecond, time.Second)
	s.Offset = pick(g.Rand, 0, 0, -time.Hour, 3*time.Second, 500*day)
	s.Drift = pick(g.Rand, 0, 0, -900, 900)

	switch g.IntN(8) {
	case 0:
		return Store{Witnesses: true, Removes: true}
	case 1:
		s.Billed = true
	case 2: // waiters have to poll
	case 3, 4:
		s.Notifies = true
	default:
		s.Watches = true
	}
	return s
}

// past adds so many earlier runs that later runs have to read or write the key's archives.
func (g *generator) past() {
	g.ids = pick(g.Rand, 13, 15, 21, 22, 23, 24, 30)
	scheduled := g.either()

	for n := range g.ids {
		r := Run{At: time.Duration(n) * time.Second, RunID: g.runID(n), Fails: g.uses("past failures")}
		if scheduled && g.ticks {
			r.Schedule = everyMinute
		}
		g.add(r)
	}

	if g.IntN(8) == 0 {
		for n := range 34 {
			g.add(Run{At: time.Duration(g.ids)*time.Second + time.Duration(n)*time.Millisecond, RunID: g.runID(0)})
		}
	}

	g.from = time.Minute + pick(g.Rand, 0, 0, 2*time.Minute, 12*day, 100*day, doneAge+2*day)
}

func (g *generator) runID(n int) string {
	if g.ticks {
		return epoch.Add(time.Duration(n-100) * time.Minute).Format(time.RFC3339)
	}
	return fmt.Sprint("id", n)
}

// someRunID returns either a used run id, or a new run id that other runs may also get.
func (g *generator) someRunID() string {
	if g.ids > 0 && g.IntN(3) == 0 {
		return g.runID(g.IntN(g.ids))
	}
	return g.runID(g.ids + g.IntN(pick(g.Rand, 1, 2, 8)))
}

func (g *generator) key() string {
	if g.uses("other key") {
		return "web"
	}
	return ""
}

func (g *generator) host() string { return pick(g.Rand, "", "b", "c") }

func (g *generator) run() Run {
	r := Run{At: g.moment(), Host: g.host(), Key: g.key(), Mishap: g.mishap()}
	r.TTL = pick(g.Rand, 0, 0, 5*time.Second, 12*time.Second)
	r.Job = pick(g.Rand, 0, g.upTo(200*time.Millisecond), g.upTo(3*time.Second), g.upTo(9*time.Second))
	r.Fails = g.uses("fails")
	r.Stubborn = g.uses("stubborn")
	r.Script = g.uses("script")
	r.Anyway = !r.Script && g.uses("anyway")
	r.Hooks = r.At%(2*time.Millisecond) == 0 // an arbitrary half of the runs

	if g.ids > 0 || !g.uses("no run id") {
		g.name(&r)
	}
	fallsBack := slices.ContainsFunc(g.plan.Stores, func(s Store) bool { return s.Role == storeset.Fallback })
	if r.RunID+r.Schedule != "" && !r.Anyway && !fallsBack && g.uses("attempts") {
		r.Attempts = pick(g.Rand, 1, 1, 2)
	}
	if g.uses("slots") {
		r.Slots = 2 + g.IntN(2)
	}
	if g.uses("hold") {
		r.Hold = g.upTo(10 * time.Second)
	}
	if g.uses("lock delay") {
		r.Delay = pick(g.Rand, g.upTo(5*time.Second), g.upTo(30*time.Second))
	}
	if g.uses("wait") || g.uses("queue") {
		r.Wait = pick(g.Rand, g.upTo(5*time.Second), time.Minute, time.Hour)
	}

	switch {
	case r.RunID+r.Schedule != "" && g.uses("standby"):
		r.Standby = pick(g.Rand, g.upTo(10*time.Second), time.Hour)
	case g.uses("replace"):
		r.Replace = true
	case r.RunID == "" && r.Schedule != "" && !r.Script && r.Hold+r.Delay == 0 && g.uses("catch-up"):
		r.CatchUp = pick(g.Rand, 4*time.Second, 30*time.Second)
	}
	return r
}

// name gives r a run id or a schedule.
func (g *generator) name(r *Run) {
	r.Rerun = g.uses("rerun")

	switch {
	case g.uses("tick"):
		r.Schedule = everyTenSeconds
	case g.ticks && !g.uses("ticks without a schedule"):
		r.RunID, r.Schedule = g.someRunID(), everyMinute
	default:
		r.RunID = g.someRunID()
	}
}

func (g *generator) mishap() (m Mishap) {
	if g.uses("flaky") {
		m.Flaky = pick(g.Rand, 5, 20, 40)
	}

	for _, harm := range []FaultKind{Kill, KillLockrun, Term, Freeze, FreezeHost, Cut} {
		if g.uses(string(harm)) && g.IntN(3) == 0 {
			m.Harm = harm
		}
	}
	if m.Harm == "" {
		return m
	}

	if g.either() {
		m.Request = 1 + g.IntN(10)
	} else {
		m.After = g.upTo(4 * time.Second)
	}
	if m.Harm != Kill && m.Harm != KillLockrun && m.Harm != Term {
		m.For = g.upTo(pick(g.Rand, 3*time.Second, 20*time.Second))
	}
	return m
}

func (g *generator) command() Command {
	c := Command{At: g.moment(), Host: g.host(), Key: g.key(), Mishap: g.mishap()}
	c.Verb = pick(g.Rand, Pause, Pause, Resume, Stop, Unlock, Forget, Forget, Prune, Prune)
	if g.uses("pauses") {
		c.Verb = pick(g.Rand, Pause, Pause, Resume)
	}

	if c.Verb == Pause || c.Verb == Resume {
		if c.All = g.either(); c.All {
			c.Key, c.Prefix = "", pick(g.Rand, "", "d")
		}
	}

	switch {
	case c.Verb == Pause && g.either():
		c.For = g.upTo(10 * time.Second)
	case c.Verb == Prune && g.either():
		c.For = time.Millisecond
	case c.Verb == Forget && g.either():
		c.RunID = g.someRunID()
	}
	return c
}

func (g *generator) storeFault() {
	store := g.IntN(len(g.plan.Stores))
	o := Outage{At: g.moment(), Store: store, For: g.upTo(pick(g.Rand, time.Second, 12*time.Second))}

	switch g.IntN(8) {
	case 0, 1:
		g.add(ClockStep{At: o.At, Store: store, By: pick[time.Duration](g.Rand, -1, -1, 1) * g.upTo(15*time.Second)})
		return
	case 2:
		g.flapping(o.At, store, 3*o.For)
		return
	case 3:
		o.ReadOnly, o.For = true, pick(g.Rand, o.For, 90*time.Second)
	case 4:
		o.For = pick(g.Rand, o.For, o.For, 3*time.Minute)
		o = g.withStoreError(o)
	case 5:
		o.Silent = g.either()
		g.restart(o)
		return
	default:
		o.Silent = g.either()
		if g.IntN(4) > 0 {
			o.Loses = pick(g.Rand, g.upTo(2*time.Second), o.At)
		}
	}
	g.add(o)
}

// flapping adds outages that together span length, with a brief recovery after each.
func (g *generator) flapping(from time.Duration, store int, length time.Duration) {
	silent := g.either()

	for at := from; at < from+length; {
		down := min(g.upTo(pick(g.Rand, 3*time.Second, 20*time.Second, 75*time.Second)), from+length-at)
		g.add(Outage{At: at, Store: store, For: down, Silent: silent})

		at += down + g.upTo(pick(g.Rand, 2*time.Second, 6*time.Second))
	}
}
