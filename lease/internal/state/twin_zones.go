package state

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Hosts in different time zones compute different ticks for one line that names no zone. If the job
// runs at most daily, each period's ticks are twins (twin.go). Nothing is stored about the zones
// beyond each tick's RunState.

// zoneTwinsOf returns the attempted twins of r's tick in other zones, in order.
func (d *Document) zoneTwinsOf(r backends.Request, at Moment) (twins []string) {
	if r.Attempts == 0 || r.Rerun {
		return nil
	}

	own, isTick := schedule.ParseTick(r.RunID)
	for id, runState := range d.Runs {
		if isTick && runState.Attempts > 0 && d.repeatsInOtherZone(scheduleOf(r), own, id, at) {
			twins = append(twins, id)
		}
	}
	slices.Sort(twins)
	return twins
}

// repeatsInOtherZone reports whether a run of s for tick would repeat the run id of another zone.
//
// If a crontab gains TZ=UTC, cron still fires in the host's zone, and lockrun may then compute the
// previous period's tick. That run stands for the next tick of its twin's zone, so it is no
// repetition while that tick is due and has not started. It may still be waiting when a newer tick
// of its own zone arrives, so only the time of the twin's next tick counts.
func (d *Document) repeatsInOtherZone(s core.ZonedSchedule, tick time.Time, id string, at Moment) bool {
	if !d.isZoneTwin(s, tick, id) {
		return false
	}

	cron := d.Runs[id].zonedSchedule().Cron()
	twin, _ := schedule.ParseTick(id)
	next := cron.After(twin)

	nextIsOpen := !next.After(cron.Tick(at.Now)) && !d.hasStarted(schedule.RunID(next))
	standsForNext := nextIsOpen && s.Cron().Before(next).Equal(tick)
	return !standsForNext
}

// isZoneTwin reports whether the run id is the twin of a tick of s in another zone. If the key
// remembers both schedules, the job has moved, and only the rules for a move apply.
func (d *Document) isZoneTwin(s core.ZonedSchedule, tick time.Time, id string) bool {
	other := d.Runs[id].zonedSchedule()
	if s.Zone == other.Zone || s.Zone == "" || other.Zone == "" || schedule.HasZone(s.Schedule) || schedule.HasZone(other.Schedule) {
		return false
	}

	twin, isTick := schedule.ParseTick(id)
	own, theirs := s.Cron(), other.Cron()
	if !isTick || twin.Equal(tick) || own == nil || theirs == nil || !schedule.Twins(own, tick, theirs, twin) {
		return false
	}

	hasMoved := d.Remembered.Index(s) >= 0 && d.Remembered.Index(other) >= 0
	return !hasMoved && schedule.Same(s.Schedule, other.Schedule) && !schedule.SameZone(s.Zone, other.Zone)
}

// refusingZoneTwin returns the twin in another zone whose success has caused the run id to be
// marked as refused, or "".
func (d *Document) refusingZoneTwin(id string) (twin string) {
	refused := d.Runs[id]
	if refused.Refused == "" {
		return ""
	}

	tick, _ := schedule.ParseTick(id)
	for other, runState := range d.Runs {
		succeeded := runState.Attempts > 0 && !runState.Done.IsZero()
		if succeeded && (twin == "" || other < twin) && d.isZoneTwin(refused.zonedSchedule(), tick, other) {
			twin = other
		}
	}
	return twin
}

// refusedByZone returns, in order, the latest refused tick of each schedule and zone, if a twin in
// another zone has refused it. Only such a tick shows that the job has --attempts and is started in
// both zones.
func (d *Document) refusedByZone() (ids []string) {
	latest := map[core.ZonedSchedule]string{}
	for id, runState := range d.Runs {
		if s := runState.zonedSchedule(); runState.Refused != "" {
			latest[s] = max(latest[s], id)
		}
	}

	for _, id := range latest {
		if d.refusingZoneTwin(id) != "" {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// twinIsDueLater reports whether a twin in another zone has refused the run id, and that zone's next
// tick was then the later one. The run may have been started by hand, so expecting the job in the
// run's zone could make it late before it is due.
func (d *Document) twinIsDueLater(id string) bool {
	twin, refused := d.refusingZoneTwin(id), d.Runs[id]
	nextOf := func(s RunState) time.Time { return s.zonedSchedule().Cron().After(refused.Done) }

	return twin != "" && nextOf(d.Runs[twin]).After(nextOf(refused))
}

// RefusedZones returns the zones whose latest tick was refused because its twin in another zone had
// succeeded, oldest first.
func (d *Document) RefusedZones(at Moment) (all []core.RefusedZone) {
	for _, id := range d.refusedByZone() {
		refused := d.Runs[id]
		if tick, _ := schedule.ParseTick(id); refused.zonedSchedule().Cron().After(tick).After(at.Now) {
			all = append(all, core.RefusedZone{Holder: refused.Refused, Zone: refused.Zone, Tick: tick, TwinZone: d.Runs[d.refusingZoneTwin(id)].Zone})
		}
	}
	return all
}
