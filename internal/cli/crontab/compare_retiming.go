package crontab

import (
	"cmp"
	"time"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Retiming is a new schedule or time zone for a locked job that runs at most once a day. It comes
// from two crontabs alone, whereas a move (core.Move) is what a store remembers.
type Retiming struct {
	From, To *schedule.Schedule
	Settings *config.Input // of the new line

	NewTimes bool // the line's time fields change

	// MayRepeat is set if the job has --attempts, and its two schedules have no tick in common.
	// Attempts are counted per tick, so they do not prevent a second start in one period.
	MayRepeat bool

	// Recorded is set if the old line records its ticks in the new line's main store.
	Recorded bool
}

// LatestStart returns until when the run of a tick may start, because it waits for a pause to end.
func (r *Retiming) LatestStart(tick time.Time) time.Time {
	return tick.Add(r.Settings.Splay).Add(r.Settings.Wait)
}

// SharedPeriod returns the shortest period that contains both earlier and next, a tick of the new
// schedule, and in which each schedule fires at most once.
func (r *Retiming) SharedPeriod(earlier, next time.Time) schedule.Period {
	if r.From.SameDay(earlier, next) || r.To.SameDay(earlier, next) {
		return schedule.Day
	}

	// Each time has its date in its own schedule's zone. Otherwise a change of zone could put next
	// month's run into this month, and the user would be advised to skip that run.
	year, month, day := earlier.In(r.From.After(earlier).Location()).Date()
	earlier = time.Date(year, month, day, 12, 0, 0, 0, next.Location())

	for period, longest := schedule.Week, schedule.CommonPeriod(r.From, r.To); period <= longest; period++ {
		if r.To.SamePeriod(period, earlier, next) {
			return period
		}
	}
	return schedule.NoPeriod
}

// retimingOf returns the retiming from the installed entry was to e, or nil.
func retimingOf(was, e *entry) *Retiming {
	if was.plan == nil || e.key == "" {
		return nil
	}

	from, old := was.plan.ticksAndSettings()
	to, settings := e.plan.ticksAndSettings()
	if from == nil || to == nil || !from.AtMostDaily() || !to.AtMostDaily() {
		return nil
	}

	r := &Retiming{From: from, To: to, Settings: settings, NewTimes: e.hasOtherTimes(was)}
	isLimited := settings.Schedule != "" && max(old.Attempts, settings.Attempts) > 0
	r.MayRepeat = isLimited && !(from.Meets(to) && schedule.SameZone(from.Zone(), to.Zone()))
	if !r.NewTimes && !r.MayRepeat {
		return nil
	}

	sameStore := len(old.Backends) > 0 && len(settings.Backends) > 0 && old.Backends[0].Same(settings.Backends[0])
	r.Recorded = was.key == e.key && old.Schedule != "" && sameStore
	return r
}

func (e *entry) hasOtherTimes(was *entry) bool {
	return was.times != e.times && !schedule.Same(was.times, e.times)
}

// ticksAndSettings returns the times at which the job starts, or nil if they are invalid, and its
// settings as far as the line shows them.
func (p *plan) ticksAndSettings() (*schedule.Schedule, *config.Input) {
	settings, _ := p.settingsOf(p.job, p.flags) // the conversion reports any error
	ticks, _ := p.ticksOf(p.job, cmp.Or(p.scheduleText(p.flags), p.times))

	return ticks, settings
}
