package crontab

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// Line is a line of an installed crontab that runs a job under lockrun.
type Line struct {
	Number int
	User   string // "" in a user's own crontab
	Key    string
	Flags  config.Flags // may contain shellscript.Unknown

	job       *job
	converter *converter
}

// Lines returns the lockrun calls in text that run a job with a key. It ignores invalid lines and
// @reboot lines.
func Lines(text string, o Options) []Line {
	c := &converter{Options: o, lenient: true}
	_, jobs := c.parse(text)

	return c.linesOf(jobs)
}

// LinesWithReboot is like Lines, but appends the @reboot lines.
func LinesWithReboot(text string, o Options) []Line {
	c := &converter{Options: o, lenient: true}
	_, jobs := c.parse(text)

	for _, p := range c.atReboot {
		if p.checkLength() == nil {
			c.readCommand(p.job)
			jobs = append(jobs, p.job)
		}
	}
	return c.linesOf(jobs)
}

func (c *converter) linesOf(jobs []*job) (found []Line) {
	for _, j := range jobs {
		if j.directive.skip && j.checkLength() == nil {
			c.readCommand(j)
		}

		for _, call := range j.shell.calls {
			if key := cmp.Or(call.Key, j.vars.get("LOCKRUN_KEY")); key != "" && call.Subcommand == "run" {
				found = append(found, Line{Number: j.line, User: j.user, Key: key, Flags: call.Flags, job: j, converter: c})
			}
		}
	}
	return found
}

// Variables returns the environment variables that the crontab sets for the line.
func (l Line) Variables() map[string]string { return l.job.vars.all() }

// Literal reports whether the option's value, or its absence, can be determined from the crontab
// without running the line.
func (l Line) Literal(option string) bool {
	return !strings.Contains(strings.Join(l.Flags[option], " "), shellscript.Unknown)
}

// CallsDirectly reports whether lockrun receives cron's environment unchanged, rather than through
// a shell profile, env or sudo.
func (l Line) CallsDirectly() bool { return l.converter.callsDirectly(l.job) }

// Calls reports whether the line invokes lockrun by the path program.
func (l Line) Calls(program string) bool { return strings.Contains(l.job.command, escape(program)+" ") }

// Schedule returns the line's --schedule, or "" if it is absent or known only at run time.
func (l Line) Schedule() string {
	if expr := l.Flags.Last("schedule"); !strings.Contains(expr, shellscript.Unknown) {
		return expr
	}
	return ""
}

// With returns the shell command and standard input that cron would use if options were appended to
// lockrun's own options. The options must not need quoting, because the lockrun call may be inside
// the quotes of sh -c.
func (l Line) With(options []string) (command, input string, _ error) {
	j, c := l.job, l.converter
	if len(j.shell.calls) > 1 {
		return "", "", errors.New("the line calls lockrun more than once, so other jobs would run too")
	}

	command, input = c.Host.Cron.split(j.command + j.input + j.tail)
	at, found := c.endOfOptions(command, j.vars)
	before, behind := command[:at], command[at:]

	if inner, _ := c.unwrap(j); inner != nil {
		behind = withoutErrorLog(behind, shellscript.Read(inner.forShell(c.Host.Cron), nil))
	}
	changed := before + " " + strings.Join(options, " ") + behind

	was, is := readShell(command, j.vars, c.Program, c.Commands), readShell(changed, j.vars, c.Program, c.Commands)
	if !found || !gainsOptions(was, is, options) {
		return "", "", errors.New("the line is not a simple lockrun invocation")
	}
	return changed, input, nil
}

// PrintsExitCode reports whether command, a result of [Line.With], shows its caller the job's exit
// code, as a verbose run does unless its stderr goes to a file.
func (l Line) PrintsExitCode(command string, jobs config.Jobs) bool {
	c, vars := l.converter, l.job.vars
	call := readShell(command, vars, c.Program, c.Commands).calls[0]
	settings, _ := (&Options{Jobs: jobs}).settingsOf(l.job, call.Flags) // the run reports invalid settings
	script := shellscript.Read(command, nil)

	return settings.Verbose && !script.RedirectsErrors && !script.Mute
}

var errorLogSuffix = pattern(`^ 2(>>\S+)`)

// withoutErrorLog removes the redirection of stderr from the end of a converted line, so that the
// operator sees lockrun's messages. If the job appends all its output to that log, the log becomes
// lockrun's stdout, where --live-output can read it.
func withoutErrorLog(suffix string, job shellscript.Script) string {
	if job.AppendsBoth {
		return errorLogSuffix().ReplaceAllString(suffix, " $1")
	}
	return errorLogSuffix().ReplaceAllString(suffix, "")
}

// gainsOptions reports whether the changed line passes options to lockrun and leaves the job's
// command as in the original line.
func gainsOptions(was, is shellLine, options []string) bool {
	want, err := config.ParseFlags(options)
	if err != nil || is.err != nil || len(was.calls) != 1 || len(is.calls) != 1 {
		return false
	}

	for name := range want {
		if is.calls[0].Flags.Last(name) != want.Last(name) {
			return false
		}
	}
	return slices.Equal(is.calls[0].Command, was.calls[0].Command)
}

// endOfOptions returns the offset in line just after lockrun's last option.
func (c *converter) endOfOptions(line string, vars *variables) (at int, found bool) {
	file := parseInPlace(line)
	if file == nil {
		return 0, false
	}

	syntax.Walk(file, func(node syntax.Node) bool {
		if call, ok := node.(*syntax.CallExpr); ok && !found {
			at, found = c.endOfOptionsIn(line, call.Args, vars)
		}
		return !found
	})
	return at, found
}

func (c *converter) endOfOptionsIn(line string, args []*syntax.Word, vars *variables) (at int, found bool) {
	own, call := c.callOfLockrun(args, vars)
	if own == nil {
		return c.endOfOptionsInQuotes(line, args)
	}

	end := len(own)
	for end > 1 && len(wordsOf(own[end:], vars)) < len(call.Command) {
		end--
	}
	if end > 1 && own[end-1].Lit() == "--" {
		end--
	}
	return int(own[end-1].End().Offset()), true
}

// endOfOptionsInQuotes is endOfOptions for a lockrun call inside sh -c '...'.
func (c *converter) endOfOptionsInQuotes(line string, args []*syntax.Word) (at int, found bool) {
	for i := 1; i < len(args); i++ {
		start, end := int(args[i].Pos().Offset()), int(args[i].End().Offset())

		inQuotes := len(args[i].Parts) == 1 && slices.Contains([]byte(`'"`), line[start])
		if inQuotes && shellscript.IsLineFlag(args[i-1].Lit()) {
			at, found = c.endOfOptions(line[start+1:end-1], nil)
			return start + 1 + at, found
		}
	}
	return 0, false
}

// Times returns the line's time fields.
func (l Line) Times() string { return l.job.times }

// Arguments returns lockrun's arguments if cron certainly starts lockrun with these options, and
// with the environment that it gives to the line. Otherwise it returns nil. Only the job's command
// may contain computed words.
func (l Line) Arguments() []string {
	j, c := l.job, l.converter

	beginsWithLockrun := c.callsDirectly(j) && !leadingCd().MatchString(j.forShell(c.Host.Cron))
	starts := c.startsOf(j)
	if !beginsWithLockrun || len(j.shell.calls) != 1 || len(starts) != 1 || starts[0].vars == nil {
		return nil
	}

	call, err := inspect(c.Commands, starts[0].argv)
	if err != nil || !starts[0].showsOptions(call, nil) {
		return nil
	}

	for name, values := range call.Flags {
		if name != "command" && slices.ContainsFunc(values, isComputed) {
			return nil
		}
	}
	return starts[0].argv
}
