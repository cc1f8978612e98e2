package crontab

import (
	"fmt"
	"strconv"
	"strings"
)

// lineKind is a bit set of the kinds of job lines.
type lineKind uint8

const (
	converted lineKind = 1 << iota // already converted, or about to be
	byHand
	skipped
)

// lintRule detects one way in which locking may change a job's behaviour.
type doubt struct {
	// check returns the problem and its remedy, or "". It must not warn about ordinary lines or
	// include secrets in its result.
	check func(*plan, *others) string

	of     lineKind
	shared bool // one remedy fixes all jobs, so warn only once
	always bool // not about the job itself, so "# lockrun: ok" does not silence it
}

// lintRules lists all rules, grouped by the kind of problem.
var doubts = []doubt{
	// The host's cron or shell interprets the line differently.
	{check: userColumn, of: converted},
	{check: percentSign, of: converted},
	{check: hashSign, of: converted},
	{check: dayFields, of: converted},
	{check: ignoredZone, of: converted, shared: true},
	{check: ignoredVariables, of: converted | byHand, shared: true},
	{check: randomDelay, of: converted},
	{check: foreignShell, of: converted, shared: true},
	{check: otherDialect, of: converted},

	// The job must run on every host, or on a specific host.
	{check: tendsHost, of: converted},
	{check: picksHost, of: converted},
	{check: stillLocked, of: skipped},

	// The job runs more than once despite its lock.
	{check: noSharedStore, of: converted | byHand, shared: true},
	{check: lateHost, of: byHand},
	{check: beyondDefaults, of: byHand},

	// Skipping a tick loses work, because the next tick does not repeat it.
	{check: frameworkScheduler, of: converted | byHand, shared: true},

	// Lines depend on each other.
	{check: sharedLockFile, of: converted},
	{check: sharedData, of: converted},
	{check: sharedTick, of: converted},
	{check: unprefixedKey, of: converted},
	{check: contendedKey, of: converted, shared: true},
	{check: mistypedFurtherKey, of: converted | byHand, shared: true},

	// The exit code does not show whether the job succeeded.
	{check: answersByExitCode, of: converted},
	{check: outlivesLine, of: converted},
	{check: hidingPipe, of: converted, shared: true},
	{check: optionalProgram, of: converted},

	// The standby does not work as intended.
	{check: shortStandby, of: converted, shared: true},
	{check: standbyAtShutdown, of: converted, shared: true},

	// Hosts may get different keys for one job, or one key for different jobs.
	{check: unstableCommand, of: converted},
	{check: twinCommand, of: converted},
	{check: hiddenEnvironment, of: converted, shared: true},

	// The line is overwritten by a tool, or its directives and settings do not take effect.
	{check: rewritten, of: converted},
	{check: markHidesJob, of: converted | byHand | skipped, always: true},
	{check: disagreeingMarks, of: converted | byHand | skipped, always: true},
	{check: pastedIntoMark, of: converted, shared: true},
	{check: quotedMark, of: converted},
	{check: keepsOptions, of: converted | byHand, always: true},
	{check: refusedSettings, of: converted, shared: true},
	{check: undefinedStore, of: converted, shared: true, always: true},

	// A password or a reporting destination is copied into every line.
	{check: passwordInLine, of: converted, shared: true},
	{check: sharedReport, of: converted, shared: true},

	// Nobody is notified of errors.
	{check: noMail, of: converted, shared: true},
	{check: discardedErrors, of: byHand},
}

func (p *plan) kind() lineKind {
	switch {
	case p.mark.skip:
		return skipped
	case p.byHand:
		return byHand
	}
	return converted
}

// lint applies lintRules and adds at most one finding per job. A shared warning is reported for the
// first affected job, with the line numbers of the others.
func (f *filter) raiseDoubts(plans []*plan) {
	all := index(plans)
	texts := map[*plan][]string{}
	later := map[string][]int{} // for each shared warning, the lines after the first

	for _, p := range plans {
		for _, d := range doubts {
			if p.mark.ok && !d.always || d.of&p.kind() == 0 {
				continue
			}

			text := d.check(p, all)
			if lines, said := later[text]; said {
				later[text] = append(lines, p.line)
			} else if text != "" {
				texts[p] = append(texts[p], text)
				if d.shared {
					later[text] = nil
				}
			}
		}
	}

	for p, list := range texts {
		for i, text := range list {
			if lines := later[text]; len(lines) > 0 {
				list[i] += " (also " + lineNumbers(lines) + ")"
			}
		}
		f.doubt(p.line, strings.Join(list, "; also, "))
	}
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

// Remedies that several rules suggest.
const (
	skipOrOK  = `add "# lockrun: skip" to run the job on every host, or "# lockrun: ok" if one host is enough`
	nameKey   = `set a fixed key with "# lockrun: --key NAME"`
	useScript = "move the command into a script"
)
