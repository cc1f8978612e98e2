package sim

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file generates and checks runs that are recorded long after they ended.

// All runs of slottedKey have the same --pause-after limit and several slots.
const slottedKey = "slotted"

// oldRecords adds such runs to some plans, on keys of their own.
func (g *generator) oldRecords() {
	if g.plan.Seed%kindsOfPlans != 4 || g.plan.Seed/kindsOfPlans%3 != 1 {
		return
	}

	// checkPauseAfter needs runs to end in the order of their grants. With several slots, an outage
	// could change that order.
	for _, step := range g.plan.Steps {
		if _, isOutage := step.(Outage); isOutage {
			g.lateUnstartedAttempt()
			return
		}
	}
	g.crashesInUnusedSlots()
}

// crashesInUnusedSlots kills two runs that started while a third held the first slot. Later runs
// use only the first slot, so the crashes stay unrecorded.
func (g *generator) crashesInUnusedSlots() {
	line := Run{At: g.from, Key: slottedKey, Slots: 3, PauseAfter: pick(g.Rand, 3, 3, 4), Job: 3 * time.Second}
	g.add(line)

	killed := line
	killed.At, killed.Job, killed.Mishap = g.from+time.Second, time.Minute, Mishap{Harm: Kill, After: 4 * time.Second}
	g.add(killed)
	g.add(killed)

	for n := range 5 {
		line.At, line.Job, line.Fails = g.from+time.Duration(n+4)*5*time.Second, 0, g.IntN(3) > 0
		g.add(line)
	}
}

// lateUnstartedAttempt freezes a run at its grant, which the store then loses. Another run uses the
// only attempt, and its record is archived before the first run reports that it did not start.
func (g *generator) lateUnstartedAttempt() {
	if len(g.plan.Stores) > 1 {
		return // the data loss affects only one store, and --attempts excludes a fallback store
	}

	at := g.from + 2*time.Minute
	payment := func(after time.Duration, m Mishap) Run {
		return Run{At: at + after, Key: "payment", RunID: "order", Attempts: 1, Fails: true, Mishap: m}
	}

	g.add(payment(0, Mishap{Harm: FreezeHost, AtJob: true, For: time.Minute}))
	g.add(Outage{At: at + time.Second, For: time.Second, Loses: 2 * time.Second})
	g.add(payment(20*time.Second, Mishap{}))
	for n := range 16 {
		g.add(Run{At: at + time.Duration(30+n)*time.Second, Key: "payment"})
	}
	g.add(payment(2*time.Minute, Mishap{}))
}

func (u *user) PausedItself(string) {
	if u.r.Key == slottedKey {
		u.r.post("pause warning", func() { u.r.pauseWarnings++ })
	}
}

func (u *user) notePauseAlert(rec backends.Record) {
	if u.r.Key == slottedKey && strings.Contains(rec.Reason, "now paused") {
		u.r.post("pause alert", func() { u.r.pauseAlerts++ })
	}
}

// checkAutomaticPause checks that the pause that refused r was justified and announced.
func (w *world) checkAutomaticPause(r *run, rivals []*run) {
	held, refused := errors.AsType[*backends.HeldError](r.refusal)
	if r.Key != slottedKey || !refused || held.Holder != "--pause-after" || w.disturbed(span{0, never}) {
		return
	}

	earlier := slices.DeleteFunc(slices.Clone(rivals), func(o *run) bool { return o.life.from > r.life.from })
	failures, warnings, alerts := 0, r.pauseWarnings, r.pauseAlerts
	for _, o := range earlier {
		ended := min(o.releasedAt, o.life.to+o.TTL+w.tolerance())
		succeedsLater := func(s *run) bool { return s.outcome == backends.Succeeded && s.life.from > ended }
		if w.mayCount(o) && !slices.ContainsFunc(earlier, succeedsLater) {
			failures++
		}
		warnings, alerts = warnings+o.pauseWarnings, alerts+o.pauseAlerts
	}

	if failures < r.PauseAfter {
		w.violate(PausesRightly, "%s finds its key paused, although only %d runs have failed since the last success", r.name, failures)
	}
	if warnings != 1 || alerts != 1 {
		w.violate(PausesRightly, "%s finds its key paused after %d warnings and %d alerts", r.name, warnings, alerts)
	}
}
