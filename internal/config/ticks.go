package config

import (
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// validateTicks determines which ticks (scheduled times) a run is for.
//
// If --schedule and --run-id come from the same level, the run is a backfill of that one tick.
// Otherwise the option from the higher level wins, and a winning run id is used verbatim and need
// not be a tick.
func (s *resolver) validateTicks() {
	c, hadSchedule := s.cfg, s.cfg.Schedule != ""

	switch bySchedule, byID := s.chosen["schedule"].level, s.chosen["run-id"].level; {
	case c.Schedule == "" || c.RunID == "":
	case bySchedule == byID:
		s.validateBackfill()
	case bySchedule > byID:
		c.RunID = ""
	default:
		s.warnAboutSpelling()
		c.Schedule = ""
	}

	s.validateCatchUp(hadSchedule)
}

// validateBackfill checks that the run id is a tick of the schedule, and normalises it to the id
// that the scheduled run would use, so that both count as the same run.
func (s *resolver) validateBackfill() {
	c, both := s.cfg, []string{"schedule", "run-id"}

	cron, err := schedule.Parse(c.Schedule)
	if err != nil {
		return // checkSchedule has reported the error
	}

	switch t, isTime := schedule.ParseTime(c.RunID); {
	case !isTime:
		s.conflict("with --schedule, --run-id must be one of the scheduled times, but %s is not a valid time; use a value such as %s, or remove one of the options",
			both, ui.Quoted(c.RunID), cron.Tick(time.Now()).Format(time.RFC3339))
	case !cron.Has(t):
		s.conflict("--schedule %s, evaluated in %s, is not due at %s; the nearest scheduled times are %s and %s", both, ui.Quoted(c.Schedule), cron.Zone(),
			c.RunID, cron.Before(t).Format(time.RFC3339), cron.After(t).Format(time.RFC3339))
	default:
		c.RunID, c.BackfillZone = schedule.RunID(t), cron.Zone()
	}
}

// warnAboutSpelling warns if the run id denotes a tick of the schedule that it overrides, but is
// spelled differently from the tick's id and therefore counts as a separate run.
func (s *resolver) warnAboutSpelling() {
	c := s.cfg
	t, isTime := schedule.ParseTime(c.RunID)
	if !isTime || schedule.RunID(t) == c.RunID {
		return
	}

	if cron, err := schedule.Parse(c.Schedule); err == nil && cron.Has(t) {
		s.warnSerious("the run id %s overrides the schedule set by %s and spells a scheduled time differently, so the job could run twice for that time; "+
			"write the run id as %s, or pass --schedule too",
			c.RunID, s.chosen["schedule"].from, schedule.RunID(t))
	}
}

// validateCatchUp disables catch-up for a run without a schedule. That is an error only for the
// flag, because a variable or config file may set catch-up for all jobs. A run id also disables
// catch-up, so that --run-id can be added to an existing command line to request a single run.
func (s *resolver) validateCatchUp(hadSchedule bool) {
	c := s.cfg
	if c.CatchUp > 0 && (c.Schedule == "" || c.RunID != "") && s.subcommand.RunOptions != WrapsRuns {
		c.CatchUp = 0
		if !hadSchedule && s.flagged("catch-up") {
			s.conflict("--catch-up requires a schedule; add --schedule", []string{"catch-up"})
		}
	}

	s.exclusive("catch-up", "replace", c.CatchUp > 0 && c.Replace, func() { c.CatchUp = 0 }, func() { c.Replace = false })
}
