package crontab

import (
	"fmt"
	"slices"
	"strings"
)

// filters exit 1 if they find nothing, or something.
const filters = "grep egrep fgrep zgrep rg diff cmp"

// answersByExitCode finds a line that exits 1 when all is well.
func answersByExitCode(p *plan, _ *others) string {
	for _, c := range p.script.deciders {
		switch {
		case among(filters, c.name()):
			return fmt.Sprintf(`%s can exit 1 in normal operation, which counts as a failed run; end the command with "|| test $? = 1"`, c.name())
		case isTest(c) && !checksInstallation(c) && !strings.Contains(p.command, "$?"):
			return `this line exits 1 whenever its condition is false, which counts as a failed run; write "if TEST; then COMMAND; fi"`
		}
	}
	return ""
}

// checksInstallation reports whether a test asks for a file or a variable, which is a fault if it is missing.
func checksInstallation(c command) bool { return anyAmong("-x -d -r -w -f -e -n", c.args()) }

// smallTools are not the work of a job, if they feed a pipe.
const smallTools = `echo printf cat date yes true ls find hostname uptime df du env printenv seq head tail sed awk sort uniq tr
	cut wc tee`

// hidingPipe finds a pipeline that exits 0 although the job's work has failed. A filter at the end of a pipeline is left to
// answersByExitCode. A filter in the middle needs more than pipefail, because it can exit 1 when all is well.
func hidingPipe(p *plan, _ *others) string {
	pipes := p.script.pipes

	isFinalFilter := func(c command) bool {
		return among(filters, c.name()) && !slices.ContainsFunc(pipes, func(next pipe) bool { return slices.Equal(next.from.words, c.words) })
	}
	hides := func(joint pipe) bool {
		return !among(smallTools, joint.from.name()) && !among(filters, joint.from.name()) && !isFinalFilter(joint.to)
	}
	if strings.Contains(p.vars.get("SHELLOPTS"), "pipefail") || !slices.ContainsFunc(pipes, hides) {
		return ""
	}

	text := `a pipeline returns the exit code of its last command, so the failure of an earlier command counts as a success; ` +
		`set SHELL=/bin/bash, and start the command with "set -o pipefail;"`
	if i := slices.IndexFunc(pipes, func(joint pipe) bool { return among(filters, joint.from.name()) }); i >= 0 {
		text += fmt.Sprintf(`; %[1]s can exit 1 in normal operation, which pipefail treats as a failure, so also write "{ %[1]s ... || test $? = 1; }"`, pipes[i].from.name())
	}
	return text
}

// optionalProgram finds a line that exits 0 on a host that lacks the job's program.
func optionalProgram(p *plan, _ *others) string {
	if !slices.ContainsFunc(p.script.guards, asksForProgram) {
		return ""
	}
	return "this line exits 0 if its program is not installed, so a host without the program would record a success " +
		"and no other host would run the job; remove the test for the program"
}

func asksForProgram(c command) bool {
	args := c.args()

	switch {
	case among("which type hash", c.name()):
		return true
	case c.name() == "command":
		return slices.Contains(args, "-v")
	}
	return isTest(c) && (anyAmong("-x -d", args) || slices.ContainsFunc(args, scriptName().MatchString))
}

// outlivesLine finds a line that ends before its work does.
func outlivesLine(p *plan, _ *others) string {
	const effect = "so lockrun would release the lock and record a success before the work has finished; "

	for _, c := range p.script.commands {
		if detaches(c) {
			return fmt.Sprintf("%s hands the work to a background process, %srun it in the foreground", c.name(), effect)
		}
	}

	if p.script.background && p.settings.Descendants != "wait" {
		return "the job runs in the background, " + effect + `remove the &, or write "# lockrun: --descendants wait"`
	}
	return ""
}

func detaches(c command) bool {
	args := c.args()

	switch c.name() {
	case "at", "batch", "daemonize":
		return true
	case "systemd-run":
		return !anyAmong("--wait --scope --pipe -P", args)
	case "screen", "tmux":
		return anyAmong("-d -dm -dmS -dmL", args)
	case "start-stop-daemon":
		return anyAmong("-b --background", args)
	case "docker", "podman", "docker-compose": // only their own options count, not those of the container's command
		verb := slices.IndexFunc(args, func(arg string) bool { return among("run exec", arg) })
		own := args[verb+1:]
		if end := slices.IndexFunc(own, func(arg string) bool { return !strings.HasPrefix(arg, "-") }); end >= 0 {
			own = own[:end]
		}
		return verb >= 0 && anyAmong("-d --detach -dit -itd", own)
	}
	return false
}
