package crontab

import (
	"slices"
	"strings"
)

// IsSource reports whether text is a source file for --apply: it has a defaults or key directive,
// and no converted line.
func IsSource(text string, o Options) bool {
	plans := plansOf(text, o)

	return !slices.ContainsFunc(plans, (*plan).isConverted) && slices.ContainsFunc(plans, func(p *plan) bool {
		return p.locked == nil && (p.defaults.line > 0 || p.directive.flags["key"] != nil)
	})
}

// IsSystem reports whether text looks like a system crontab: it has at least one job, and every job
// has time fields, a user and a command.
func IsSystem(text string) bool {
	for line := range strings.Lines(toUnixText(text)) {
		times, rest := cutTimes(strings.TrimPrefix(line, "-"))
		user, command := cutFields(rest, 1)

		fits := timesStart().MatchString(times) && userName().MatchString(user) && strings.TrimSpace(command) != ""
		if isJob(line) && !fits {
			return false
		}
	}
	return HasJobs(text)
}

var timesStart = pattern(`^(@[a-z]|[\d*~]\S* [\d*~]\S* [\d*~])`)
