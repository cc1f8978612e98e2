package crontab

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// matchTools exit 1 in normal operation, when they find no match or a difference.
const matchTools = "grep egrep fgrep zgrep rg diff cmp"

const okIfFailure = "if that is a real failure, " + markOK + "; if not, "

// checkFalseFailure warns about a line that can exit 1 although nothing failed.
func checkFalseFailure(p *plan, _ *jobIndex) string {
	for _, c := range p.script.Deciders {
		isThis := func(other shellscript.Command) bool { return slices.Equal(other.Words, c.Words) }
		at := slices.IndexFunc(p.script.Conditions, func(test shellscript.Condition) bool { return slices.ContainsFunc(test.Deciders, isThis) })

		var problem string
		switch {
		case among(matchTools, c.Name()):
			problem = c.Name() + " can exit 1 in normal operation, which counts as a failed run; "
		case at >= 0 && isTest(c) && !testsPrerequisite(c) && !strings.Contains(p.command, "$?"):
			problem = "this line exits 1 whenever its condition is false, which counts as a failed run; "
		default:
			continue
		}

		if at < 0 { // the braces keep an earlier command's exit code 1 from being ignored too
			text := problem + okIfFailure + fmt.Sprintf(`write "{ %s ... || test $? = 1; }"`, c.Name())
			if slices.ContainsFunc(p.script.Pipes, canHideFailure) {
				text += "; the pipeline's other commands must still be able to fail, so " + p.pipefailRemedy()
			}
			return text
		}

		return problem + p.branchRemedy(p.script.Conditions[at])
	}
	return ""
}

// branchRemedy returns the advice for a line that exits 1 if test is false. An if statement would
// turn a tick that ran on the wrong host or day into a success, so it is never the whole advice.
func (p *plan) branchRemedy(test shellscript.Condition) string {
	rewrite := `write "if TEST; then COMMAND; fi"`
	if slices.ContainsFunc(test.Commands, isWork) && !p.isUniform(test) { // keep the piped program's failure visible
		rewrite = `write 'out=$(PROGRAM) && if echo "$out" | TEST; then COMMAND; fi'`
	}

	var hazard string
	if p.testsClock() {
		hazard = "; with or without the if, " + clockHazard
	}

	switch {
	case !p.isUniform(test) || p.hasCondition():
		// Skipping comes first, because accepting a job that every host needs would run it on one.
		return skipOrUniform + "; then, unless a false condition is a real failure, " + rewrite + hazard
	case slices.ContainsFunc(test.Before, isWork) || !p.testsOnlyDate(test):
		return okIfFailure + rewrite + hazard
	case p.testsClock(): // the cited recipe includes the if statement
		return clockHazard
	}
	return rewrite
}

// testsPrerequisite reports whether the test c checks for a file or variable, whose absence is a
// real failure.
func testsPrerequisite(c shellscript.Command) bool {
	return anyAmong("-x -d -r -w -f -e -n", c.Args())
}

// trivialCommands do not count as the job's real work when they write to a pipe.
const trivialCommands = `echo printf cat date yes true ls find hostname uptime df du env printenv seq head tail sed awk sort uniq tr
	cut wc tee`

// checkMissingPipefail warns about a pipeline that exits 0 although the job's work failed. One of
// matchTools at the end of a pipeline is left to checkFalseFailure. In the middle, such a tool
// needs more than pipefail, because it can exit 1 in normal operation.
func checkMissingPipefail(p *plan, _ *jobIndex) string {
	pipes := p.script.Pipes

	isFinalMatchTool := func(c shellscript.Command) bool {
		return among(matchTools, c.Name()) && !slices.ContainsFunc(pipes, func(next shellscript.Pipe) bool { return slices.Equal(next.From.Words, c.Words) })
	}
	hides := func(pipe shellscript.Pipe) bool { return canHideFailure(pipe) && !isFinalMatchTool(pipe.To) }
	if strings.Contains(p.vars.get("SHELLOPTS"), "pipefail") || !slices.ContainsFunc(pipes, hides) {
		return ""
	}

	return "a pipeline returns the exit code of its last command, so the failure of an earlier command counts as a success; " + p.pipefailRemedy()
}

func canHideFailure(pipe shellscript.Pipe) bool {
	return !among(trivialCommands, pipe.From.Name()) && !among(matchTools, pipe.From.Name())
}

func (p *plan) pipefailRemedy() string {
	pipes := p.script.Pipes

	text := `if every host has bash, set SHELL=/bin/bash, and start the command with "set -o pipefail;"`
	if slices.ContainsFunc(pipes, func(pipe shellscript.Pipe) bool { return pipe.Nested }) {
		text = `if every host has bash, run the pipeline with "bash -o pipefail -c", because a nested shell does not inherit that option`
	}
	if i := slices.IndexFunc(pipes, func(pipe shellscript.Pipe) bool { return among(matchTools, pipe.From.Name()) }); i >= 0 {
		text += fmt.Sprintf(`; %[1]s can exit 1 in normal operation, which pipefail treats as a failure, `+
			`so also write "{ %[1]s ... || test $? = 1; }" where it writes to a pipe`, pipes[i].From.Name())
	}
	if slices.ContainsFunc(pipes, func(pipe shellscript.Pipe) bool { return pipe.To.Name() == "head" }) {
		text += `; head closes the pipe early, which fails the commands before it, so also write "{ head ... && cat >/dev/null; }" if their output ends, ` +
			`or else "{ COMMAND || test $? = 141; }" for each of them`
	}
	return text
}

// checkOptionalProgram warns about a line that exits 0 on a host that lacks the job's program.
func checkOptionalProgram(p *plan, _ *jobIndex) string {
	if !slices.ContainsFunc(p.script.Guards, testsForProgram) {
		return ""
	}
	return "this line exits 0 if a program or directory is missing, so a host without it would record a success " +
		"and no other host would run the job; " + skipOrUniform
}

func testsForProgram(c shellscript.Command) bool {
	args := c.Args()

	switch {
	case among("which type hash", c.Name()):
		return true
	case c.Name() == "command":
		return slices.Contains(args, "-v")
	}
	return isTest(c) && (anyAmong("-x -d", args) || slices.ContainsFunc(args, scriptName().MatchString))
}

const (
	ignoresFailure    = "so lockrun would record a success even if the job fails; "
	releasesEarly     = "so lockrun would release the lock and record a success before the work has finished; "
	detachedContainer = "the container client hands the work to a background process, " + releasesEarly + skipIfService +
		"; otherwise, remove -d, and because lockrun cannot stop the container, " + lockElsewhere
)

// checkBackgroundWork warns about a line that exits before its work has finished. lockrun keeps
// the lock for a command that ends in &, but ignores its exit code, as does the shell's wait.
func checkBackgroundWork(p *plan, _ *jobIndex) string {
	for _, c := range p.script.Commands {
		switch {
		case !detaches(c):
		case containerArgs(c) != nil:
			return detachedContainer
		default:
			return c.Name() + " hands the work to a background process, " + releasesEarly + skipIfService + "; otherwise, run it in the foreground"
		}
	}

	if p.script.Background && p.settings.Descendants != config.DescendantsWait {
		return "the job runs in the background, " + ignoresFailure + skipIfService + "; otherwise, remove the &, and give concurrent commands separate lines"
	}
	return ""
}

// DetachedWork is the problem of a line for which detachesWork is true, and its remedy.
const DetachedWork = "the line detaches its work with nohup or setsid, so a lock would not prevent overlapping runs; " +
	skipIfService + "; otherwise, run the command in the foreground, without & or setsid"

// detachesWork reports whether the job's work looks like a daemon, for which lockrun does not keep
// the lock. It is not a lint rule, because a crontab that is installed already must apply silently.
func (p *plan) detachesWork() bool {
	return p.kind() == converted && !p.directive.ok && p.settings.Descendants != config.DescendantsWait &&
		shellscript.ReadPastOptions(p.forShell(p.Host.Cron), p.vars.get).Detaches
}

// detaches misses a container client's -d after an option's value. Only --adopt reports that form,
// through detachesContainer, because a new warning from --apply would stop users' automation.
func detaches(c shellscript.Command) bool {
	args := c.Args()

	switch c.Name() {
	case "at", "batch", "daemonize":
		return true
	case "systemd-run":
		return !anyAmong("--wait --scope --pipe -P", args)
	case "screen", "tmux":
		return anyAmong("-d -dm -dmS -dmL", args)
	case "start-stop-daemon":
		return anyAmong("-b --background", args)
	case "docker", "podman", "docker-compose": // ignore the options of the container's command
		subcommand := slices.IndexFunc(args, func(arg string) bool { return among("run exec", arg) })
		own := args[subcommand+1:]
		if end := slices.IndexFunc(own, func(arg string) bool { return !strings.HasPrefix(arg, "-") }); end >= 0 {
			own = own[:end]
		}
		return subcommand >= 0 && anyAmong("-d --detach -dit -itd", own)
	}
	return false
}
