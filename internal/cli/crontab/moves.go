package crontab

import (
	"cmp"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Move is a new schedule or time zone for a job that has --attempts and runs at most once a day.
// Attempts are counted per tick, so they do not prevent a second start on the day of the move.
type Move struct {
	From, To *schedule.Schedule
	Settings *config.Input // of the new line

	// Recorded is set if the old line records its ticks in the new line's main store.
	Recorded bool
}

// SameDay reports whether a and b are on the same date in the old or the new time zone.
func (m *Move) SameDay(a, b time.Time) bool { return m.From.SameDay(a, b) || m.To.SameDay(a, b) }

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
	return &Move{From: from, To: to, Settings: settings, Recorded: was.key == e.key && old.Schedule != "" && sameStore}
}

// ticksAndSettings returns the times at which the job starts, or nil if they are invalid, and its
// settings as far as the line shows them.
func (p *plan) ticksAndSettings() (*schedule.Schedule, *config.Input) {
	settings, _ := p.Jobs.Resolve(p.flags, p.vars.forLockrun()) // the conversion reports any error
	expr := cmp.Or(p.flags.Last("schedule"), p.vars.get("LOCKRUN_SCHEDULE"), p.times)
	ticks, _ := schedule.ParseIn(expr, cmp.Or(strings.TrimPrefix(p.vars.get("TZ"), ":"), p.Zone))

	return ticks, settings
}
