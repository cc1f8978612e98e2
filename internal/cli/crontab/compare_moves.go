package crontab

import (
	"cmp"
	"time"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Move is a new schedule or time zone for a job that has --attempts and runs at most once a day.
// Attempts are counted per tick, so they do not prevent a second start in the period of the move.
type Move struct {
	From, To *schedule.Schedule
	Settings *config.Input // of the new line

	// Recorded is set if the old line records its ticks in the new line's main store.
	Recorded bool

	longest schedule.Period // in which both schedules fire at most once
}

// LatestStart returns until when the run of a tick may start, because it waits for a pause to end.
func (m *Move) LatestStart(tick time.Time) time.Time {
	return tick.Add(m.Settings.Splay).Add(m.Settings.Wait)
}

// SharedPeriod returns the shortest period that contains both earlier and next, a tick of the new
// schedule, and in which each schedule fires at most once.
func (m *Move) SharedPeriod(earlier, next time.Time) schedule.Period {
	if m.From.SameDay(earlier, next) || m.To.SameDay(earlier, next) {
		return schedule.Day
	}

	// Each time has its date in its own schedule's zone. Otherwise a change of zone could put next
	// month's run into this month, and the user would be advised to skip that run.
	year, month, day := earlier.In(m.From.After(earlier).Location()).Date()
	earlier = time.Date(year, month, day, 12, 0, 0, 0, next.Location())

	for period := schedule.Week; period <= m.longest; period++ {
		if m.To.SamePeriod(period, earlier, next) {
			return period
		}
	}
	return schedule.NoPeriod
}

// moveOf returns the move from the installed entry was to e, or nil.
func moveOf(was, e *entry) *Move {
	if was.plan == nil || e.key == "" {
		return nil
	}

	from, old := was.plan.ticksAndSettings()
	to, settings := e.plan.ticksAndSettings()
	if from == nil || to == nil || settings.Schedule == "" || max(old.Attempts, settings.Attempts) == 0 {
		return nil
	}
	if !from.AtMostDaily() || !to.AtMostDaily() || from.Meets(to) && schedule.SameZone(from.Zone(), to.Zone()) {
		return nil
	}

	sameStore := len(old.Backends) > 0 && len(settings.Backends) > 0 && old.Backends[0].Same(settings.Backends[0])
	recorded := was.key == e.key && old.Schedule != "" && sameStore
	return &Move{From: from, To: to, Settings: settings, Recorded: recorded, longest: schedule.CommonPeriod(from, to)}
}

// ticksAndSettings returns the times at which the job starts, or nil if they are invalid, and its
// settings as far as the line shows them.
func (p *plan) ticksAndSettings() (*schedule.Schedule, *config.Input) {
	settings, _ := p.settingsOf(p.job, p.flags) // the conversion reports any error
	ticks, _ := p.ticksOf(p.job, cmp.Or(p.scheduleText(p.flags), p.times))

	return ticks, settings
}
