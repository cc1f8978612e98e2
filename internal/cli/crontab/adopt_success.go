package crontab

import (
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// The rules in this file detect jobs that exit 0 without having worked.

const (
	// The inner exit restores $? for the handler. The line then exits with the job's code, even if
	// the handler fails after a success.
	hiddenFailure = `a command that only reports or tidies decides the exit code, so the job's failure counts as a success; ` +
		`write the job, with its cd, pipes and redirections, as "{ JOB; rc=$?; (exit $rc); }", keep the other commands, ` +
		`and add "; exit $rc" after the last one (with sh -c, do all this inside its quotes; inside double quotes, escape each $)`

	countsItself = "Matomo's core:archive counts the processes that show its command, including lockrun, so it can exit 0 without archiving; " +
		`see "process list" in docs/crontab.md#jobs-that-need-extra-care`
)

var matomoArchiver = pattern(`\score:archive($|[^\w:-])`)

func (p *plan) countsItself() bool {
	return slices.ContainsFunc(p.script.Commands, func(c shellscript.Command) bool {
		return !reportsOrTidies(c) && !isProbe(c) && matomoArchiver().MatchString(strings.Join(c.Words, " "))
	})
}

func reportsOrTidies(c shellscript.Command) bool {
	return among(auxiliaryCommands+" "+reporters+" head tail deactivate cd popd unset rm rmdir sleep", c.Name()) || requests(c, monitorURL().MatchString) ||
		(among("conda pyenv find", c.Name()) && anyAmong("deactivate -delete rm", c.Args()))
}

// hidesFailure reports whether commands that follow the job's last real work replace its exit code.
func (p *plan) hidesFailure() bool {
	s := &p.script
	isExposed := func(c shellscript.Command) bool {
		return slices.ContainsFunc(s.Exposed, func(other shellscript.Command) bool { return slices.Equal(other.Words, c.Words) })
	}
	onlySubstitutes := !slices.ContainsFunc(s.Commands, isWork) // as in "out=$(job)"

	hidden := false
	for _, c := range slices.Backward(s.Commands) {
		c.Substituted = c.Substituted && !onlySubstitutes
		switch {
		case c.Substituted:
		case reportsOrTidies(c):
			hidden = hidden || isExposed(c)
		case isExposed(c), among("exit true : false", c.Name()): // the user has chosen the exit code
			return false
		case isWork(c):
			return hidden && !s.Background && !strings.Contains(p.vars.get("SHELLOPTS"), "errexit")
		}
	}
	return false
}
