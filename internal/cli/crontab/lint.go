package crontab

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// lineKind is a bit set of the kinds of job lines.
type lineKind uint8

const (
	converted lineKind = 1 << iota // already converted, or about to be
	byHand
	skipped
	atReboot
)

// lintRule detects one way in which locking may change a job's behaviour.
type lintRule struct {
	// check returns the problem and its remedy, or "". It must not warn about ordinary lines or
	// include secrets in its result.
	check func(*plan, *jobIndex) string

	appliesTo lineKind
	shared    bool // one remedy fixes all jobs, so warn only once
	always    bool // not about the job itself, so "# lockrun: ok" does not silence it
}

// lintRules lists all rules, grouped by the kind of problem.
var lintRules = []lintRule{
	// The job never starts. These rules come first, because no other warning matters until then.
	{check: checkInvalidSettings, appliesTo: converted | byHand | atReboot, shared: true},
	{check: checkUndefinedStore, appliesTo: converted | byHand | atReboot, shared: true, always: true},
	{check: checkBareLockrun, appliesTo: converted | byHand | skipped | atReboot, shared: true},

	// The host's cron or shell interprets the line differently.
	{check: checkUserColumn, appliesTo: converted},
	{check: checkPercentSign, appliesTo: converted},
	{check: checkHashSign, appliesTo: converted},
	{check: checkDaySteps, appliesTo: converted},
	{check: checkIgnoredCronTZ, appliesTo: converted | byHand, shared: true},
	{check: checkIgnoredVariables, appliesTo: converted | byHand, shared: true},
	{check: checkRandomDelay, appliesTo: converted},
	{check: checkUnknownShell, appliesTo: converted, shared: true},
	{check: checkBashisms, appliesTo: converted},

	// The job must run on every host, or on a specific host.
	{check: checkHostLocal, appliesTo: converted},
	{check: checkHostDependent, appliesTo: converted},
	{check: checkSkippedButLocked, appliesTo: skipped},

	// The job runs more than once despite its lock.
	{check: checkMissingStore, appliesTo: converted | byHand, shared: true},
	{check: checkMissingSchedule, appliesTo: byHand},
	{check: checkUnappliedDefaults, appliesTo: byHand},

	// Skipping a tick loses work, because the next tick does not repeat it.
	{check: checkFrameworkScheduler, appliesTo: converted | byHand, shared: true},

	// Lines depend on each other.
	{check: checkSharedLockFile, appliesTo: converted},
	{check: checkSharedData, appliesTo: converted},
	{check: checkSharedTick, appliesTo: converted},
	{check: checkCopiedKey, appliesTo: byHand},
	{check: checkUnprefixedAdditionalKey, appliesTo: converted},
	{check: checkContendedKey, appliesTo: converted, shared: true},
	{check: checkAdditionalKeySyntax, appliesTo: converted | byHand, shared: true},

	// The exit code does not show whether the job succeeded.
	{check: checkFalseFailure, appliesTo: converted},
	{check: checkBackgroundWork, appliesTo: converted},
	{check: checkMissingPipefail, appliesTo: converted, shared: true},
	{check: checkOptionalProgram, appliesTo: converted},

	// The standby does not work as intended.
	{check: checkShortStandby, appliesTo: converted, shared: true},
	{check: checkStandbyAtShutdown, appliesTo: converted, shared: true},

	// Hosts may get different keys for one job, or one key for different jobs.
	{check: checkUnstableKey, appliesTo: converted},
	{check: checkDuplicateCommand, appliesTo: converted},
	{check: checkKeyIgnoresEnvironment, appliesTo: converted, shared: true},

	// The line is overwritten by a tool, or its directives and settings do not take effect.
	{check: checkManagedLine, appliesTo: converted},
	{check: checkAnsibleComment, appliesTo: converted | byHand | skipped, always: true},
	{check: checkConflictingDirectives, appliesTo: converted | byHand | skipped, always: true},
	{check: checkLookalikes, appliesTo: converted, shared: true},
	{check: checkQuotedDirective, appliesTo: converted},
	{check: checkOmittedAdditions, appliesTo: converted, always: true},
	{check: checkUnappliedOptions, appliesTo: converted | byHand, always: true},

	// A password or a reporting destination is copied into every line.
	{check: checkPasswordInURL, appliesTo: converted, shared: true},
	{check: checkSharedReport, appliesTo: converted, shared: true},

	// Nobody is notified of errors.
	{check: checkMailDisabled, appliesTo: converted, shared: true},
	{check: checkDiscardedErrors, appliesTo: byHand},
}

func (p *plan) kind() lineKind {
	switch {
	case p.directive.skip:
		return skipped
	case p.times == "@reboot":
		return atReboot
	case p.byHand:
		return byHand
	}
	return converted
}

// lint applies lintRules and adds at most one finding per job. A shared warning is reported for the
// first affected job, with the line numbers of the others.
func (c *converter) lint(plans []*plan) {
	linted := slices.Concat(plans, c.atReboot)
	for _, p := range linted {
		if p.locked != nil && !p.directive.skip {
			c.checkStarts(p)
		}
	}
	if c.IsInstalled {
		c.checkDeadLines(linted)
	}

	var rereads []*plan
	if c.adopting {
		rereads = rereadPastOptions(plans)
	}
	all, allRereads := newJobIndex(plans), newJobIndex(rereads)
	texts := map[*plan][]string{}
	later := map[string][]int{} // for each shared warning, the lines after the first

	for i, p := range linted {
		for _, rule := range lintRules {
			if p.directive.ok && !rule.always || rule.appliesTo&p.kind() == 0 {
				continue
			}

			text := rule.check(p, all)
			if c.adopting && p.kind() != atReboot {
				text = cmp.Or(rule.check(rereads[i], allRereads), text)
			}
			if lines, seen := later[text]; seen {
				later[text] = append(lines, p.line)
			} else if text != "" {
				texts[p] = append(texts[p], text)
				if rule.shared || c.grouping {
					later[text] = nil
				}
			}
		}
	}

	for p, list := range texts {
		for i, text := range list {
			if lines := later[text]; len(lines) > 0 {
				list[i] += " (also " + lineNumbers(slices.Sorted(slices.Values(lines))) + ")"
			}
		}

		text := strings.Join(list, "; also, ")
		if p.isConverted() {
			text += editSourceOrCall(text)
		}
		c.warn(p.line, text)
	}
}

// editSourceOrCall returns the text that completes advice to add a directive, which does not change
// a line that calls lockrun. A hand-written line with -c cannot be told from a converted one.
func editSourceOrCall(advice string) string {
	var edits []string
	if strings.Contains(advice, `"# lockrun: --`) {
		edits = append(edits, "pass the options to lockrun directly")
	}
	if strings.Contains(advice, markSkip) {
		edits = append(edits, `on a "skip" line, replace the lockrun call with the job's command, without the quotes that -c needed`)
	}

	if edits == nil {
		return ""
	}
	return "; edit the source file if --apply installed the line; otherwise, " + strings.Join(edits, ", and ")
}

func lineNumbers(lines []int) string {
	const most = 20

	var numbers []string
	for _, line := range lines[:min(len(lines), most)] {
		numbers = append(numbers, strconv.Itoa(line))
	}

	switch list := strings.Join(numbers, ", "); {
	case len(lines) == 1:
		return "line " + list
	case len(lines) > most:
		return fmt.Sprintf("lines %s and %d more", list, len(lines)-most)
	default:
		return "lines " + list
	}
}

// Remedies that several rules suggest. Following one literally must not lose work, hide a failure
// or cause another warning.
const (
	// A job that keeps its key next to "skip" would be reported by checkConflictingDirectives.
	markSkip = `write "# lockrun: skip" in place of any key or option comments`
	markOK   = `add "# lockrun: ok"`

	runEverywhere   = "to run the job on every host, " + markSkip
	skipOrOK        = runEverywhere + "; " + markOK + " only if any one host can do all of the work"
	okIfShared      = markOK + " only if the files are on shared storage and any host can do the work"
	skipIfSelective = "if the test picks one host, or every host needs the job, " + markSkip + "; otherwise, if all hosts get the same answer, "
	skipOrUniform   = skipIfSelective + markOK

	// The test is a separate command, because "TEST || a && b" would run b on every host.
	skipCaution = `; with skip, hosts must not overwrite one destination, so if only one host has the files, ` +
		`also start the command with '[ "$(uname -n)" = NAME ] || exit 0;', where NAME is what uname -n prints on that host`

	clockHazard = "the job tests the current date, so a retry or a failover on a later day could skip the work and record a success, " +
		"or do the work for the wrong date; see docs/choosing.md#a-month-end-job"

	lockElsewhere = "start lockrun where the work runs (with -b, --key and --schedule; for ssh, quote the whole remote command; see docs/containers.md) and " + markSkip + `, or else add "# lockrun: --attempts 1"`
	skipIfService = "if it starts a service, " + markSkip

	nameKey   = `give the job a key of its own with "# lockrun: --key NAME"`
	useScript = "move the command into a script"
)
