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
func (d *drawing) recipeOrOrdinaryEvent() {
	switch d.plan.Seed / kindsOfPlans % 6 {
	case 0, 2, 4:
		d.recipe()
	case 3:
		d.outageUntilDeadline()
	default:
		d.ordinaryEvent()
	}
}

// ordinaryEvent adds three hosts that run a sturdy recipe, and one event at the second tick or
// during that tick's job.
func (d *drawing) ordinaryEvent() {
	const long = 5 * time.Minute
	job := pick(d.Rand, 2*time.Minute, 15*time.Minute) // the longer job needs renewals after the event

	d.plan.Strict, d.plan.Sturdy = true, true
	d.keepStoresOfARecipe()

	line := pick(d.Rand, slices.DeleteFunc(slices.Clone(recipes), func(r recipe) bool { return !r.sturdy })...).line
	line.Schedule, line.Job, line.Hooks = nightlyAtTwo, job, true

	c := cadenceOf(line.Schedule)
	tick := c.first + c.every
	at := pick(d.Rand, tick-d.upTo(3*time.Second), tick+d.upTo(time.Second), tick+d.upTo(job), tick+job-d.upTo(2*time.Second))

	var harm Harm
	switch store := d.IntN(len(d.plan.Stores)); d.IntN(7) {
	case 0:
		d.add(Outage{At: at, Store: store, For: long, Silent: d.either()})
	case 1:
		d.add(Outage{At: at, Store: store, For: long, ReadOnly: true})
	case 2:
		d.comingAndGoing(at, store, long)
	case 3, 4:
		o := d.complaining(Outage{At: at, Store: store, For: pick(d.Rand, time.Minute, 110*time.Second)})
		if o.Says == Quota {
			o.For = long
		}
		d.add(o)
	case 5:
		d.restart(Outage{At: at, Store: store, For: d.upTo(pick(d.Rand, 3*time.Second, long)), Silent: d.either()})
	default:
		harm = pick(d.Rand, Kill, Term)
	}

	for day := pick(d.Rand, 0, 1); day < 3; day++ { // the key may not exist yet when the event occurs
		for i, host := range []string{"", "b", "c"} {
			start := line
			start.At, start.Host = c.first+time.Duration(day)*c.every+time.Duration(i)*d.upTo(500*time.Millisecond), host

			if day == 1 && i == 0 && harm != "" {
				start.Mishap = Mishap{Harm: harm, After: max(at-tick, time.Millisecond)}
			}
			d.add(start)
		}
	}
}

// checkOrdinaryEvent checks that each tick's job completed exactly once. Only the failure of its
// own host may interrupt a job, and another host must then restart the job unless the recipe allows
// only one attempt.
func (w *world) judgeOrdinaryEvent() {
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
		case harmed && r.bid && r.Attempts == 1:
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
