package crontab

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// blanks are cron's field separators.
const blanks = " \t"

// job is a line that starts a command. The line is head + command + input + tail.
type job struct {
	line    int
	head    string // time fields and user, with their spacing
	command string // as written, with cron's escapes
	input   string // from the first unescaped % onwards
	tail    string // the trailing directive

	times     string
	ticks     *schedule.Schedule // times, parsed in UTC
	user      string
	above     *variables // variables set above the line; the key depends on these
	vars      *variables // the job's environment; under supercronic, the whole file's variables
	directive directive
	defaults  defaults
	manager   manager

	common    config.Flags // from the defaults and the command line
	requested config.Flags // common, overridden by the job's directive
	prefix    string       // the key prefix

	name         string // the first part of a generated key
	nameStandIn  string // "" unless name derives from a word that looks secret; see standInFor
	nameReceiver string // "" unless name derives from an argument; see receiverOf
	shell        shellLine
	isRefused    bool // a finding already gives a reason why lockrun would refuse the line
}

// parseState holds the settings that the preceding lines establish for the next job.
type parseState struct {
	vars      *assignments
	directive directive
	defaults  defaults
	managers  managers
}

// parse returns the lines of a crontab and the jobs that parseJob accepts. It adds findings for
// invalid lines.
func (c *converter) parse(text string) (lines []string, jobs []*job) {
	lines = c.split(text)
	above := parseState{vars: assignmentsIn(lines)}

	for i, line := range lines {
		number, content := i+1, strings.Trim(line, blanks)

		switch _, _, isSet := cutAssignment(content); {
		case content == "":
		case isDefaults(content):
			c.readDefaults(&above.defaults, number, content)
		case isDirective(content):
			c.readDirective(&above.directive, number, content)
		case content[0] == '#' && isDisabledJob(content):
			above.endJob()
		case content[0] == '#':
			above.managers.read(number, content)
		case isSet:
			above.managers.passVariable()
			c.checkVariableLine(number, content)
		default:
			if j := c.parseJob(number, line, above); j != nil {
				jobs = append(jobs, j)
			}
			above.endJob()
			c.checkJobLine(number, content)
		}
	}

	if above.directive.line > 0 {
		c.warn(above.directive.line, `no job follows this "# lockrun:" comment; move it above its job, or remove it`)
	}
	return lines, jobs
}

// split returns the lines of text. If text is binary or too large, it adds an Error and
// returns nil.
func (c *converter) split(text string) (lines []string) {
	if strings.Contains(text, "\x00") {
		c.fail(1, "this is not a plain text file; save it as UTF-8")
		return nil
	}

	jobs := 0
	for line := range strings.Lines(toUnixText(text)) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
		if isJob(line) {
			jobs++
		}

		switch {
		case len(lines) > MaxLines:
			c.fail(len(lines), "the crontab has more than %d lines; split it into several files", MaxLines)
			return nil
		case jobs > MaxJobs:
			c.fail(len(lines), "the crontab has more than %d jobs; split it into several files", MaxJobs)
			return nil
		}
	}
	return lines
}

// isJob reports whether line is anything other than a blank line, a comment or an assignment.
func isJob(line string) bool {
	content := strings.Trim(line, blanks+"\n")
	_, _, isSet := cutAssignment(content)

	return content != "" && content[0] != '#' && !isSet
}

func (c *parseState) endJob() {
	c.directive = directive{}
	c.managers.endJob()
}

func (c *converter) readDirective(d *directive, line int, comment string) {
	if err := d.read(line, comment); err != nil && !c.lenient {
		c.fail(line, "%v", addLookalikeHint(comment, err))
	}
}

// isDisabledJob reports whether comment is a commented-out job. A directive above such a comment
// must not apply to the next job.
func isDisabledJob(comment string) bool {
	times, command := cutTimes(strings.TrimLeft(comment, "#"))
	_, err := schedule.ParseIn(times, "UTC")

	return command != "" && (err == nil || times == "@reboot")
}

// toUnixText removes a byte order mark and converts line endings to LF. Cron would treat a carriage
// return as part of the command.
func toUnixText(text string) string {
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimLeft(text, "\ufeff"))
}

// parseJob returns nil for a line that is invalid or has no ticks, such as @reboot. A line marked
// "skip" is split into its parts but not validated.
func (c *converter) parseJob(number int, line string, above parseState) *job {
	j := &job{line: number, above: above.vars.above(number), directive: above.directive, defaults: above.defaults}
	j.vars = j.above
	if c.Host.Cron == Supercronic {
		j.vars = above.vars.last()
	}

	var rest string
	j.times, rest = cutTimes(line)
	j.times = strings.TrimPrefix(j.times, "-") // cronie's marker for a job that is not logged
	if c.System {
		j.user, rest = cutFields(rest, 1)
	}
	j.head = strings.TrimSuffix(line, rest)
	j.manager = above.managers.of(rest, above.directive)

	rest, j.tail = cutDirective(rest)
	j.command, j.input = cutInput(rest)
	c.readTail(j)
	c.mergeFlags(j)
	if j.directive.skip {
		return j
	}

	if j.times == "@reboot" {
		c.atReboot = append(c.atReboot, &plan{job: j, Options: &c.Options, locked: j, byHand: true})
	}

	var err error
	j.ticks, err = schedule.ParseIn(j.times, "UTC")
	switch {
	case j.times == "@reboot" && j.directive.flags != nil:
		c.warn(number, `@reboot jobs are not converted, so the options in the "# lockrun:" comment have no effect; add lockrun and those options to the job's command yourself, and remove the comment`)
		return nil
	case j.times == "@reboot", errors.Is(err, schedule.ErrNever):
		return nil
	case err != nil && describeUnusual(j.times) != "":
		err = unusualTimesError(j.times)
	case strings.Contains(j.times, "~") && err != nil:
		err = errors.New(`with ~ in the schedule, each host picks a different random time; use a fixed time with --splay, or ` + markSkip)
	case err != nil:
		err = cmp.Or(checkFieldCount(j.times), errors.New(j.timesError(j.times, err)))
	default:
		err = cmp.Or(j.checkLength(), c.checkColumns(j))
	}
	if err != nil {
		if !c.lenient || strings.Contains(rest, "lockrun") || strings.Contains(rest, c.Program) {
			c.fail(number, "%v", err)
		}
		return nil
	}

	c.readCommand(j)
	return j
}

const retypeTimes = "retype all five fields in ASCII, with an ordinary space after each"

// unusualTimesError names the first unusual character of times. Unless it resembles ASCII, it may
// belong to a command that has taken the place of a missing field.
func unusualTimesError(times string) error {
	remedy := errors.New(retypeTimes)
	if describeLookalike(times) == "" {
		remedy = cmp.Or(checkFieldCount(times), remedy)
	}
	return fmt.Errorf("the time fields contain %s; %w", describeUnusual(times), remedy)
}

// checkFieldCount returns an error if the start of the command seems to have taken the place of a
// missing time field. It does not quote the word, which may be secret.
func checkFieldCount(times string) error {
	names := []string{"a minute", "an hour", "a day of the month", "a month", "a day of the week"}

	for i, field := range strings.Split(times, " ") {
		alone := strings.Repeat("* ", i) + field + strings.Repeat(" *", len(names)-1-i)
		if _, err := schedule.ParseIn(alone, "UTC"); err == nil || strings.IndexAny(field, "0123456789*?") == 0 {
			continue
		}
		if i == 0 || strings.HasSuffix(times, " *") { // not a job at all, or only a misspelt name
			return nil
		}
		return fmt.Errorf("the line seems to have only %d of the 5 time fields, because field %d is not %s; "+
			"write the minute, hour, day of the month, month and day of the week before the command", i, i+1, names[i])
	}
	return nil
}

func (c *converter) readTail(j *job) {
	comment, input := cutInput(strings.Trim(j.tail, blanks))
	if comment == "" {
		return
	}

	c.readDirective(&j.directive, j.line, unescape(comment))
	if input != "" && !j.directive.skip && !c.lenient {
		c.fail(j.line, `cron would truncate the "# lockrun:" comment at the %% sign; move the comment above the job`)
	}
}

// readCommand analyses j's shell command. j.name is part of the key, so it is derived in the same
// way for every cron implementation.
func (c *converter) readCommand(j *job) {
	j.shell = readShell(unescape(j.command), j.above, c.Program, c.Commands)
	j.name, j.nameStandIn, j.nameReceiver = nameOf(j.shell)

	if c.Host.Cron.literal() {
		j.shell = readShell(j.forShell(c.Host.Cron), j.vars, c.Program, c.Commands)
	}
}

// forShell returns the command line that cron passes to the shell.
func (j *job) forShell(cron Cron) string {
	if cron.literal() {
		return j.command + j.input
	}
	return unescape(j.command)
}

// checkLength must be called before the command is parsed, because the shell parser needs kilobytes
// of stack for each level of nesting.
func (j *job) checkLength() error {
	size := len(j.command) + len(j.input) + len(j.tail)
	if size > maxCommand {
		return fmt.Errorf("the command is too long for cron (%d bytes, at most %d); move it into a script", size, maxCommand)
	}

	for _, use := range variableUse().FindAllStringSubmatch(j.command, -1) {
		size += max(len(j.vars.get(use[1])), len(j.above.get(use[1])))
	}
	if size > maxExpanded {
		return fmt.Errorf("the command is too long after variable expansion (%d bytes, at most %d); move the variables into a script", size, maxExpanded)
	}
	return nil
}

var (
	variableUse = pattern(`\$\{?(\w+)`)
	userName    = pattern(`^[a-z_][\w.-]*$`)
)

// shellWords are words that start a command and are never user names.
const shellWords = "cd source export exec eval set umask ulimit command echo printf sleep if for while until case ! :"

// checkColumns returns an error if cron would interpret the line's fields differently than
// intended.
func (c *converter) checkColumns(j *job) error {
	first, more := cutFields(j.command, 1)
	surelyUser := slices.Contains([]string{"root", "nobody", "www-data"}, first) ||
		c.SystemFile && userName().MatchString(first) && more != ""

	isCommand := among(shellWords, j.user) || strings.IndexAny(j.user, "/.~$") == 0 || (j.user != "" && among("&& || |", first))

	switch {
	case strings.ContainsAny(j.user, "*?=(){[;&|<>'\"`") || isCommand:
		return fmt.Errorf("%s is not a user name; add a user name before the command, or omit --system", ui.Quoted(withoutAssignedValue(j.user)))
	case first == "":
		return errors.New("the line has no command; add one after the time fields")
	case j.user == "" && surelyUser:
		return fmt.Errorf("%s looks like a user name; add --system for a crontab with a user column", first)
	case strings.Trim(first, "*?0123456789,-/") == "":
		return errors.New("the line has more than five time fields; remove the seconds or the year")
	case first[0] == '-':
		return errors.New("the command starts with an option that only some cron implementations support; remove it")
	case strings.Contains(j.times, "#") && c.Host.Cron != Supercronic:
		return errors.New("cron does not support # in the day of the week (as in FRI#2), and would start the job each week; remove the # and the number after it")
	}
	return nil
}

// cutTimes splits a line after its five time fields, or after a nickname like @daily.
func cutTimes(line string) (times, rest string) {
	if strings.HasPrefix(strings.TrimLeft(line, blanks), "@") {
		return cutFields(line, 1)
	}
	return cutFields(line, 5)
}

// cutFields returns the first n fields joined by single spaces, and the remaining text without its
// leading blanks.
func cutFields(text string, n int) (fields, rest string) {
	var found []string
	rest = strings.TrimLeft(text, blanks)

	for len(found) < n && rest != "" {
		end := strings.IndexAny(rest+" ", blanks)
		found = append(found, rest[:end])
		rest = strings.TrimLeft(rest[end:], blanks)
	}
	return strings.Join(found, " "), rest
}

// cutInput splits text at the first unescaped %, even inside quotes. Cron passes the rest to the
// command as standard input.
func cutInput(text string) (command, input string) {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '%':
			return text[:i], text[i:]
		}
	}
	return text, ""
}

// unescape removes cron's escapes from command, as Debian's cron does.
func unescape(command string) string {
	return cronEscapes.Replace(command)
}

var cronEscapes = strings.NewReplacer(`\%`, `%`, `\\`, `\`)

// escape quotes word so that it passes unchanged through any cron and the shell. Only some crons
// collapse \\ to \, so each backslash is followed by empty quotes. Only some remove the backslash
// from \%, so \% is placed outside the quotes, where the shell removes the backslash otherwise.
func escape(word string) string {
	if ui.ShellWord(word) == word {
		return word
	}
	return "'" + strings.NewReplacer(`'`, `'\''`, `\`, `\''`, `%`, `'\%'`).Replace(word) + "'"
}

// inQuotes quotes command as one shell word. Unlike escape, it inserts nothing after backslashes,
// because they may be cron escapes.
func inQuotes(command string) string {
	if ui.ShellWord(command) == command {
		return command
	}
	return "'" + strings.ReplaceAll(command, "'", `'\''`) + "'"
}
