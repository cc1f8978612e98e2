package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// This file generates plans in which a job moves. An operator edits source crontabs, each host
// applies its source soon, late or never, and cron starts whichever lines the host has installed.

// timing is a schedule that the generator can vary.
type timing struct {
	zone         string // "" means UTC
	period       period // oneDay, oneWeek or oneMonth
	minuteOfDay  int
	dayOfPeriod  int  // from 0, in a week or a month
	twoPerPeriod bool // it has a second tick, about half a period from the first
}

func (t timing) String() string {
	list := func(first, length int) string {
		if !t.twoPerPeriod {
			return fmt.Sprint(first)
		}
		return fmt.Sprintf("%d,%d", first%(length/2), first%(length/2)+length/2)
	}

	hours, days, weekdays := fmt.Sprint(t.minuteOfDay/60), "*", "*"
	switch t.period {
	case oneDay:
		hours = list(t.minuteOfDay/60, 24)
	case oneWeek:
		weekdays = list(t.dayOfPeriod%7, 7)
	default:
		days = fmt.Sprint(1 + t.dayOfPeriod)
		if t.twoPerPeriod {
			days = fmt.Sprintf("%d,%d", 1+t.dayOfPeriod%14, 15+t.dayOfPeriod%14)
		}
	}

	text := fmt.Sprintf("%d %s %s * %s", t.minuteOfDay%60, hours, days, weekdays)
	if t.zone != "" {
		return "CRON_TZ=" + t.zone + " " + text
	}
	return text
}

// cronLine is a line of a crontab.
type cronLine struct {
	timing
	work    string // see Run.Work
	command int    // changes with the line's command
}

// edition is the content of a source crontab from a given time.
type edition struct {
	at     time.Duration
	lines  []cronLine
	forced bool // it is applied with --force
}

// holding is the period in which a host has a line.
type holding struct {
	cronLine
	span
}

// collides reports whether the lines of two jobs have one schedule at the same time, or may both
// start one tick. They are then one job to lockrun, even without a move.
func (h holding) collides(o holding) bool {
	if h.work == o.work {
		return false
	}

	own, other := calendarOf(h.String()), calendarOf(o.String())
	if own == other && h.meets(o.span) {
		return true
	}

	both := span{max(own.latest(h.from), other.latest(o.from)), min(h.to, o.to)} // retry starts the latest tick
	return slices.ContainsFunc(own.ticks(both), other.has)
}

// mover builds a plan in which a job moves.
type mover struct {
	*generator
	options Run           // what all lines have in common
	period  time.Duration // roughly, of the job's first schedule
	first   timing
	faulty  bool

	used     []timing        // by any source
	installs []time.Duration // when they start
	holdings []holding
}

func generateMoves(seed uint64) Plan {
	g := mover{generator: &generator{Rand: rand.New(rand.NewPCG(seed, 11)), odds: map[string]int{}, plan: Plan{Seed: seed, Moves: true}}}
	g.faulty = g.IntN(3) == 0
	g.chooseStores()
	g.chooseJob()

	if g.IntN(8) == 0 {
		g.handover()
	} else {
		g.edits()
	}
	g.incidents()

	slices.SortStableFunc(g.plan.Steps, func(a, b Step) int { return cmp.Compare(a.start(), b.start()) })
	return g.plan
}

// edits adds hosts whose sources are edited at random.
func (g *mover) edits() {
	source := g.source([]cronLine{{timing: g.first}}, pick(g.Rand, 1, 1, 2, 2, 3, 6))
	g.crontabHost("a", source, 0)
	g.crontabHost("b", source, pick(g.Rand, 0, 60, 100, 100))

	switch g.IntN(6) {
	case 0:
		g.crontabHost("c", source, 50)
	case 1: // another region's job on the same key, which may be installed only later
		lines := []cronLine{{timing: g.unused(g.first), work: "regional"}}
		g.crontabHost("c", g.source(lines[:g.IntN(2)], 1+g.IntN(2)), 0)
	}

	for _, h := range g.holdings {
		if slices.ContainsFunc(g.holdings, h.collides) {
			g.clearWork()
			return
		}
	}
}

func (g *mover) clearWork() {
	for n, step := range g.plan.Steps {
		if r, isRun := step.(Run); isRun {
			r.Work = ""
			g.plan.Steps[n] = r
		}
	}
}

// handover adds one deployment, in which a job moves and a second job takes its old time. The hosts
// apply it in any order.
func (g *mover) handover() {
	old, moved, second := cronLine{timing: g.first}, cronLine{timing: g.unused(g.first)}, cronLine{timing: g.first, work: "second"}
	had := map[string][]cronLine{"a": {old}, "b": {old}}
	gets := map[string][]cronLine{"a": {moved}, "b": {moved}, "c": {second}}

	order := []string{"a", "b", "c"}
	g.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })

	switch g.IntN(3) {
	case 0:
		regional := second
		regional.minuteOfDay = (regional.minuteOfDay + 7*60 + 7) % (24 * 60)
		had["c"] = []cronLine{regional}
	case 1:
		gets["a"], gets["c"], had["c"] = []cronLine{moved, second}, gets["b"], had["b"]
	}

	at := calendarOf(old.String()).next(g.from+2*g.period) + pick(g.Rand, 10*time.Minute, g.period/3)
	for _, host := range order {
		at += 2 * time.Minute
		g.cron(host, had[host], span{g.from, at}, span{})
		g.install(host, at, had[host], edition{lines: gets[host]})
		g.cron(host, gets[host], span{at, at + 3*g.period/2}, span{})
	}
}

func (g *mover) chooseStores() {
	for _, role := range pick(g.Rand, []Store{{}}, []Store{{}}, []Store{{}}, []Store{{}, {}}, []Store{{}, pick(g.Rand, Store{Local: true}, Store{Role: storeset.Record})}) {
		s := g.store()
		s.Role, s.Local = role.Role, role.Local
		s.Offset, s.Drift = 0, 0 // over weeks, drift would separate the store's ticks from cron's
		g.plan.Stores = append(g.plan.Stores, s)
	}
}

func (g *mover) chooseJob() {
	g.options = Run{TTL: time.Minute, Job: pick(g.Rand, time.Second, time.Second, 70*time.Second), Attempts: pick(g.Rand, 0, 1, 1, 1, 1, 1, 2, 2), Slots: pick(g.Rand, 0, 0, 2),
		Standby: pick(g.Rand, 0, 0, 2*time.Minute), Wait: pick(g.Rand, 0, 0, 0, 100*time.Second)}

	g.first = timing{period: pick(g.Rand, oneDay, oneDay, oneDay, oneWeek, oneMonth), dayOfPeriod: pick(g.Rand, 0, 1, 27, g.IntN(28)),
		minuteOfDay: pick(g.Rand, 30, 23*60+30, 60*g.IntN(24), 60*g.IntN(24)), twoPerPeriod: g.IntN(10) == 0}
	g.used = []timing{g.first}

	g.period = map[period]time.Duration{oneDay: day, oneWeek: 7 * day, oneMonth: 30 * day}[g.first.period]
	if g.first.twoPerPeriod {
		g.period /= 2
	}
	if g.IntN(8) == 0 {
		g.options.CatchUp = 2 * g.period
	}

	// Some plans include a leap day, the start of daylight saving time in Berlin, or a new year.
	g.from = pick(g.Rand, 40*day, 58*day, 83*day, 364*day) + g.upTo(day)
	g.busy = g.period * time.Duration(3+g.IntN(2))
}

// vary returns a schedule that differs from t in its time, day, zone or frequency.
func (g *mover) vary(t timing) timing {
	sign := pick(g.Rand, -1, 1)

	switch n := g.IntN(12); {
	case n == 0:
		t.zone = pick(g.Rand, "", "Asia/Tokyo", "Europe/Berlin", "Pacific/Honolulu")
	case n == 1 && t.period == oneDay && g.either():
		t.twoPerPeriod = !t.twoPerPeriod
	case n == 1: // never much more frequent than at first, which would make the plan too long
		t.period = max(g.first.period-1, pick(g.Rand, oneDay, oneWeek, oneMonth))
	case n < 6 && g.options.Job > time.Minute: // the twins overlap
		t.minuteOfDay = (t.minuteOfDay + 24*60 + sign) % (24 * 60)
	case n < 8 && t.period != oneDay:
		t.dayOfPeriod = (t.dayOfPeriod + 28 + sign*pick(g.Rand, 1, 1, 3, 4, 13)) % 28
	default:
		t.minuteOfDay = (t.minuteOfDay + 24*60 + sign*pick(g.Rand, 1, 60, 3*60, 3*60, 8*60, 10*60, 12*60)) % (24 * 60)
	}

	if t.zone == "Europe/Berlin" && slices.Contains(calendarOf(t.String()).hours, 2) {
		t.minuteOfDay += 60 // see calendar
	}
	return t
}

// unused returns a variant of t that no line has had.
func (g *mover) unused(t timing) timing {
	for slices.ContainsFunc(g.used, func(u timing) bool { return u.String() == t.String() }) {
		t = g.vary(t)
	}
	g.used = append(g.used, t)
	return t
}

// source returns the editions of a crontab that begins with lines.
func (g *mover) source(lines []cronLine, edits int) []edition {
	editions := []edition{{lines: lines}}

	at := g.from + g.upTo(3*g.period/2)
	for range edits {
		e := edition{at: at, lines: g.edit(editions), forced: g.IntN(20) == 0}
		editions = append(editions, e)
		at += g.upTo(pick(g.Rand, g.period/8, 2*g.period/time.Duration(edits)))
	}
	return editions
}

// edit returns the lines of the edition that follows editions.
func (g *mover) edit(editions []edition) []cronLine {
	lines := slices.Clone(editions[len(editions)-1].lines)
	if len(lines) == 0 {
		return []cronLine{{timing: pick(g.Rand, g.used...), work: "regional"}}
	}

	switch n := g.IntN(16); {
	case n < 3 && len(editions) > 1:
		return editions[len(editions)-2].lines
	case n < 6 && len(lines) > 1:
		return slices.Delete(lines, n%2, n%2+1)
	case n == 3 && len(editions) > 1:
		lines[0].command++
	case n == 4:
		lines[0].timing = pick(g.Rand, g.used...)
	case n == 5 && len(editions) > 1:
		lines = append(lines, cronLine{timing: pick(g.Rand, g.first, g.unused(g.first)), work: "second", command: -len(editions)})
	default:
		lines[0].timing = g.unused(lines[0].timing)
		if g.IntN(20) == 0 {
			lines[0].command++
		}
	}
	return slices.CompactFunc(lines, func(a, b cronLine) bool { return a.String() == b.String() })
}
