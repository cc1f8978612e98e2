package crontab

import (
	"slices"
)

// Times returns the line's time fields.
func (l Line) Times() string { return l.job.times }

// Arguments returns lockrun's arguments if cron certainly starts lockrun with these options, and
// with the environment that it gives to the line. Otherwise it returns nil. Only the job's command
// may contain computed words.
func (l Line) Arguments() []string {
	j, c := l.job, l.converter

	beginsWithLockrun := c.callsDirectly(j) && !leadingCd().MatchString(j.forShell(c.Host.Cron))
	starts := c.startsOf(j)
	if !beginsWithLockrun || len(j.shell.calls) != 1 || len(starts) != 1 || starts[0].vars == nil {
		return nil
	}

	call, err := inspect(c.Commands, starts[0].argv)
	if err != nil || !starts[0].showsOptions(call, nil) {
		return nil
	}

	for name, values := range call.Flags {
		if name != "command" && slices.ContainsFunc(values, isComputed) {
			return nil
		}
	}
	return starts[0].argv
}
