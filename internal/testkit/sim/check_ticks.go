package sim

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// This file checks the fate of each tick: run, paused, skipped or missed. Ticks are times on the
// main store's clock, measured from the epoch.

// timetable holds what the checker knows about the ticks of one key.
type timetable struct {
	w       *world
	key     string
	runs    []*run
	clock   Store         // the store whose clock defines the ticks
	cadence               // zero unless the key always had the same schedule
	slack   time.Duration // the maximum error in a store's timing of a tick

	// The store tracks no tick before begins, and every tick after begun. Both are true times.
	begins, begun time.Duration
}

func (w *world) timetableOf(key string) *timetable {
	t := &timetable{w: w, key: key, clock: w.plan.Stores[0], begins: never, begun: never}
	t.slack = w.tolerance() + w.setForward(span{0, never}) + time.Second

	schedules, byHand := map[string]bool{}, 0
	for _, r := range w.runs {
		switch {
		case r.Key != key:
			continue
		case r.Schedule == "":
			byHand++
		default:
			schedules[r.Schedule], t.cadence = true, cadenceOf(r.Schedule)
			t.begins = min(t.begins, r.life.from-t.every-t.slack)
		}

		if r.Schedule != "" && r.granted() && !r.outage {
			t.begun = min(t.begun, r.grantedAt+t.slack)
		}
		t.runs = append(t.runs, r)
	}

	if len(schedules) != 1 || byHand > 3 {
		t.cadence = cadence{}
	}
	return t
}

// tickOf returns the tick that a run id names.
func tickOf(id string) time.Duration {
	named, _ := time.Parse(time.RFC3339, id)
	return named.Sub(epoch)
}

func nameOf(tick time.Duration) string { return epoch.Add(tick).Format(time.RFC3339) }

// around returns the range of true times in which the store's clock reached tick.
func (t *timetable) around(tick time.Duration) span {
	s := t.clock
	at := tick - s.Offset
	at -= time.Duration(float64(at) * float64(s.Drift) / float64(1e6+s.Drift))

	return span{at - t.slack, at + t.slack}
}

// lastTicks returns the ticks between the key's first run and the true time until, newest first and
// at most 1,000.
func (t *timetable) lastTicks(until time.Duration) (ticks []time.Duration) {
	if t.every == 0 || t.begun == never {
		return nil
	}

	tick := t.lastTick(t.clock.shows(until) - t.slack)
	for ; t.around(tick).from > t.begun && len(ticks) < 1000; tick -= t.every {
		ticks = append(ticks, tick)
	}
	return ticks
}

// affects reports whether tick may be affected if the store forgot the key at forgotAt. The effect
// lasts until the next scheduled run records the schedule again, plus one interval because a run
// may belong to the tick just after its start.
func (t *timetable) affects(forgotAt, tick time.Duration) bool {
	return !slices.ContainsFunc(t.runs, func(r *run) bool {
		tells := r.Schedule != "" && r.granted() && !r.outage && r.earliestGrant() > forgotAt
		return tells && r.grantedAt+t.every < t.around(tick).from
	})
}

// lostData applies if the main store may have lost a pause, or its information about tick.
func (t *timetable) lostData(tick time.Duration) exemption {
	return exemptIf(slices.ContainsFunc(t.w.undone, func(u undone) bool {
		pauses := slices.ContainsFunc(t.w.commands, func(c *command) bool { return c.process == u.by && c.Verb == Pause })
		return u.in.index == 0 && (pauses || t.affects(u.lostAt, tick))
	}), dataLoss)
}

// exemptions returns the reasons why the main store may not know what happened to the key at tick.
func (t *timetable) exemptions(tick time.Duration) []exemption {
	forgets := func(c *command) bool {
		named := c.Key == t.key && (c.RunID == "" || c.RunID == nameOf(tick))
		return c.Verb == Forget && named && t.affects(c.effect().to, tick) && c.effect().from != never
	}
	prunes := func(c *command) bool { return c.Verb == Prune && c.For > 0 && t.affects(c.effect().to, tick) }

	return []exemption{
		t.lostData(tick),
		exemptIf(slices.ContainsFunc(t.w.commands, forgets), forgotten),
		exemptIf(slices.ContainsFunc(t.w.commands, prunes), idleKey),
		exemptIf(now()-t.begins > doneAge-day, retention),
	}
}

// expiredBeforeTracking applies if history_keep removed the record of the run that blocked tick
// before the key's first scheduled run, which classifies the earlier ticks from the records.
func (t *timetable) expiredBeforeTracking(tick time.Duration) exemption {
	untracked, newer := span{t.around(tick).to, t.begun}, 0
	for _, r := range t.runs {
		if r.Schedule == "" && r.granted() && untracked.has(r.grantedAt) {
			newer++
		}
	}
	return exemptIf(t.w.plan.Keep > 0 && newer >= t.w.plan.Keep, retention)
}

func (t *timetable) any(tick time.Duration, f func(*run) bool) bool {
	id := nameOf(tick)
	return slices.ContainsFunc(t.runs, func(r *run) bool { return r.RunID == id && f(r) })
}

func (t *timetable) surelyStarted(tick time.Duration) bool {
	return t.any(tick, func(r *run) bool { return r.started() && !r.outage })
}

// maybeStarted reports whether a run of tick may have had a lease, or an operator may have marked
// tick as done, before the given time.
func (t *timetable) maybeStarted(tick, before time.Duration) bool {
	mayHaveRun := func(r *run) bool { return r.life.from < before && (r.granted() || r.sentAcquire) }
	return t.any(tick, mayHaveRun) || t.w.mayBeMarked(t.key, nameOf(tick), before)
}

func (t *timetable) surelyPaused(tick time.Duration) bool {
	at := t.around(tick)
	return slices.ContainsFunc(t.w.commands, func(c *command) bool {
		paused := t.w.surelyPaused(c, t.key)
		return paused.has(at.from) && paused.has(at.to) && !t.metFirstRun(c)
	})
}

// metFirstRun reports whether a bulk pause was issued while the key's first run was acquiring, in
// which case the pause did not find the key.
func (t *timetable) metFirstRun(pause *command) bool {
	knownBefore := func(r *run) bool { return !r.outage && r.grantedAt < pause.life.from }
	wasAsking := func(r *run) bool { return r.sentAcquire && r.acquiring().meets(pause.life) }

	return pause.All && !slices.ContainsFunc(t.runs, knownBefore) && slices.ContainsFunc(t.runs, wasAsking)
}

// maybePaused reports whether a pause may have cancelled tick: the key was paused at tick, or during
// a run of that tick. A pause that only a late run with --catch-up meets cancels nothing.
func (t *timetable) maybePaused(tick time.Duration) bool {
	return t.w.mayBePaused(t.key, t.around(tick)) || t.any(tick, func(r *run) bool {
		punctual := func(shown span) bool { return shown.from < tick+time.Minute }
		if r.series != nil && !slices.ContainsFunc(t.w.clocksAt(r.first, r.beganAt), punctual) {
			return t.pausedInAnyStore(r, tick)
		}
		return t.w.mayBePausedFor(r, r.life)
	})
}

// pausedInAnyStore reports whether a pause of one of r's keys may have begun before tick, according
// to the clock of any store, and lasted until tick.
func (t *timetable) pausedInAnyStore(r *run, tick time.Duration) bool {
	return slices.ContainsFunc(t.w.plan.Stores, func(s Store) bool {
		other := *t
		other.clock = s
		return t.w.mayBePausedFor(r, span{t.around(tick).from, max(t.around(tick).to, other.around(tick).to)})
	})
}

func (t *timetable) surelySkipped(tick time.Duration) bool {
	at := t.around(tick)
	return slices.ContainsFunc(t.runs, func(r *run) bool {
		undisturbed := !r.outage && firstOf(t.w.leaseExemptions(r, at.to)) == ""

		// If a run did not release its lease, the store knows of the run only up to its last
		// renewal.
		storeKnew := r.released() || !r.faultedDuring(span{at.from - r.TTL, at.to})

		return r.Slots == 1 && r.job.ran.has(at.from) && r.job.ran.has(at.to) && undisturbed && storeKnew
	})
}

func (t *timetable) maybeSkipped(tick time.Duration) bool {
	at := t.around(tick)
	held := func(r *run) bool { return t.w.holding(r).meets(at) || (r.sentAcquire && r.life.meets(at)) }
	refused := func(r *run) bool {
		return !r.granted() && !r.declined() && (r.outcome == backends.Skipped || r.faulted())
	}

	return slices.ContainsFunc(t.runs, held) || t.any(tick, refused)
}

// checkFates checks that the history's gaps contain exactly the ticks that have no other fate.
// checkHistory covers the records of runs.
func (w *world) checkFates(key string) {
	t := w.timetableOf(key)
	if t.begins == never {
		return
	}

	asked := now()
	w.histories[key] = w.carryOut(Command{Verb: Table, Key: key}).records

	if w.plan.Strict {
		t.checkEachTick(w.histories[key])
	}

	missed := backends.Query{Outcomes: []backends.Outcome{backends.Missed}}.Select(slices.Clone(w.histories[key]))
	for i, gap := range missed {
		t.checkGap(gap)

		if i > 0 && gap.Schedule == missed[i-1].Schedule && missed[i-1].StartedAt.Sub(gap.EndedAt) <= cadenceOf(gap.Schedule).every {
			w.violateUnless(t.exemptions(gap.EndedAt.Sub(epoch)), OneFate, "the gaps of %q from %s and %s are adjacent, but were not merged", key, gap.RunID, missed[i-1].RunID)
		}
	}

	for _, tick := range t.lastTicks(asked - t.every) {
		has := func(gap backends.Record) bool {
			return !epoch.Add(tick).Before(gap.StartedAt) && !epoch.Add(tick).After(gap.EndedAt)
		}
		if !slices.ContainsFunc(missed, has) && !t.maybeStarted(tick, never) && !t.maybePaused(tick) && !t.maybeSkipped(tick) {
			w.violateUnless(t.exemptions(tick), OneFate, "the tick %s of %q did not run, was not paused or skipped, and is not reported as missed", nameOf(tick), key)
		}
	}
}

// checkGap checks that no tick in gap has another fate.
func (t *timetable) checkGap(gap backends.Record) {
	every, first, last := cadenceOf(gap.Schedule).every, gap.StartedAt.Sub(epoch), gap.EndedAt.Sub(epoch)
	if gap.RunID != nameOf(first) || gap.Ticks != int((last-first)/every)+1 {
		t.w.violate(OneFate, "the gap from %v to %v has the run id %s and %d ticks", gap.StartedAt, gap.EndedAt, gap.RunID, gap.Ticks)
	}
	if t.around(last).to < t.w.calmAt {
		t.w.reach("a gap stays after a later run")
	}

	for tick := last; tick >= first && last-tick < 1000*every; tick -= every {
		t.checkMarkedTick(tick)

		var fate string
		var erased exemption
		switch {
		case t.surelyStarted(tick) && t.w.forgot(t.key, nameOf(tick), span{0, never}) == "":
			fate = "has run"
		case t.surelyPaused(tick) && t.w.forgot(t.key, "", span{tick, never}) == "": // forgetting a key also forgets its pauses
			fate = "came during a pause"
		case t.surelySkipped(tick):
			fate, erased = "came during a run", t.expiredBeforeTracking(tick)
		case t.around(tick).to < t.begins:
			fate = "came before the first run"
		case t.surelyStarted(tick), t.surelyPaused(tick):
			fate, erased = "has run or came during a pause", forgotten
		default:
			continue
		}

		// forget and prune may lose gaps, but must not invent any.
		t.w.violateUnless([]exemption{t.lostData(tick), erased}, OneFate, "the tick %s of %q is reported as missed, but %s", nameOf(tick), t.key, fate)
	}
}
