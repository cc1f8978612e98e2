package crontab

import (
	"slices"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// A lock gives each tick to an arbitrary host. If a test on the line is false there, the job exits
// without doing its work, and the host on which the test is true skips the tick.

const (
	// probes are programs whose exit code is an answer rather than a success or failure.
	probes = matchTools + " test [ expr mountpoint findmnt pgrep pidof pg_isready ping which type hash"

	// textTools give the same result on every host, unless they read a file.
	textTools = "test [ expr date cal echo printf grep egrep awk sed cut tr tail bc"

	// reporters only pass on a result.
	reporters = "mail mailx sendmail mutt notify-send"
)

var (
	roleProgram = pattern(`(?i)^(is|am|if|check|test)[\w-]*(leader|primary|master|replica|standby|slave|active)`)
	roleURL     = pattern(`/(leader|primary|master|replica|read-write)$`)
	monitorURL  = pattern(`(?i)\b(ping|healthchecks?|heartbeat|cronitor|nosnch|hooks?|ntfy|push)\b`)
	filePath    = pattern(`^(~|\.*/\w)`)
)

func isProbe(c shellscript.Command) bool {
	return among(probes, c.Name()) || testsForProgram(c) || roleProgram().MatchString(c.Name()) ||
		anyAmong("is-active is-enabled", c.Args()) || requests(c, roleURL().MatchString)
}

// requests reports whether c is an HTTP request with an argument that satisfies match.
func requests(c shellscript.Command, match func(string) bool) bool {
	return among("curl wget", c.Name()) && slices.ContainsFunc(c.Args(), match)
}

// isWork reports whether c does more than test something, prepare the job or report its result.
func isWork(c shellscript.Command) bool {
	name := c.Name()
	prepares := slices.Contains(shellscript.Harmless, name) || among(auxiliaryCommands, name) || name == "eval"
	reports := among(reporters, name) || requests(c, monitorURL().MatchString)

	return !c.Substituted && !prepares && !reports && !isProbe(c)
}

// decidesWork reports whether c is a test on which some of the job's work depends.
func decidesWork(c shellscript.Condition) bool {
	isTest := slices.ContainsFunc(c.Deciders, isProbe)
	// In "cd DIR && job || true", cd is not a test. In "cd DIR || exit 0; job", it is.
	isStep := len(c.Deciders) > 0 && !slices.ContainsFunc(c.Deciders, isWork) && (len(c.Guarded) == 0 || c.Guarded[0].Name() != "exit")

	return (isTest || (c.IsBranch && !isStep)) && slices.ContainsFunc(c.Guarded, isWork)
}

func callsDate(c shellscript.Condition) bool {
	return slices.ContainsFunc(c.Commands, func(c shellscript.Command) bool { return c.Name() == "date" })
}

// isUniform reports whether c uses only the date and the crontab's variables, so that all hosts get
// the same answer.
func (p *plan) isUniform(c shellscript.Condition) bool {
	readsHost := func(command shellscript.Command) bool {
		switch name := command.Name(); {
		case name == "date":
			return anyAmong("-r --reference", command.Args())
		case !among(textTools, name), !isTest(command) && !callsDate(c):
			return true
		case isTest(command) && anyAmong("-d -e -f -h -L -r -s -S -w -x -nt -ot", command.Args()):
			return true
		}
		return slices.ContainsFunc(command.Args(), filePath().MatchString)
	}
	isFromHost := func(variable string) bool {
		_, inCrontab := p.vars.lookup(variable)
		return !inCrontab && variable != runIDVariable
	}

	return !slices.ContainsFunc(c.Commands, readsHost) && !slices.ContainsFunc(c.Variables, isFromHost)
}

// hasCondition reports whether a test that may differ between hosts decides if the job does its
// work. A test that follows some of the work probably checks that work's result, and is ignored.
func (p *plan) hasCondition() bool {
	return slices.ContainsFunc(p.script.Conditions, func(c shellscript.Condition) bool {
		return decidesWork(c) && !slices.ContainsFunc(c.Before, isWork) && !p.isUniform(c)
	})
}

const runIDVariable = "LOCKRUN_RUN_ID"

// testsClock reports whether the current date decides if the job does its work.
func (p *plan) testsClock() bool {
	return !hasWord(p.command+p.input, runIDVariable) && slices.ContainsFunc(p.script.Conditions, func(c shellscript.Condition) bool {
		return callsDate(c) && decidesWork(c)
	})
}

// testsOnlyDate reports whether test, and every other test that decides if the job does its work,
// checks just the date or time. A false result then cannot mean that an input is missing.
func (p *plan) testsOnlyDate(test shellscript.Condition) bool {
	readsFile := func(c shellscript.Command) bool { // isUniform misses relative paths
		feedsIt := func(pipe shellscript.Pipe) bool { return slices.Equal(pipe.To.Words, c.Words) }
		return among("grep egrep awk sed cut tail", c.Name()) && !slices.ContainsFunc(p.script.Pipes, feedsIt)
	}
	isDateTest := func(c shellscript.Condition) bool {
		return callsDate(c) && p.isUniform(c) && !slices.ContainsFunc(c.Commands, readsFile)
	}
	isOtherTest := func(c shellscript.Condition) bool { return decidesWork(c) && !isDateTest(c) }

	return isDateTest(test) && !slices.ContainsFunc(p.script.Conditions, isOtherTest)
}

// hasTestBeforeLock reports whether a hand-written line may decide not to call lockrun. Advice must
// not move such a test under the lock.
func hasTestBeforeLock(s shellscript.Script) bool {
	return slices.ContainsFunc(s.Conditions, func(c shellscript.Condition) bool {
		mayBeTest := decidesWork(c) || slices.ContainsFunc(c.Deciders, isWork)
		return mayBeTest && !slices.ContainsFunc(slices.Concat(c.Before, c.Commands), func(c shellscript.Command) bool { return c.Name() == "lockrun" })
	})
}
