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
type drawing struct {
	*rand.Rand
	odds map[string]int // by feature, in percent

	plan  Plan
	from  time.Duration // the start of the period in which runs arrive
	busy  time.Duration // the length of that period
	ticks bool          // run ids look like ticks
	ids   int           // the number of run ids used before that period
}

// Generate returns the plan for a seed.
func Draw(seed uint64) Plan {
	d := &drawing{Rand: rand.New(rand.NewPCG(seed, 1)), odds: map[string]int{}, plan: Plan{Seed: seed}}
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
		d.severalKeys()
	case 3:
		d.crontab()
	case 2:
		d.crowdOrLockDelay()
	default:
		d.crowd()
	}
	if !d.plan.Sturdy {
		for range pick(d.Rand, 0, 0, 0, 1, 2) {
			d.storeFault()
		}
	}

	d.marks()
	d.liveOutput()

	slices.SortStableFunc(d.plan.Steps, func(a, b Step) int { return cmp.Compare(a.start(), b.start()) })
	return d.plan
}

// crowd adds a random mix of runs and commands.
func (d *drawing) crowd() {
	if d.IntN(3) == 0 {
		d.past()
	}

	for range 3 + d.IntN(10) {
		r := d.run()
		if d.uses("drains") && d.either() {
			d.drain(&r)
		}
		if d.uses("nested") && d.either() {
			d.nest(&r)
		}
		d.add(r)
		if d.uses("program") {
			d.add(Program{At: max(0, r.At-d.upTo(time.Second)), Host: r.Host})
		}
	}
	for range pick(d.Rand, 0, 1, 2, 5) {
		d.add(d.command())
	}
	if d.IntN(6) == 0 {
		d.failures()
	} else if d.IntN(20) == 0 {
		d.failuresInTurn()
	}
}

func (d *drawing) add(step Step) { d.plan.Steps = append(d.plan.Steps, step) }

// uses randomly decides whether a step has feature.
func (d *drawing) uses(feature string) bool {
	if _, drawn := d.odds[feature]; !drawn {
		d.odds[feature] = pick(d.Rand, 0, 0, 0, 0, 15, 40, 90)
	}
	return d.IntN(100) < d.odds[feature]
}

func (d *drawing) either() bool { return d.IntN(2) == 0 }

// upTo returns a random duration no longer than most, in whole milliseconds to keep plans readable.
func (d *drawing) upTo(most time.Duration) time.Duration {
	return between(d.Rand, time.Millisecond, most).Truncate(time.Millisecond)
}

func (d *drawing) moment() time.Duration { return d.from + d.upTo(d.busy) }

func (d *drawing) stores() {
	d.plan.Stores = []Store{d.store()}

	for _, further := range []Store{{}, {Local: true}, {Role: storeset.Record}, {Role: storeset.Fallback, Local: true}} {
		if d.IntN(8) == 0 {
			s := d.store()
			s.Role, s.Local = further.Role, further.Local
			d.plan.Stores = append(d.plan.Stores, s)
		}
	}

	if d.IntN(8) == 0 {
		d.plan.Keep = pick(d.Rand, 1, 4, 12)
	}
}

func (d *drawing) store() Store {
	s := Store{Pages: d.either(), Removes: d.either(), Piecemeal: d.IntN(3) == 0}
	s.Creates = !s.Piecemeal
	s.Latency = pick(d.Rand, 0, 0, 5*time.Millisecond, 30*time.Millisecond)
	s.Blur = pick(d.Rand, 0, 0, 0, 250*time.Millisecond, time.Second)
	s.Offset = pick(d.Rand, 0, 0, -time.Hour, 3*time.Second, 500*day)
	s.Drift = pick(d.Rand, 0, 0, -900, 900)

	switch d.IntN(8) {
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
func (d *drawing) past() {
	d.ids = pick(d.Rand, 13, 15, 21, 22, 23, 24, 30)
	scheduled := d.either()

	for n := range d.ids {
		r := Run{At: time.Duration(n) * time.Second, RunID: d.runID(n), Fails: d.uses("past failures")}
		if scheduled && d.ticks {
			r.Schedule = everyMinute
		}
		d.add(r)
	}

	if d.IntN(8) == 0 {
		for n := range 34 {
			d.add(Run{At: time.Duration(d.ids)*time.Second + time.Duration(n)*time.Millisecond, RunID: d.runID(0)})
		}
	}

	d.from = time.Minute + pick(d.Rand, 0, 0, 2*time.Minute, 12*day, 100*day, doneAge+2*day)
}

func (d *drawing) runID(n int) string {
	if d.ticks {
		return epoch.Add(time.Duration(n-100) * time.Minute).Format(time.RFC3339)
	}
	return fmt.Sprint("id", n)
}

// someRunID returns either a used run id, or a new run id that other runs may also get.
func (d *drawing) someRunID() string {
	if d.ids > 0 && d.IntN(3) == 0 {
		return d.runID(d.IntN(d.ids))
	}
	return d.runID(d.ids + d.IntN(pick(d.Rand, 1, 2, 8)))
}

func (d *drawing) key() string {
	if d.uses("other key") {
		return "web"
	}
	return ""
}

func (d *drawing) host() string { return pick(d.Rand, "", "b", "c") }

func (d *drawing) run() Run {
	r := Run{At: d.moment(), Host: d.host(), Key: d.key(), Mishap: d.mishap()}
	r.TTL = pick(d.Rand, 0, 0, 5*time.Second, 12*time.Second)
	r.Job = pick(d.Rand, 0, d.upTo(200*time.Millisecond), d.upTo(3*time.Second), d.upTo(9*time.Second))
	r.Fails = d.uses("fails")
	r.Stubborn = d.uses("stubborn")
	r.Script = d.uses("script")
	r.Anyway = !r.Script && d.uses("anyway")
	r.Hooks = r.At%(2*time.Millisecond) == 0 // an arbitrary half of the runs

	if d.ids > 0 || !d.uses("no run id") {
		d.name(&r)
	}
	fallsBack := slices.ContainsFunc(d.plan.Stores, func(s Store) bool { return s.Role == storeset.Fallback })
	if r.RunID+r.Schedule != "" && !r.Anyway && !fallsBack && d.uses("attempts") {
		r.Attempts = pick(d.Rand, 1, 1, 2)
	}
	if d.uses("slots") {
		r.Slots = 2 + d.IntN(2)
	}
	if d.uses("hold") {
		r.Hold = d.upTo(10 * time.Second)
	}
	if d.uses("lock delay") {
		r.Delay = pick(d.Rand, d.upTo(5*time.Second), d.upTo(30*time.Second))
	}
	if d.uses("wait") || d.uses("queue") {
		r.Wait = pick(d.Rand, d.upTo(5*time.Second), time.Minute, time.Hour)
	}

	switch {
	case r.RunID+r.Schedule != "" && d.uses("standby"):
		r.Standby = pick(d.Rand, d.upTo(10*time.Second), time.Hour)
	case d.uses("replace"):
		r.Replace = true
	case r.RunID == "" && r.Schedule != "" && !r.Script && r.Hold+r.Delay == 0 && d.uses("catch-up"):
		r.CatchUp = pick(d.Rand, 4*time.Second, 30*time.Second)
	}
	return r
}

// name gives r a run id or a schedule.
func (d *drawing) name(r *Run) {
	r.Rerun = d.uses("rerun")

	switch {
	case d.uses("tick"):
		r.Schedule = everyTenSeconds
	case d.ticks && !d.uses("ticks without a schedule"):
		r.RunID, r.Schedule = d.someRunID(), everyMinute
	default:
		r.RunID = d.someRunID()
	}
}

func (d *drawing) mishap() (m Mishap) {
	if d.uses("flaky") {
		m.Flaky = pick(d.Rand, 5, 20, 40)
	}

	for _, harm := range []Harm{Kill, KillLockrun, Term, Freeze, FreezeHost, Cut} {
		if d.uses(string(harm)) && d.IntN(3) == 0 {
			m.Harm = harm
		}
	}
	if m.Harm == "" {
		return m
	}

	if d.either() {
		m.Request = 1 + d.IntN(10)
	} else {
		m.After = d.upTo(4 * time.Second)
	}
	if m.Harm != Kill && m.Harm != KillLockrun && m.Harm != Term {
		m.For = d.upTo(pick(d.Rand, 3*time.Second, 20*time.Second))
	}
	return m
}

func (d *drawing) command() Command {
	c := Command{At: d.moment(), Host: d.host(), Key: d.key(), Mishap: d.mishap()}
	c.Verb = pick(d.Rand, Pause, Pause, Resume, Stop, Unlock, Forget, Forget, Prune, Prune)
	if d.uses("pauses") {
		c.Verb = pick(d.Rand, Pause, Pause, Resume)
	}

	if c.Verb == Pause || c.Verb == Resume {
		if c.All = d.either(); c.All {
			c.Key, c.Prefix = "", pick(d.Rand, "", "d")
		}
	}

	switch {
	case c.Verb == Pause && d.either():
		c.For = d.upTo(10 * time.Second)
	case c.Verb == Prune && d.either():
		c.For = time.Millisecond
	case c.Verb == Forget && d.either():
		c.RunID = d.someRunID()
	}
	return c
}

func (d *drawing) storeFault() {
	store := d.IntN(len(d.plan.Stores))
	o := Outage{At: d.moment(), Store: store, For: d.upTo(pick(d.Rand, time.Second, 12*time.Second))}

	switch d.IntN(8) {
	case 0, 1:
		d.add(ClockStep{At: o.At, Store: store, By: pick[time.Duration](d.Rand, -1, -1, 1) * d.upTo(15*time.Second)})
		return
	case 2:
		d.comingAndGoing(o.At, store, 3*o.For)
		return
	case 3:
		o.ReadOnly, o.For = true, pick(d.Rand, o.For, 90*time.Second)
	case 4:
		o.For = pick(d.Rand, o.For, o.For, 3*time.Minute)
		o = d.complaining(o)
	case 5:
		o.Silent = d.either()
		d.restart(o)
		return
	default:
		o.Silent = d.either()
		if d.IntN(4) > 0 {
			o.Loses = pick(d.Rand, d.upTo(2*time.Second), o.At)
		}
	}
	d.add(o)
}

// flapping adds outages that together span length, with a brief recovery after each.
func (d *drawing) comingAndGoing(from time.Duration, store int, length time.Duration) {
	silent := d.either()

	for at := from; at < from+length; {
		down := min(d.upTo(pick(d.Rand, 3*time.Second, 20*time.Second, 75*time.Second)), from+length-at)
		d.add(Outage{At: at, Store: store, For: down, Silent: silent})

		at += down + d.upTo(pick(d.Rand, 2*time.Second, 6*time.Second))
	}
}
