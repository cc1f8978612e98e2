package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/catchup"
	"github.com/lockrun/lockrun/internal/core"
)

// This file checks that a line on hosts in two zones starts once in each period. A period is named
// by the local date of its tick, which is the same in every zone. A scheduled start belongs to the
// period in which its scheduler fired, whichever tick lockrun has computed.

func calendarIn(zone, schedule string) *calendar {
	return calendarOf("CRON_TZ=" + zone + " " + schedule)
}

func (c *calendar) dateOf(tick time.Duration) string { return c.local(tick).Format(time.DateOnly) }

// zoneTicks returns the calendar by which lockrun has computed r's tick.
func (r *run) zoneTicks() *calendar { return calendarIn(r.Zone, r.Schedule) }

func (r *run) tickDate() string { return r.zoneTicks().dateOf(tickOf(r.RunID)) }

// periodServed returns the period that r stands for. If r catches up, its scheduler has missed the
// first time at which it would have fired for that tick.
func (r *run) periodServed() string {
	if r.FiredIn == "" {
		return r.tickDate()
	}

	cron := calendarIn(r.FiredIn, r.Schedule)
	return cron.dateOf(min(cron.latest(r.At), cron.next(tickOf(r.RunID)-1)))
}

// lags reports whether lockrun has computed the tick of an earlier period than r's.
func (r *run) lags() bool { return r.tickDate() != r.periodServed() }

// isTwinByZone reports whether r and o have different ticks on one date, each the other's nearest.
func (r *run) isTwinByZone(o *run) bool {
	own, other := tickOf(r.RunID), tickOf(o.RunID)
	return own != other && r.tickDate() == o.tickDate() && !r.zoneTicks().hasNearer(other, own) && !o.zoneTicks().hasNearer(own, other)
}

// zones holds the runs of a plan with Zones that have computed a tick.
type zones struct {
	*world
	named []*run
}

// checkZones replaces checkRuns in a plan with Zones, because those checks identify a period by its
// run id.
func (w *world) checkZones() {
	z := zones{w, slices.DeleteFunc(slices.Clone(w.runs), func(r *run) bool { return r.RunID == "" })}

	for _, r := range z.named {
		switch {
		case r.started():
			w.checkOverlap(r, w.rivalsOf(r))
			z.checkStart(r)
		case r.outcome == backends.Done, r.outcome == backends.Skipped:
			z.checkRefusal(r)
		}
	}
	for _, c := range w.commands {
		if c.Verb == Status && c.succeeded() {
			z.checkRefusedZones(c)
			z.checkMissed(c)
		}
	}
	w.checkSuccessRecords()
}

func (z zones) has(match func(*run) bool) bool { return slices.ContainsFunc(z.named, match) }

// checkStart checks that no earlier start in r's period forbade r's.
func (z zones) checkStart(r *run) {
	if !r.obeysTwins() {
		return
	}

	starts := 0
	for _, o := range z.named {
		switch {
		case !o.started() || o.grantedAt >= r.grantedAt:
		case o.periodServed() != r.periodServed():
			if r.isTwinByZone(o) {
				z.reach("zones: a run pays although its twin has served the previous period")
			}
		case z.whyBothStart(r, o) != "":
			z.reach("excused: " + string(z.whyBothStart(r, o)))
		default:
			if starts++; starts >= r.Attempts || o.succeededBefore(r.askedAt) || o.job.ran.has(r.job.ran.from) {
				z.violate(ZonesOnce, "%s starts the period %s again, after %s", r.name, r.periodServed(), o.name)
			}
		}
	}
}

// whyBothStart returns the limit that lets r ignore the earlier start o of its period, or "".
func (z zones) whyBothStart(r, o *run) exemption {
	next := o.zoneTicks().next(tickOf(o.RunID))
	startsNext := func(n *run) bool { return tickOf(n.RunID) == next && n.started() && n.grantedAt < r.askedAt }

	// A lagging run is refused if its own twin has succeeded, and o has started that zone's next tick.
	blocks := func(twin *run) bool {
		nextHasStarted := twin.Zone == o.Zone && o.job.ran.from < r.askedAt
		return r.isTwinByZone(twin) && twin.succeededBefore(r.askedAt) && nextHasStarted && !z.mayBeArchived(twin, r.grantedAt)
	}

	switch {
	case r.sameRun(o), r.lags() && z.has(blocks):
		return ""
	case r.lags(), o.lags():
		return laggingZone
	case !r.isTwinByZone(o):
		return distantZones
	case next <= r.grantedAt+time.Minute && r.zoneTicks().latest(next) == tickOf(r.RunID) && !z.has(startsNext):
		return newerTickOpen
	}
	return exemptIf(z.mayBeArchived(o, r.grantedAt), archivedTwin)
}

// mayBeArchived reports whether eight other ticks were requested between o's start and t.
func (z zones) mayBeArchived(o *run, t time.Duration) bool {
	later := map[string]bool{}
	for _, n := range z.named {
		if !n.sameRun(o) && n.life.meets(span{o.life.from, t}) {
			later[n.RunID] = true
		}
	}
	return len(later) >= 8
}

// checkRefusal checks that the period of r, which has not started, has another start.
func (z zones) checkRefusal(r *run) {
	if !r.obeysTwins() && z.refusedByZone(r) {
		z.violate(ZonesPay, "%s is refused as done, although no twin may refuse it", r.name)
	}

	inZone := func(o *run) bool { return o != r && o.Zone == r.Zone && o.life.from < r.refusedAt }
	if isLate := r.At-tickOf(r.RunID) > 15*time.Minute; isLate && r.CatchUp > 0 && !z.has(inZone) && z.refusedByZone(r) {
		z.violate(ReportsZones, "%s is refused by a twin, although --catch-up declines its tick", r.name)
	}

	serves := func(o *run) bool { return o.started() && o.periodServed() == r.periodServed() }
	if z.has(serves) {
		z.observeRefusal(r)
		return
	}

	holdsKey := func(o *run) bool { return o != r && z.holding(o).meets(r.acquiring()) }
	if r.outcome == backends.Skipped && z.has(holdsKey) {
		return
	}

	precedes := func(o *run) bool {
		return o.sameRun(r) && o.life.from < r.refusedAt && o.periodServed() != r.periodServed()
	}
	startedTick := func(o *run) bool { return precedes(o) && o.started() }
	markedTick := func(o *run) bool { return precedes(o) && o.outcome == backends.Done && !o.wasDeclined() }
	knewZone := func(o *run) bool {
		shown := o.started() || o.wasDeclined() || z.refusedByZone(o)
		return o.Zone == r.Zone && shown && o.life.to < tickOf(r.RunID)
	}

	exemptions := []exemption{exemptIf(z.has(startedTick), reusedTick), exemptIf(r.lags() && z.has(markedTick), markedTwin),
		exemptIf(r.wasDeclined() && !z.has(knewZone), unknownZone)}
	z.violateUnless(exemptions, ZonesPay, "%s is refused, and the period %s has no start: %v", r.name, r.periodServed(), r.refusal)
}

// wasDeclined reports whether --catch-up has declined r because its tick is not owed.
func (r *run) wasDeclined() bool { return errors.Is(r.refusal, catchup.ErrNotOwed) }

// refusedByZone reports whether r was refused as done, although no run had started its tick.
func (z zones) refusedByZone(r *run) bool {
	started := func(o *run) bool { return o.sameRun(r) && o.mayHaveUsedAttempt(r.refusedAt) }
	return r.outcome == backends.Done && !r.wasDeclined() && !z.has(started)
}

func (z zones) observeRefusal(r *run) {
	for _, o := range z.named {
		if !r.obeysTwins() || !o.started() || o.grantedAt > r.refusedAt || !r.isTwinByZone(o) || r.wasDeclined() {
			continue
		}

		switch {
		case o.job.ran.has(r.refusedAt):
			z.reach("zones: a twin is running")
		case r.FiredIn == "":
			z.reach("zones: a start that no scheduler made is refused")
		default:
			z.reach("zones: a twin has " + string(o.job.outcome))
		}
	}
}

// checkRefusedZones checks that c names a zone exactly while its latest tick is one that was refused
// because of the other zone's success.
func (z zones) checkRefusedZones(c *command) {
	reading := span{c.life.from - z.blur(), c.life.to + z.blur()}

	for _, named := range c.entry.RefusedZones {
		tick := named.Tick.Sub(epoch)
		isNamed := func(r *run) bool {
			succeeded := func(o *run) bool { return o.Zone == named.TwinZone && o.started() && r.isTwinByZone(o) }
			return r.name == named.Holder && r.Zone == named.Zone && r.zoneTicks().next(tick) > reading.from && z.has(succeeded)
		}
		if !z.has(isNamed) {
			z.violate(ReportsZones, "%s wrongly reports %+v", c.name, named)
		}
	}

	for _, r := range z.named {
		isNamed := func(named core.RefusedZone) bool { return named.Tick.Sub(epoch) == tickOf(r.RunID) }
		isLatest := r.life.to < c.life.from && r.zoneTicks().next(tickOf(r.RunID)) > reading.to

		switch {
		case !isLatest || !z.refusedByZone(r):
		case slices.ContainsFunc(c.entry.RefusedZones, isNamed):
			z.reach("zones: check names a refused host")
		default:
			z.violate(ReportsZones, "%s does not name %s, which was refused in %s", c.name, r.name, r.Zone)
		}
	}
}

// checkMissed checks that c does not list the tick of a zone that has failed to fire, if the other
// zone has taken over after it was refused in the previous period.
func (z zones) checkMissed(c *command) {
	for _, r := range z.named {
		if !r.started() || r.lags() || r.life.to > c.life.from {
			continue
		}

		previous := nameOf(r.zoneTicks().latest(tickOf(r.RunID) - 1))
		wasRefused := func(o *run) bool { return o.RunID == previous && o.life.to < r.life.from && z.refusedByZone(o) }
		if !z.has(wasRefused) {
			continue
		}

		z.reach("zones: a refused zone takes over")
		for _, s := range c.entry.Ticks {
			ticks := calendarIn(s.Zone, s.Schedule)
			isServed := func(tick time.Duration) bool { return tick < tickOf(r.RunID) && ticks.dateOf(tick) == r.tickDate() }

			if s.Fate == core.TickMissed && slices.ContainsFunc(ticks.ticks(span{s.First.Sub(epoch), s.Last.Sub(epoch) + 1}), isServed) {
				z.violate(ReportsZones, "%s lists %s as missed in %s, although %s has started that period", c.name, r.tickDate(), s.Zone, r.name)
			}
		}
	}
}
