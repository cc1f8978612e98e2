package crontab

import (
	"fmt"
	"strconv"
	"strings"
)

// lineKind is a set of kinds of lines.
type lineKind uint8

const (
	converted lineKind = 1 << iota // lockrun puts it under a lock, or has done so
	byHand
	skipped
)

// doubt is one way in which the lock may change what a job means.
type doubt struct {
	// check returns what may go wrong and the remedy, or "". It stays silent on ordinary lines, and shows no secret.
	check func(*plan, *others) string

	of     lineKind
	shared bool // one remedy serves all jobs, so it is said once
	always bool // "# lockrun: ok" does not silence it, since it is not about the job
}

// doubts has all checks, by kind.
var doubts = []doubt{
	// The cron at hand reads the line differently.
	{check: userColumn, of: converted},
	{check: percentSign, of: converted},
	{check: hashSign, of: converted},
	{check: dayFields, of: converted},
	{check: ignoredZone, of: converted, shared: true},
	{check: ignoredVariables, of: converted | byHand, shared: true},
	{check: randomDelay, of: converted},
	{check: foreignShell, of: converted, shared: true},
	{check: otherDialect, of: converted},

	// The job is meant for every host, or for a certain one.
	{check: tendsHost, of: converted},
	{check: picksHost, of: converted},
	{check: stillLocked, of: skipped},

	// A line with a lock still runs its job more than once.
	{check: noSharedStore, of: converted | byHand, shared: true},
	{check: lateHost, of: byHand},
	{check: beyondDefaults, of: byHand},

	// The next tick does not make up for a skipped one.
	{check: frameworkScheduler, of: converted | byHand, shared: true},

	// Lines depend on each other.
	{check: sharedLockFile, of: converted},
	{check: sharedData, of: converted},
	{check: sharedTick, of: converted},
	{check: unprefixedKey, of: converted},
	{check: contendedKey, of: converted, shared: true},
	{check: mistypedFurtherKey, of: converted | byHand, shared: true},

	// The exit code does not say whether the work is done.
	{check: answersByExitCode, of: converted},
	{check: outlivesLine, of: converted},
	{check: hidingPipe, of: converted, shared: true},
	{check: optionalProgram, of: converted},

	// A standby does not do what it is for.
	{check: shortStandby, of: converted, shared: true},
	{check: standbyAtShutdown, of: converted, shared: true},

	// Hosts may get different keys for one job, or one key for different jobs.
	{check: unstableCommand, of: converted},
	{check: twinCommand, of: converted},
	{check: hiddenEnvironment, of: converted, shared: true},

	// Something else decides what the line says.
	{check: rewritten, of: converted},
	{check: markHidesJob, of: converted | byHand | skipped, always: true},
	{check: disagreeingMarks, of: converted | byHand | skipped, always: true},
	{check: pastedIntoMark, of: converted, shared: true},
	{check: quotedMark, of: converted},
	{check: keepsOptions, of: converted | byHand, always: true},
	{check: refusedSettings, of: converted, shared: true},
	{check: undefinedStore, of: converted, shared: true, always: true},

	// All lines get a secret or a ping.
	{check: passwordInLine, of: converted, shared: true},
	{check: sharedReport, of: converted, shared: true},

	// Errors reach nobody.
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

// raiseDoubts adds one finding for each job that has doubts of its own, or is the first with a shared one.
func (f *filter) raiseDoubts(plans []*plan) {
	all := index(plans)
	texts := map[*plan][]string{}
	later := map[string][]int{} // by shared text: the lines after the first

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

// Remedies that several doubts have.
const (
	skipOrOK  = `add "# lockrun: skip" to run the job on every host, or "# lockrun: ok" if one host is enough`
	nameKey   = `set a fixed key with "# lockrun: --key NAME"`
	useScript = "move the command into a script"
)
