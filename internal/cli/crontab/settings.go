package crontab

import (
	"cmp"
	"path"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Each function in this file answers a question about a line that several stages share.

// isLockrun reports whether word starts lockrun. program is the path of this binary, which may
// have another name.
func isLockrun(word, program string) bool { return path.Base(word) == "lockrun" || word == program }

// runZone returns the time zone in which a job with this value of TZ reads a schedule that names
// none.
func runZone(tz, hostZone string) string { return cmp.Or(strings.TrimPrefix(tz, ":"), hostZone) }

// ticksOf parses expr as a run of j would.
func (o *Options) ticksOf(j *job, expr string) (*schedule.Schedule, error) {
	return schedule.ParseIn(expr, runZone(j.vars.get("TZ"), o.Zone))
}

// ScheduleIn parses expr as a cron job on this host with this value of TZ would, and returns nil on
// error.
func ScheduleIn(expr, tz string) *schedule.Schedule {
	return schedule.Recorded(expr, runZone(tz, schedule.SystemZone()))
}

// scheduleText returns the schedule of j's lockrun call with these flags, or "".
func (j *job) scheduleText(flags config.Flags) string {
	return cmp.Or(flags.Last("schedule"), j.vars.get("LOCKRUN_SCHEDULE"))
}

// settingsOf combines flags with j's variables and the config files. The settings are usable
// despite an error, and an option with an invalid value counts as given.
func (o *Options) settingsOf(j *job, flags config.Flags) (*config.Input, error) {
	return o.Jobs.Resolve(flags, j.vars.forLockrun())
}
