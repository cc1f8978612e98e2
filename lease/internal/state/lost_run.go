package state

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// losesRun reports whether a change of schedule at now costs the job a run. next is the old
// schedule's next tick, and isLost means that an earlier change has lost that tick.
//
// A move between dates is judged by the month of next, because the weeks that contain those dates
// differ from month to month. It must reduce that month's remaining ticks, unless isLost is set.
//
// Any other move loses a run if the new schedule's tick in the day, week, month or year of next has
// passed, and that period has had no start.
func (d *Document) losesRun(from, to *schedule.Schedule, next time.Time, isLost bool, now time.Time) bool {
	if !d.hasRuns() {
		return false
	}

	period := schedule.CommonPeriod(from, to)
	if period >= schedule.Week && from.ByDates() && to.ByDates() {
		year, month := from.MonthOf(next)
		first, last := from.Month(year, month)
		newFirst, newLast := to.Month(year, month)

		if due := from.Count(first, last); due == to.Count(newFirst, newLast) {
			remaining := to.Count(schedule.Latest(newFirst, now.Add(time.Second)), newLast)
			starts := d.countStarts(func(tick time.Time) bool {
				isRemaining := tick.After(now) && to.Has(tick)
				return from.SamePeriod(schedule.Month, tick, next) && !isRemaining
			})
			leavesFewer := isLost || remaining < from.Count(next, last)
			return leavesFewer && max(d.countPastTicks(first, now.Add(-reloadTime)), starts)+remaining < due
		}
	}

	return slices.ContainsFunc([]*schedule.Schedule{from, to}, func(zone *schedule.Schedule) bool {
		inPeriod := func(tick time.Time) bool { return zone.SamePeriod(period, tick, next) }
		return d.countStarts(inPeriod) == 0 && inPeriod(to.Before(now))
	})
}

// hasRuns reports whether any run of the key has started or has been marked as done.
func (d *Document) hasRuns() bool {
	started := func(r backends.Record) bool { return r.Outcome.Started() }
	return d.countStarts(func(time.Time) bool { return true }) > 0 || slices.ContainsFunc(d.Log.Records(), started)
}

// countStarts returns how many of the recent ticks that match have started.
func (d *Document) countStarts(match func(tick time.Time) bool) (n int) {
	for id, runState := range d.Runs {
		if tick, isTick := schedule.ParseTick(id); isTick && runState.Started() && match(tick) {
			n++
		}
	}
	return n
}

// countPastTicks returns how many ticks were due from first to last: those of the last run's
// schedule, and then those of each schedule that has been expected since that run.
func (d *Document) countPastTicks(first, last time.Time) (n int) {
	c := d.Ledger.current()
	for _, x := range slices.Backward(d.Expected) {
		if x.cron() == nil || (c != nil && c.Latest > x.Since) {
			break
		}
		n += x.cron().Count(schedule.Latest(first, time.Unix(x.Since+1, 0)), last)
		last = time.Unix(min(last.Unix(), x.Cutoff), 0)
	}

	if c != nil && c.cron() != nil {
		n += c.cron().Count(first, last)
	}
	return n
}
