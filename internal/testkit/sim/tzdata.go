package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file checks that hosts with different tzdata start each tick once.
//
// All simulated hosts share one process, and therefore one set of zone rules. A host with other
// rules is modelled by its run id alone; see Run.Shift.

// generateTzdata returns a plan in which some hosts compute each tick of a job at another time.
func generateTzdata(seed uint64) Plan {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 5)), odds: map[string]int{}, plan: Plan{Seed: seed, MixedTzdata: true}}
	for range pick(g.Rand, 1, 1, 2) {
		s := g.store()
		s.Offset = 0
		g.plan.Stores = append(g.plan.Stores, s)
	}

	line := Run{Schedule: everyFiveMinutes, TTL: 30 * time.Second, Slots: pick(g.Rand, 0, 2), Attempts: pick(g.Rand, 0, 1, 2, 3),
		Standby: pick(g.Rand, 0, 2*time.Minute), Wait: pick(g.Rand, 0, 100*time.Second), With: pick(g.Rand, "", "", "web=2")}
	failures := pick(g.Rand, 25, 75) // in percent
	shift := pick[time.Duration](g.Rand, -1, 1) * pick(g.Rand, 2*time.Second, 20*time.Second, time.Minute)

	for _, tick := range []time.Duration{5 * time.Minute, 10 * time.Minute}[:1+g.IntN(2)] {
		for _, host := range []string{"a", "b", "c", "d"}[:2+g.IntN(3)] {
			r := line
			if host == "b" || host == "d" {
				r.Shift = shift
			}

			r.Host, r.At, r.RunID = host, tick+r.Shift+g.upTo(3*time.Second), nameOf(tick+r.Shift)
			r.Job, r.Fails, r.Rerun = pick(g.Rand, time.Second, 30*time.Second), g.IntN(100) < failures, g.IntN(20) == 0
			if g.IntN(5) == 0 {
				r.Job, r.Mishap = 30*time.Second, Mishap{Harm: Kill, After: 5*time.Second + g.upTo(20*time.Second)}
			}
			g.add(r)
		}
	}

	if g.IntN(3) == 0 { // a second job on the same key, whose tick is just as near
		g.add(Run{At: 8 * time.Minute, Host: "e", Schedule: "7 * * * *", RunID: nameOf(7 * time.Minute), Job: time.Second, Wait: time.Minute, Slots: line.Slots})
	}

	slices.SortStableFunc(g.plan.Steps, func(a, b Step) int { return cmp.Compare(a.start(), b.start()) })
	return g.plan
}

// localTick returns r's tick by the rules of a host without a Shift.
func (r *run) localTick() time.Time {
	tick, _ := time.Parse(time.RFC3339, r.RunID) // every run of the plan names a tick
	return tick.Add(-r.Shift)
}

// checkTzdata replaces the other checks in a plan with MixedTzdata, because they identify a tick by
// its run id.
func (w *world) checkTzdata() {
	for _, r := range w.runs {
		var earlier []*run // the jobs for the same local time that started before r's job or refusal
		for _, o := range w.runs {
			if o != r && o.Schedule == r.Schedule && o.localTick().Equal(r.localTick()) && o.job.ran.from < min(r.job.ran.from, r.refusedAt) {
				earlier = append(earlier, o)
			}
		}

		switch {
		case r.started() && !r.Rerun:
			w.checkTwinStart(r, earlier)
		case r.outcome == backends.Done, r.outcome == backends.Skipped:
			w.checkTwinRefusal(r, earlier)
		}
	}
}

func (w *world) checkTwinStart(r *run, earlier []*run) {
	for _, o := range earlier {
		if !o.Rerun && o.job.ran.has(r.job.ran.from) {
			w.violate(OneTwin, "%s starts while %s runs the same tick", r.name, o.name)
		}
		if o.outcome == backends.Succeeded && o.releasedAt < r.askedAt {
			w.violate(OneTwin, "%s repeats the tick that %s completed", r.name, o.name)
		}
	}

	limited := slices.DeleteFunc(slices.Clone(earlier), func(o *run) bool { return o.Rerun })
	if r.Attempts > 0 && len(limited) >= r.Attempts {
		w.violate(OneTwin, "%s starts a tick after %d attempts", r.name, len(limited))
	}
}

func (w *world) checkTwinRefusal(r *run, earlier []*run) {
	succeeded := slices.ContainsFunc(earlier, func(o *run) bool { return o.job.outcome == backends.Succeeded })
	ownSucceeded := slices.ContainsFunc(earlier, func(o *run) bool { return o.Shift == r.Shift && o.job.outcome == backends.Succeeded })

	if r.outcome == backends.Done {
		if !succeeded || r.Rerun {
			w.violate(OneTwin, "%s is wrongly refused as already done", r.name)
		}
		if !ownSucceeded && !r.killed() {
			w.reach("a tick's twin has succeeded")
			if !w.isDone(r) {
				w.violate(OneTwin, "%s does not mark its own tick as done", r.name)
			}
		}
		return
	}

	last := span{r.refusedAt - time.Second - w.reaction(), r.refusedAt}
	blocks := func(o *run) bool {
		return o != r && (w.holding(o).meets(last) || w.staleEntry(o).meets(last) || o.acquiring().longer(w.reaction()).meets(last))
	}
	failed := slices.ContainsFunc(earlier, func(o *run) bool { return o.Shift == r.Shift && r.mayLeave(o, r.refusedAt) })
	spent := r.Attempts > 0 && len(earlier) >= r.Attempts

	if !failed && !spent && !slices.ContainsFunc(w.runs, blocks) {
		w.violate(OneTwin, "%s is skipped, but nothing blocks it: %v", r.name, r.refusal)
	}
}
