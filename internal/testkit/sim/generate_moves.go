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
	about string // may change with the line's command
}

// edition is the content of a source crontab from a given time.
type edition struct {
	at     time.Duration
	lines  []cronLine
	forced bool // it is applied with --force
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
}

func generateMoves(seed uint64) Plan {
	g := mover{generator: &generator{Rand: rand.New(rand.NewPCG(seed, 11)), odds: map[string]int{}, plan: Plan{Seed: seed, Moves: true}}}
	g.plan.OneFile = g.either()
	g.faulty = !g.plan.OneFile && g.either()
	g.chooseStores()
	g.chooseJob()
	g.hosts()
	g.incidents()

	slices.SortStableFunc(g.plan.Steps, func(a, b Step) int { return cmp.Compare(a.start(), b.start()) })
	return g.plan
}

// hosts adds hosts whose sources are edited at random.
func (g *mover) hosts() {
	line := cronLine{g.first, "pay"}
	if !g.plan.OneFile && g.IntN(8) == 0 {
		line.about = ""
	}

	source := g.source([]cronLine{line}, pick(g.Rand, 1, 2, 2, 3, 3, 4, 6))
	g.crontabHost("a", source, 0)
	g.crontabHost("b", source, pick(g.Rand, 0, 60, 100, 100, 100))

	switch n := g.IntN(6); {
	case n < 2:
		g.crontabHost("c", source, 50)
	case n < 4 && !g.plan.OneFile: // another region's crontab has the same key
		line.timing = g.unused(g.first)
		g.crontabHost("c", g.source([]cronLine{line}, 1+g.IntN(2)), 0)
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
	if g.plan.OneFile {
		g.options.Attempts = max(g.options.Attempts, 1)
	}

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
		e := edition{at: at, lines: g.edit(editions), forced: !g.plan.OneFile && g.IntN(10) == 0}
		editions = append(editions, e)
		at += g.upTo(pick(g.Rand, g.period/8, 2*g.period/time.Duration(edits)))
	}
	return editions
}

// edit returns the lines of the edition that follows editions.
func (g *mover) edit(editions []edition) []cronLine {
	lines := slices.Clone(editions[len(editions)-1].lines)
	wasCommentedOut := len(lines) == 0
	if wasCommentedOut {
		lines = slices.Clone(editions[len(editions)-2].lines)
	}
	newAbout := fmt.Sprint("pay v", len(editions))

	switch n := g.IntN(16); {
	case n < 3 && len(editions) > 1:
		return editions[len(editions)-2].lines
	case n < 8 && len(lines) > 1:
		return slices.Delete(lines, n%2, n%2+1)
	case n < 5 && !wasCommentedOut:
		return nil
	case n == 5, n == 6 && !wasCommentedOut:
		lines[0].about = newAbout
	case n == 7:
		lines[0].timing = pick(g.Rand, g.used...)
	case n < 10 && len(editions) > 1 && !g.plan.OneFile:
		lines = append(lines, cronLine{pick(g.Rand, g.first, g.unused(g.first)), "audit"})
	default:
		lines[0].timing = g.unused(lines[0].timing)
		if g.IntN(5) == 0 {
			lines[0].about = newAbout
		}
	}
	return slices.CompactFunc(lines, func(a, b cronLine) bool { return a.String() == b.String() })
}
