package sim

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file generates and checks lockrun done commands.

// doneMarks adds commands that mark some of the plan's ticks and run ids as done, before, during or
// after their runs. It uses a separate random source so that it does not affect the rest of the
// plan.
func (g *generator) doneMarks() {
	random := rand.New(rand.NewPCG(g.plan.Seed, 2))

	var named []Run
	for _, step := range g.plan.Steps {
		if r, isRun := step.(Run); isRun && r.RunID+r.Schedule != "" && r.At >= g.from {
			named = append(named, r)
		}
	}
	if len(named) == 0 || g.plan.Strict || random.IntN(4) > 0 {
		return
	}

	own := &generator{Rand: random, odds: map[string]int{}}
	for range 1 + own.IntN(3) {
		r := pick(random, named...)
		c := Command{Verb: Done, Host: own.host(), Key: r.Key, RunID: r.RunID, Mishap: own.mishap()}
		c.At = max(0, r.At+pick(random, -own.upTo(3*time.Second), own.upTo(50*time.Millisecond), own.upTo(15*time.Second)))
		if c.RunID == "" {
			c.RunID = nameOf(cadenceOf(r.Schedule).tickOfStart(g.plan.Stores[0].shows(r.At)))
		}
		g.add(c)

		if own.IntN(4) == 0 {
			g.add(Command{At: c.At + own.upTo(3*time.Second), Verb: Forget, Host: c.Host, Key: c.Key, RunID: c.RunID})
		}
	}
}

// mayBeMarked reports whether an operator may have marked runID as done before the given time.
func (w *world) mayBeMarked(key, runID string, before time.Duration) bool {
	return slices.ContainsFunc(w.commands, func(c *command) bool {
		return c.Verb == Done && c.Key == key && c.RunID == runID && c.effect().from < before
	})
}

// mayHaveMarkedNewerTick reports whether a tick later than r's may have been marked as done by the
// time r was refused.
func (w *world) mayHaveMarkedNewerTick(r *run) bool {
	return slices.ContainsFunc(w.commands, func(c *command) bool {
		return c.Verb == Done && c.Key == r.Key && tickOf(c.RunID) > tickOf(r.RunID) && c.effect().from < r.refusedAt
	})
}

// manualMarkExemptions returns the reasons why the stores may no longer have c's done-mark at time
// at.
func (w *world) manualMarkExemptions(c *command, at time.Duration) []exemption {
	made, lost := c.life.from, w.lostWrites(c.process, at)
	if c.foundDone || len(w.plan.Stores) > 1 { // c may have relied on another process's write
		made, lost = 0, w.lostData(span{0, c.life.to}, at)
	}

	return []exemption{
		w.forgot(c.Key, c.RunID, span{c.life.from, at}),
		lost,
		w.lostCopies(span{c.life.from, at}, ofRunIDs, ofTicks),
		exemptIf(at-made > doneAge-day, retention),
	}
}

// checkMark checks the result of lockrun done, and that no run started the marked run id
// afterwards.
func (w *world) checkMark(c *command) {
	if c.Verb != Done {
		return
	}

	meant := slices.DeleteFunc(slices.Clone(w.runs), func(r *run) bool { return r.Key != c.Key || r.RunID != c.RunID })

	switch {
	case c.succeeded():
		w.reach("a run is marked as done")
		for _, r := range meant {
			w.checkRunAgainstMark(c, r)
		}

	case !c.refused():

	case errors.As(c.err, new(*backends.HeldError)):
		w.reach("a mark is refused while its run holds the key")

		mayHold := func(r *run) bool {
			unnamed := r.RunID == "" && r.faulted() // r was killed before it reported its tick

			// Until its job starts, a catch-up run may acquire one tick and then release it in
			// favor of an older tick.
			undecided := r.series != nil && r.acquiring().meets(c.life)

			return r.Key == c.Key && (r.RunID == c.RunID || unnamed || undecided) && (w.holding(r).meets(c.life) || (r.sentAcquire && r.life.meets(c.life)))
		}
		if !slices.ContainsFunc(w.runs, mayHold) {
			w.violate(TrueRefusals, "%s is refused, but no run of %q holds the key: %v", c.name, c.RunID, c.err)
		}

	default:
		lacksTick := func(r *run) bool {
			_, noTime := time.Parse(time.RFC3339, c.RunID)
			return r.Key == c.Key && r.Schedule != "" && (noTime != nil || tickOf(c.RunID)%cadenceOf(r.Schedule).every != 0)
		}
		if !slices.ContainsFunc(w.runs, lacksTick) {
			w.violate(TrueRefusals, "%s is refused, although %q is a valid run id for the job: %v", c.name, c.RunID, c.err)
		}
	}
}

// checkRunAgainstMark checks that r's job ended before c marked its run id as done.
func (w *world) checkRunAgainstMark(c *command, r *run) {
	if !r.started() || w.mayRerun(r) {
		return
	}

	withoutMainStore := exemptIf(r.outage, onUnavailable)

	switch {
	case r.askedAt > c.life.to:
		w.violateUnless(append(w.manualMarkExemptions(c, r.grantedAt), withoutMainStore), DoneOnce,
			"%s starts %q, which %s has marked as done", r.name, r.RunID, c.name)
	case r.job.ran.has(c.life.to) && !c.foundDone:
		exemptions := slices.Concat(w.leaseExemptions(r, c.life.to), w.manualMarkExemptions(c, c.life.to), []exemption{withoutMainStore})
		w.violateUnless(exemptions, DoneOnce, "%s marks %q as done, while %s runs it", c.name, c.RunID, r.name)
	}
}

// checkMarkRecords checks that lockrun done left one history record, without an attempt number or a
// duration.
func (w *world) checkMarkRecords(c *command, records []backends.Record) {
	for _, rec := range records {
		ranNothing := rec.Attempt == 0 && rec.Token == 0 && rec.Duration == nil && rec.ExitCode == nil
		if rec.Outcome != backends.Succeeded || rec.RunID != c.RunID || !ranNothing {
			w.violate(TrueHistory, "%s has marked %q, but its record is %s of %q, attempt %d", c.name, c.RunID, rec.Outcome, rec.RunID, rec.Attempt)
		}
	}

	changedNothing := c.refused() || c.foundDone
	onlyStore := len(w.plan.Stores) == 1 // with several stores, the main store may already have had the mark
	since := span{c.life.from - w.tolerance(), never}

	switch {
	case len(records) > 1, len(records) == 1 && changedNothing && !c.faulted():
		w.violate(TrueHistory, "%s has %d records (changed nothing: %t)", c.name, len(records), changedNothing)
	case len(records) == 0 && c.succeeded() && !changedNothing && onlyStore:
		exemptions := []exemption{w.forgot(c.Key, "", since), w.pruned(since), w.lostWrites(c.process, never), w.lostCopies(since, ofPages),
			exemptIf(w.plan.Keep > 0 || now()-c.life.from > historyAge-time.Hour, retention)}
		w.violateUnless(exemptions, TrueHistory, "%s has marked %q, but has no record of that", c.name, c.RunID)
	}
}

// checkMarkedTick checks that a tick that the history reports as missed was not marked as done.
func (t *timetable) checkMarkedTick(tick time.Duration) {
	for _, c := range t.w.commands {
		if c.Verb == Done && c.Key == t.key && c.RunID == nameOf(tick) && c.succeeded() {
			exemptions := []exemption{t.w.forgot(c.Key, c.RunID, span{c.life.from, never}), t.lostData(tick), t.w.lostWrites(c.process, never)}
			t.w.violateUnless(exemptions, OneFate, "the tick %s of %q is reported as missed, but %s marked it as done", c.RunID, t.key, c.name)
		}
	}
}
