package sim

import (
	"fmt"
	"testing"
	"time"
)

func TestZones(t *testing.T) {
	reached := map[string]int{}
	for seed := *first; seed < *first+max(*seeds, 10); seed++ {
		addReached(reached, checkPlan(t, fmt.Sprint("seed ", seed), generateZones(seed)))
	}
	logReached(t, reached)
}

func init() {
	rareCases = append(rareCases,
		"zones: a refused zone takes over",
		"zones: a run pays although its twin has served the previous period",
		"zones: a start that no scheduler made is refused",
		"zones: a twin has crashed",
		"zones: a twin has failed",
		"zones: a twin has succeeded",
		"zones: a twin is running",
		"zones: check names a refused host",
	)
	promiseScenarios = append(promiseScenarios, zoneScenarios...)
	mutants = append(mutants, zoneMutants...)
}

const berlin, newYork = "Europe/Berlin", "America/New_York"

// firing returns the run that a scheduler in the zone cron starts n days after the epoch.
func firing(n time.Duration, host, cron, zone string) Run {
	return Run{At: calendarIn(cron, dailyAt6).next(n*day) + s, Host: host, Schedule: dailyAt6, Attempts: 1, Zone: zone, FiredIn: cron}
}

func (r Run) with(change func(*Run)) Run {
	change(&r)
	return r
}

func catchingUp(r *Run) { r.CatchUp = 7 * day }

func startedAt(at time.Duration) func(*Run) {
	return func(r *Run) { r.At, r.FiredIn = at, "" }
}

func inZones(steps ...Step) Plan { return Plan{Zones: true, Steps: steps} }

var zoneScenarios = []scenario{
	{"a refused zone takes over", "succeeded done succeeded",
		inZones(firing(1, "a", berlin, berlin), firing(1, "b", newYork, newYork), Command{At: day + 20*time.Hour, Verb: Status},
			firing(2, "b", newYork, newYork), Command{At: 2*day + 20*time.Hour, Verb: Status})},

	{"a line is pasted in the west, where yesterday's tick is the latest", "succeeded succeeded done",
		inZones(firing(1, "a", berlin, berlin), firing(2, "a", berlin, berlin),
			firing(1, "d", newYork, newYork).with(startedAt(2*day+8*time.Hour)))},

	{"a crontab gains a TZ line", "succeeded succeeded succeeded",
		inZones(firing(1, "a", berlin, berlin), firing(2, "a", berlin, "UTC"), firing(3, "a", berlin, "UTC"))},

	{"the first run with a TZ line outwaits its zone's next tick", "succeeded succeeded succeeded",
		inZones(firing(1, "a", berlin, berlin),
			Command{At: 2 * day, Verb: Pause, For: 6*time.Hour + time.Minute},
			firing(2, "a", berlin, "UTC").with(func(r *Run) { r.Wait = 2 * time.Hour }), firing(3, "a", berlin, "UTC"))},

	{"a TZ line reaches two hosts on successive days", "succeeded succeeded skipped succeeded",
		inZones(firing(1, "a", berlin, berlin).with(catchingUp), firing(2, "a", berlin, berlin).with(catchingUp),
			firing(2, "b", berlin, "UTC").with(catchingUp).with(func(r *Run) { r.At += 5 * s }),
			firing(3, "a", berlin, "UTC").with(catchingUp))},

	{"a refused zone catches up its latest tick", "succeeded done succeeded",
		inZones(firing(1, "a", berlin, berlin).with(catchingUp), firing(1, "b", newYork, newYork).with(catchingUp),
			firing(2, "b", newYork, newYork).with(catchingUp).with(startedAt(2*day+20*time.Hour)))},

	{"a tick that the western zone has paid is not caught up", "succeeded succeeded succeeded",
		inZones(firing(1, "a", berlin, berlin).with(catchingUp), firing(2, "b", newYork, newYork).with(catchingUp),
			firing(4, "a", berlin, berlin).with(catchingUp))},

	{"a pasted line uses up the tick of a crontab that gains its zone", "succeeded done done succeeded",
		inZones(firing(1, "a", berlin, berlin), firing(1, "d", "UTC", "UTC").with(startedAt(day+9*time.Hour)),
			firing(2, "a", berlin, "UTC"), firing(3, "a", berlin, "UTC"))},

	{"a late start repeats a period if the other zone has missed its next tick", "succeeded succeeded",
		inZones(firing(1, "a", berlin, berlin), firing(1, "b", newYork, newYork).with(startedAt(2*day+8*time.Hour)))},
}

var zoneMutants = []mutant{
	{"zones: ticks of two zones are no twins", ZonesOnce, inState, `«!hasMoved» && schedule.Same`, `false`},
	{"zones: a newer tick excuses a run before it is due", ZonesOnce, inState, `!next.After(cron.Tick(at.Now))`, `true`},
	{"zones: a newer tick excuses a run after it has started", ZonesOnce, inState, `!d.hasStarted(schedule.RunID(next))`, `true`},
	{"zones: a newer tick excuses any run", ZonesOnce, inState, `s.Cron().Before(next).Equal(tick)`, `true`},

	{"zones: a scheduler in the twin's zone is refused", ZonesPay, inState, `return «!standsForNext»`, `true`},
	{"zones: a scheduler in the twin's zone is refused after a wait", ZonesPay, inState, `standsForNext := «nextIsOpen»`, `nextIsOpen && s.Cron().Before(at.Now).Equal(tick)`},
	{"zones: a refused zone is new to --catch-up", ZonesPay, inState, "range «d.refusedByZone()» {\n\t\tall = append(all, core.SeenSchedule", `nil`},
	{"zones: a run without --attempts has twins", ZonesPay, inState, `if «r.Attempts == 0» || r.Rerun {`, `false`},

	{"zones: a twin overrides a declined catch-up", ReportsZones, inCatchup, `twin.Cause == core.OtherZone`, `false`},
	{"zones: a tick is missed although its twin has started", ReportsZones, inState, `d.refusedByZone() != nil`, `false`},
	{"zones: check names no refused zone", ReportsZones, inState, `; «refused.zonedSchedule().Cron().After(tick)».After(at.Now)`, `at.Now`},
	{"zones: check names a zone after its next tick", ReportsZones, inState, `.After(«at.Now») {` + "\n\t\t\tall = append(all, core.RefusedZone", `tick`},
}
