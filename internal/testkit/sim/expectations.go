package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
)

// This file checks the schedules that lockrun crontab --apply makes a store expect.

// generateApplies returns a plan without faults, in which a job's schedule changes back and forth.
// Hosts miss ticks, and some keep their old line. No two steps overlap, so that the plan has the
// same result if the Apply commands do nothing.
func generateApplies(seed uint64) Plan {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 9)), odds: map[string]int{}, plan: Plan{Seed: seed, Applies: true}}

	s := g.store()
	s.Offset, s.Drift, s.Blur, s.Latency = 0, 0, 0, min(s.Latency, 5*time.Millisecond)
	g.plan.Stores = []Store{s}

	schedules := []string{everyMinute, everyFiveMinutes}
	line := Run{Schedule: pick(g.Rand, schedules...), CatchUp: pick(g.Rand, 0, 0, 3*time.Minute, time.Hour), Attempts: pick(g.Rand, 0, 1)}
	starts, staleHosts := pick(g.Rand, 30, 80), pick(g.Rand, 0, 0, 30) // in percent

	for minute := range time.Duration(8 + g.IntN(12)) {
		at := (minute + 1) * time.Minute

		for i, host := range []string{"a", "b"} {
			r := line
			if g.IntN(100) < staleHosts {
				r.Schedule = pick(g.Rand, schedules...)
			}

			r.Host, r.At, r.Fails = host, at+time.Duration(1+5*i)*time.Second, g.IntN(8) == 0
			if at%cadenceOf(r.Schedule).every == 0 && g.IntN(100) < starts {
				g.add(r)
			}
		}

		if minute == 0 || g.IntN(4) == 0 {
			line.Schedule = pick(g.Rand, schedules...)
			g.add(Command{At: at + 30*time.Second, Verb: Apply, Schedule: line.Schedule})
		}
	}
	return g.plan
}

func (c *command) apply(set *storeset.Set) error {
	main, err := set.Main().Open()
	if err != nil || c.w.plan.IgnoresApplies {
		return err
	}
	return main.Expect(c.ctx, []core.InstalledJob{{Key: c.Key, Schedule: c.Schedule, Zone: "UTC", Changed: true}})
}

// runSummary is what an expectation must not change about a run.
type runSummary struct {
	decision string
	requests int
}

func (r *run) summary() runSummary {
	return runSummary{fmt.Sprintf("%s on %s, for the tick %q, ends as %q", r.name, r.host, r.RunID, r.outcome), r.requests}
}

// compareRuns checks the runs of a plan against those of the same plan without its Apply commands.
func compareRuns(with, without []runSummary) []Violation {
	for i := range max(len(with), len(without)) {
		a, b := append(with, make([]runSummary, i+1)...)[i], append(without, make([]runSummary, i+1)...)[i]

		switch {
		case a.decision != b.decision:
			return []Violation{{OnlyReports, fmt.Sprintf("%s, but without --apply %s", cmp.Or(a.decision, "no run follows"), cmp.Or(b.decision, "no run follows"))}}
		case a.requests > b.requests:
			return []Violation{{OnlyReports, fmt.Sprintf("%s after %d requests, but without --apply after %d", a.decision, a.requests, b.requests)}}
		}
	}
	return nil
}

// checkExpectedTicks checks the history's gaps against the schedule that was applied or run last
// before each tick. It replaces the other checks, which assume that a key has one schedule.
func (w *world) checkExpectedTicks() {
	type change struct {
		at       time.Duration
		schedule string
		applied  bool
		delay    time.Duration // how long after its tick the run started
	}

	var changes []change
	for _, c := range w.commands {
		if c.Verb == Apply {
			changes = append(changes, change{c.At, c.Schedule, true, 0})
		}
	}
	for _, r := range w.runs {
		if r.series != nil || w.plan.IgnoresApplies {
			return // --catch-up starts ticks at other times
		}
		if r.started() && r.Key == defaultKey && r.Schedule != "" {
			changes = append(changes, change{r.At, r.Schedule, false, r.At % cadenceOf(r.Schedule).every})
		}
	}
	slices.SortFunc(changes, func(a, b change) int { return cmp.Compare(a.at, b.at) })

	previousDelay := func(at time.Duration) time.Duration {
		for _, c := range slices.Backward(changes) {
			if !c.applied && c.at < at {
				return c.delay
			}
		}
		return 0
	}

	history := w.carryOut(Command{Verb: Table}).records
	gaps := backends.Query{Outcomes: []backends.Outcome{backends.Missed}}.Select(history)

	for tick := time.Minute; tick < w.calmAt-3*time.Minute; tick += time.Minute {
		next, _ := slices.BinarySearchFunc(changes, tick, func(c change, t time.Duration) int { return cmp.Compare(c.at, t) })
		if next == 0 {
			continue
		}

		isTickOf := func(schedule string) bool { return tick%cadenceOf(schedule).every == 0 }
		reported := slices.DeleteFunc(slices.Clone(gaps), func(gap backends.Record) bool {
			return !isTickOf(gap.Schedule) || !(span{gap.StartedAt.Sub(epoch), gap.EndedAt.Sub(epoch) + 1}).has(tick)
		})

		last := changes[next-1]
		ran := slices.ContainsFunc(w.runs, func(r *run) bool { return r.RunID == nameOf(tick) && r.started() })
		// A run on another schedule cancels the latest tick if that is not yet overdue by two
		// minutes, plus the delay with which the previous run started.
		mayBeCancelled := slices.ContainsFunc(changes[next:], func(c change) bool {
			return !c.applied && c.schedule != last.schedule && c.at <= tick+2*time.Minute+previousDelay(c.at)
		})

		switch {
		case len(reported) > 1, len(reported) == 1 && (ran || reported[0].Schedule != last.schedule):
			w.violate(ExpectedTicks, "the tick %s is wrongly reported as missed on %q", nameOf(tick), reported[0].Schedule)
		case len(reported) == 0 && isTickOf(last.schedule) && !ran && !mayBeCancelled:
			w.violate(ExpectedTicks, "the tick %s of %q did not run, and is not reported as missed", nameOf(tick), last.schedule)
		case len(reported) == 1 && last.applied:
			w.reach("an expected tick is missed")
		}
	}
}
