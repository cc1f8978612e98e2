package sim

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
)

// This file checks what history, status and check report about a moved job.

// checkSuccessRecords checks that only a job's own success is recorded as one.
func (w *world) checkSuccessRecords() {
	for _, rec := range w.carryOut(Command{Verb: History}).records {
		earned := func(r *run) bool { return r.name == rec.Holder && r.job.outcome == backends.Succeeded }
		if rec.Outcome == backends.Succeeded && !slices.ContainsFunc(w.runs, earned) {
			w.violate(ReportsMove, "the history has a success of %s for %s, whose job did not succeed", rec.Holder, rec.RunID)
		}
	}
}

// reading returns the times that the store's clock may have shown during c.
func (m moves) reading(c *command) span { return span{c.life.from - m.blur(), c.life.to + m.blur()} }

// checkNextStart checks that the next start omits a tick exactly if its twin has succeeded.
func (m moves) checkNextStart(c *command) {
	verdict, limited := health.Evaluate(c.entry), every(m.installs, func(i *install) bool { return i.Attempts > 0 })
	if verdict.Next.IsZero() || health.PauseOf(c.entry) != nil {
		return
	}

	possible := m.during(c.life)
	shown := scheduledTick{verdict.Schedule, verdict.Next.Sub(epoch)}
	coming := scheduledTick{verdict.Schedule, calendarOf(verdict.Schedule).next(m.reading(c).to)}

	repeats := func(o *run) bool {
		joins := func(known remembered) bool { return known.joins(shown, o.tick()) }
		return o.succeededBefore(c.life.from) && every(possible, joins)
	}
	replaces := func(o *run) bool {
		joins := func(known remembered) bool { return known.hasTwinAt(coming, o.tick().at) }
		return (m.countsAsSuccess(o, c.life.to) || m.closedBefore(o, c.life.to)) && slices.ContainsFunc(possible, joins)
	}

	switch {
	case limited && slices.ContainsFunc(m.runs, repeats):
		m.violate(ReportsMove, "%s shows the next start %s, although its twin has succeeded", c.name, nameOf(shown.at))
	case shown.at <= coming.at:
	case limited && slices.ContainsFunc(m.runs, replaces):
		m.reach("moves: the next start omits a tick")
	default:
		m.violate(ReportsMove, "%s omits the next start %s, although no twin has succeeded", c.name, nameOf(coming.at))
	}
}

// checkLeftBehind checks that c names a host exactly if it still starts an earlier schedule.
func (m moves) checkLeftBehind(c *command) {
	possible := m.during(c.life)

	for _, named := range c.entry.LeftBehind {
		tick := named.At.Sub(epoch)
		isEarlier := func(known remembered) bool { return known.isEarlier(named.Schedule) }
		starts := slices.DeleteFunc(slices.Clone(m.runs), func(r *run) bool {
			return r.Schedule != named.Schedule || (r.RunID != "" && r.tick().at != tick)
		})
		isNamed := func(r *run) bool {
			refusedBefore := func(o *run) bool { return o.outcome == backends.Done && o.closedTickBefore(r.life.from) }
			return r.name == named.Holder && (r.mayHaveUsedAttempt(c.life.to) || !slices.ContainsFunc(starts, refusedBefore))
		}

		switch {
		case !slices.ContainsFunc(possible, isEarlier) || len(starts) == 0:
			m.violate(ReportsMove, "%s wrongly reports a host as left behind on %q at %s", c.name, named.Schedule, nameOf(tick))
		case !slices.ContainsFunc(starts, isNamed):
			isArchived := named.Holder == "" && slices.ContainsFunc(starts, func(r *run) bool { return m.mayBeArchived(r, c) })
			m.violateUnless([]exemption{exemptIf(isArchived, latestRecords)}, ReportsMove, "%s wrongly names %q as left behind", c.name, named.Holder)
		}
	}

	for _, r := range m.runs {
		isLeftBehind := func(known remembered) bool { return m.showsLeftBehind(r, known, c) }
		isNamed := func(named core.LeftBehind) bool { return named.Schedule == r.Schedule }

		switch {
		case !every(possible, isLeftBehind):
		case slices.ContainsFunc(c.entry.LeftBehind, isNamed):
			m.reach("moves: check names a host whose run has ended as " + string(r.outcome))
		default:
			m.violate(ReportsMove, "%s does not name %s, which is left behind on %q", c.name, r.name, r.Schedule)
		}
	}
}

// mayBeArchived reports whether r has a record, and five later ones may have displaced it from the
// key's latest records before c.
func (m moves) mayBeArchived(r *run, c *command) bool {
	later := 0
	for _, o := range m.runs {
		if o != r && o.mayHaveUsedAttempt(c.life.to) && m.holding(o).to > r.life.from {
			later++
		}
	}
	return r.mayHaveUsedAttempt(c.life.to) && later >= 5
}

// closedTickBefore reports whether r had run its job, or had been refused as done, before t.
func (r *run) closedTickBefore(t time.Duration) bool {
	return r.life.to < t && !r.faulted() && (r.started() || r.outcome == backends.Done)
}

// showsLeftBehind reports whether r obliges c to name a host, given that the key remembers known.
func (m moves) showsLeftBehind(r *run, known remembered, c *command) bool {
	reading := m.reading(c)
	closesLatest := func(o *run, schedule string) bool {
		ticks := calendarOf(schedule)
		return o.closedTickBefore(c.life.from) && o.tick().at == ticks.latest(reading.from) && o.tick().at == ticks.latest(reading.to)
	}

	mayMoveLater := func(i *install) bool {
		return i.mayMove() && i.effect().meets(span{r.tick().at - m.blur() - time.Second, c.life.to})
	}
	sharesTick := func(o *run) bool { return o.sameRun(r) && o.Schedule != r.Schedule }
	showsNewest := func(o *run) bool { return closesLatest(o, known.newest()) }

	return known.isEarlier(r.Schedule) && closesLatest(r, r.Schedule) && slices.ContainsFunc(m.runs, showsNewest) &&
		!slices.ContainsFunc(m.installs, mayMoveLater) && !slices.ContainsFunc(m.runs, sharesTick)
}
