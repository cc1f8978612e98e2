package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// A single ordinary event, such as a short outage or the loss of a host, must not lose a run that
// cron on one host would have completed. This file generates such an event for the recipes with
// that guarantee, and checks the result.

// recipeOrOrdinaryEvent gives half of its seeds to recipe, and the rest to a single event that must
// not lose a run.
func (g *generator) recipeOrOrdinaryEvent() {
	switch g.plan.Seed / kindsOfPlans % 6 {
	case 0, 2, 4:
		g.recipe()
	case 3:
		g.outageUntilDeadline()
	default:
		g.ordinaryEvent()
	}
}

// ordinaryEvent adds three hosts that run a sturdy recipe, and one event at the second tick or
// during that tick's job.
func (g *generator) ordinaryEvent() {
	const long = 5 * time.Minute
	job := pick(g.Rand, 2*time.Minute, 15*time.Minute) // the longer job needs renewals after the event

	g.plan.Strict, g.plan.Sturdy = true, true
	g.keepStoresOfARecipe()

	line := pick(g.Rand, slices.DeleteFunc(slices.Clone(recipes), func(r recipe) bool { return !r.sturdy })...).line
	line.Schedule, line.Job, line.Hooks = nightlyAtTwo, job, true

	c := cadenceOf(line.Schedule)
	tick := c.first + c.every
	at := pick(g.Rand, tick-g.upTo(3*time.Second), tick+g.upTo(time.Second), tick+g.upTo(job), tick+job-g.upTo(2*time.Second))

	var harm FaultKind
	switch store := g.IntN(len(g.plan.Stores)); g.IntN(7) {
	case 0:
		g.add(Outage{At: at, Store: store, For: long, Silent: g.either()})
	case 1:
		g.add(Outage{At: at, Store: store, For: long, ReadOnly: true})
	case 2:
		g.flapping(at, store, long)
	case 3, 4:
		o := g.withStoreError(Outage{At: at, Store: store, For: pick(g.Rand, time.Minute, 110*time.Second)})
		if o.Says == Quota {
			o.For = long
		}
		g.add(o)
	case 5:
		g.restart(Outage{At: at, Store: store, For: g.upTo(pick(g.Rand, 3*time.Second, long)), Silent: g.either()})
	default:
		harm = pick(g.Rand, Kill, Term)
	}

	for day := pick(g.Rand, 0, 1); day < 3; day++ { // the key may not exist yet when the event occurs
		for i, host := range []string{"", "b", "c"} {
			start := line
			start.At, start.Host = c.first+time.Duration(day)*c.every+time.Duration(i)*g.upTo(500*time.Millisecond), host

			if day == 1 && i == 0 && harm != "" {
				start.Mishap = Mishap{Harm: harm, After: max(at-tick, time.Millisecond)}
			}
			g.add(start)
		}
	}
}

// checkOrdinaryEvent checks that each tick's job completed exactly once. Only the failure of its
// own host may interrupt a job, and another host must then restart the job unless the recipe allows
// only one attempt.
func (w *world) checkOrdinaryEvent() {
	if !w.plan.Sturdy {
		return
	}
	w.reach("a recipe meets an ordinary event")

	type tally struct{ finished, unreported, lostAttempt int }
	ticks := map[time.Duration]tally{}

	for _, r := range w.runs {
		tick := cadenceOf(r.Schedule).tickOfStart(r.life.from)
		t, harmed := ticks[tick], r.harmedAt != never

		switch {
		case r.job.outcome == backends.Succeeded && r.started():
			t.finished++
		case r.started() && !harmed:
			w.violate(LosesNoRun, "the job of %s ends as %s, although its host had no fault", r.name, r.job.outcome)
		case harmed && r.sentAcquire && r.Attempts == 1:
			t.lostAttempt++
		}

		if harmed && r.job.outcome == backends.Succeeded { // the host may have died before reporting the success
			t.unreported++
		}
		ticks[tick] = t
	}

	for _, tick := range slices.Sorted(maps.Keys(ticks)) {
		if t := ticks[tick]; (t.finished == 0 && t.lostAttempt == 0) || t.finished > 1+t.unreported {
			w.violate(LosesNoRun, "the job of the tick %s completed %d times", nameOf(tick), t.finished)
		}
	}
}
