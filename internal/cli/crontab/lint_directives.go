package crontab

import (
	"fmt"
	"slices"
	"strings"
)

// checkManagedLine warns about a line that another tool would overwrite. It ignores a lockrun line
// with an explicit key, which that tool probably wrote.
func checkManagedLine(p *plan, _ *jobIndex) string {
	if p.manager.name == "" || p.locked != nil && p.hasExplicitKey() {
		return ""
	}

	warning := p.manager.name + " manages this line and would overwrite the lockrun call; "
	if p.manager.name == djangoCrontab {
		return warning + "each job needs its own key, but that tool has one prefix for all jobs, " +
			"so adding lockrun there can silently skip jobs; see docs/crontab.md#django-crontab"
	}
	return warning + "add lockrun in that tool's configuration instead, where each job needs its own key"
}

func checkAnsibleComment(p *plan, _ *jobIndex) string {
	if !p.manager.split {
		return ""
	}
	return `Ansible would add this job a second time, because the job is not directly below its "#Ansible:" line; ` +
		`move the "# lockrun:" comment to the end of the task's "job:" value`
}

// checkConflictingDirectives warns about contradictory directives, which suggest that a deleted
// job's directive now applies to the next job.
func checkConflictingDirectives(p *plan, _ *jobIndex) string {
	const remedy = `; if a "# lockrun:" comment is left over from a deleted job, remove it`

	switch {
	case p.directive.skipsAndLocks():
		return `the job has lock options but is also marked "# lockrun: skip", so every host would run it` + remedy
	case p.directive.twoKeys:
		return fmt.Sprintf("the job is given different values of --key, and only %q is used", p.directive.flags.Last("key")) + remedy
	}
	return ""
}

// checkQuotedDirective warns about a trailing directive that an earlier release quoted as part of
// the command.
func checkQuotedDirective(p *plan, _ *jobIndex) string {
	if _, tail := cutDirective(p.command); p.locked == nil || tail == "" {
		return ""
	}
	return `the "# lockrun:" comment is inside the quoted command, where it has no effect; move it to a line of its own above the job`
}

func checkSkippedButLocked(p *plan, _ *jobIndex) string {
	if p.locked == nil {
		return ""
	}
	return `the job is marked "# lockrun: skip" but still takes a lock, because its line already calls lockrun; ` +
		"if every host must run the job, replace the lockrun call with the job's original command, on this line only"
}

// checkUnappliedOptions warns about an existing lockrun line whose options differ from those now
// requested.
func checkUnappliedOptions(p *plan, _ *jobIndex) string {
	if p.locked == nil {
		return ""
	}

	requested := p.requested
	if p.byHand {
		requested = p.directive.flags
	}

	var names []string
	for name := range requested {
		if !among("key prefix", name) && !p.isOmitted(name) && !slices.Equal(p.withoutGenerated(name, requested[name]), p.withoutGenerated(name, p.flags[name])) {
			names = append(names, "--"+name)
		}
	}

	for name := range p.explicitFlags() {
		generated := name == "about" || (among("wait standby", name) && p.flags.Last(name) == shortWait)
		if requested[name] == nil && !generated && !p.byHand && len(p.common.Words()) > 0 {
			names = append(names, "--"+name)
		}
	}

	if !strings.HasSuffix(p.key(), requested.Last("key")) || (!p.byHand && !strings.HasPrefix(p.key(), p.prefix)) {
		names = append(names, "--key")
	}

	if names == nil {
		return ""
	}
	slices.Sort(names)
	return fmt.Sprintf("the job already calls lockrun, so changes to its options (%s) are not applied; %s", strings.Join(names, ", "), p.howToApplyOptions())
}

// howToApplyOptions must not lead the user to delete an option such as --attempts from a converted
// line, although that would also silence the warning.
func (p *plan) howToApplyOptions() string {
	switch {
	case p.byHand:
		return "edit the line"
	case p.restorable():
		return `create a source file with lockrun crontab --adopt, which keeps each job's key and current options in its "# lockrun:" comments, ` +
			"and make any change in those comments"
	}

	// --adopt would leave this line unchanged.
	key := strings.TrimPrefix(p.directiveForKey(p.key()), formatDirective("", nil))
	return `keep the key with ` + key + ` in the job's "# lockrun:" comment, and write each option that the job needs both there and in its lockrun call`
}
