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

// checkFalseFailure warns about a line that can exit 1 although nothing failed.
func checkFalseFailure(p *plan, _ *jobIndex) string {
	for _, c := range p.script.Deciders {
		switch {
		case among(matchTools, c.Name()):
			return fmt.Sprintf(`%s can exit 1 in normal operation, which counts as a failed run; end the command with "|| test $? = 1"`, c.Name())
		case isTest(c) && !testsPrerequisite(c) && !strings.Contains(p.command, "$?"):
			return `this line exits 1 whenever its condition is false, which counts as a failed run; write "if TEST; then COMMAND; fi"`
		}
	}
	return ""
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
	hides := func(pipe shellscript.Pipe) bool {
		return !among(trivialCommands, pipe.From.Name()) && !among(matchTools, pipe.From.Name()) && !isFinalMatchTool(pipe.To)
	}
	if strings.Contains(p.vars.get("SHELLOPTS"), "pipefail") || !slices.ContainsFunc(pipes, hides) {
		return ""
	}

	text := `a pipeline returns the exit code of its last command, so the failure of an earlier command counts as a success; ` +
		`set SHELL=/bin/bash, and start the command with "set -o pipefail;"`
	if i := slices.IndexFunc(pipes, func(pipe shellscript.Pipe) bool { return among(matchTools, pipe.From.Name()) }); i >= 0 {
		text += fmt.Sprintf(`; %[1]s can exit 1 in normal operation, which pipefail treats as a failure, so also write "{ %[1]s ... || test $? = 1; }"`, pipes[i].From.Name())
	}
	return text
}

// checkOptionalProgram warns about a line that exits 0 on a host that lacks the job's program.
func checkOptionalProgram(p *plan, _ *jobIndex) string {
	if !slices.ContainsFunc(p.script.Guards, testsForProgram) {
		return ""
	}
	return "this line exits 0 if its program is not installed, so a host without the program would record a success " +
		"and no other host would run the job; remove the test for the program"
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

// checkBackgroundWork warns about a line that exits before its work has finished.
func checkBackgroundWork(p *plan, _ *jobIndex) string {
	const effect = "so lockrun would release the lock and record a success before the work has finished; "

	for _, c := range p.script.Commands {
		if detaches(c) {
			return fmt.Sprintf("%s hands the work to a background process, %srun it in the foreground", c.Name(), effect)
		}
	}

	if p.script.Background && p.settings.Descendants != config.DescendantsWait {
		return "the job runs in the background, " + effect + `remove the &, or write "# lockrun: --descendants wait"`
	}
	return ""
}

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
