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

// blanks are what separates fields for cron.
const blanks = " \t"

// job is a line that starts a command. The line is head + command + input + tail.
type job struct {
	line    int
	head    string // times and user, with their spacing
	command string // as written, with cron's escapes
	input   string // from the first % that has no backslash
	tail    string // the mark at its end

	times    string
	ticks    *schedule.Schedule // of times, in UTC
	user     string
	above    *variables // the variables that are set above it, on which its key depends
	vars     *variables // those that it gets, which under supercronic are all of the crontab
	mark     mark
	defaults defaults
	manager  manager

	common config.Flags // of the defaults and the command line
	asked  config.Flags // those and its mark's
	prefix string       // of its key

	name  string // starts its key
	shell shellLine
}

// context is what the lines above a job say about it.
type context struct {
	vars     *assignments
	mark     mark
	defaults defaults
	managers managers
}

// parse returns the lines of a crontab and the jobs to look at. It reports the bad lines.
func (f *filter) parse(text string) (lines []string, jobs []*job) {
	lines = f.split(text)
	above := context{vars: assignmentsIn(lines)}

	for i, line := range lines {
		number, content := i+1, strings.Trim(line, blanks)

		switch _, _, isSet := cutAssignment(content); {
		case content == "":
		case isDefaults(content):
			f.readDefaults(&above.defaults, number, content)
		case isMark(content):
			f.readMark(&above.mark, number, content)
		case content[0] == '#' && isDisabledJob(content):
			above.endJob()
		case content[0] == '#':
			above.managers.read(number, content)
		case isSet:
			above.managers.passVariable()
			f.checkVariableLine(number, content)
		default:
			if j := f.parseJob(number, line, above); j != nil {
				jobs = append(jobs, j)
			}
			above.endJob()
			f.checkJobLine(number, content)
		}
	}

	if above.mark.line > 0 {
		f.doubt(above.mark.line, `no job follows this "# lockrun:" comment; move it above its job`)
	}
	return lines, jobs
}

// split returns the lines of a text, or none if that cannot be a crontab.
func (f *filter) split(text string) (lines []string) {
	if strings.Contains(text, "\x00") {
		f.fail(1, "this is not a plain text file; save it as UTF-8")
		return nil
	}

	jobs := 0
	for line := range strings.Lines(forUnix(text)) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
		if isJob(line) {
			jobs++
		}

		switch {
		case len(lines) > MaxLines:
			f.fail(len(lines), "the crontab has more than %d lines; split it into several files", MaxLines)
			return nil
		case jobs > MaxJobs:
			f.fail(len(lines), "the crontab has more than %d jobs; split it into several files", MaxJobs)
			return nil
		}
	}
	return lines
}

// isJob reports whether a line is neither empty, nor a comment, nor a variable.
func isJob(line string) bool {
	content := strings.Trim(line, blanks+"\n")
	_, _, isSet := cutAssignment(content)

	return content != "" && content[0] != '#' && !isSet
}

func (c *context) endJob() {
	c.mark = mark{}
	c.managers.endJob()
}

func (f *filter) readMark(m *mark, line int, comment string) {
	if err := m.read(line, comment); err != nil && !f.lenient {
		f.fail(line, "%v", blamePasted(comment, err))
	}
}

// isDisabledJob reports whether a comment is a job's line. A mark above it was not meant for the next job.
func isDisabledJob(comment string) bool {
	times, command := cutTimes(strings.TrimLeft(comment, "#"))
	_, err := schedule.ParseIn(times, "UTC")

	return command != "" && (err == nil || times == "@reboot")
}

// forUnix removes what editors of other systems add. cron would take a carriage return for a part of the command.
func forUnix(text string) string {
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimLeft(text, "\ufeff"))
}

// parseJob returns nil for a line that is bad, or has no ticks. Of a line that is to be skipped, it reads only the parts.
func (f *filter) parseJob(number int, line string, above context) *job {
	j := &job{line: number, above: above.vars.above(number), mark: above.mark, defaults: above.defaults}
	j.vars = j.above
	if f.Host.Cron == Supercronic {
		j.vars = above.vars.last()
	}

	var rest string
	j.times, rest = cutTimes(line)
	j.times = strings.TrimPrefix(j.times, "-") // cronie does not log such a job
	if f.System {
		j.user, rest = cutFields(rest, 1)
	}
	j.head = strings.TrimSuffix(line, rest)
	j.manager = above.managers.of(rest, above.mark)

	rest, j.tail = cutMark(rest)
	j.command, j.input = cutInput(rest)
	f.readTail(j)
	f.settle(j)
	if j.mark.skip {
		return j
	}

	var err error
	j.ticks, err = schedule.ParseIn(j.times, "UTC")
	switch {
	case j.times == "@reboot" && j.mark.flags != nil:
		f.doubt(number, `@reboot jobs are not converted, so the options in the "# lockrun:" comment have no effect; add lockrun and those options to the job's command yourself`)
		return nil
	case j.times == "@reboot", errors.Is(err, schedule.ErrNever):
		return nil
	case strings.Contains(j.times, "~") && err != nil:
		err = errors.New(`with ~ in the schedule, each host picks a different random time; use a fixed time with --splay, or add "# lockrun: skip"`)
	case err != nil:
		err = fmt.Errorf("%s %w", ui.Quoted(j.times), err)
	default:
		err = cmp.Or(j.checkLength(), f.checkColumns(j))
	}
	if err != nil {
		if !f.lenient || strings.Contains(rest, "lockrun") || strings.Contains(rest, f.Program) {
			f.fail(number, "%v", err)
		}
		return nil
	}

	f.readCommand(j)
	return j
}

func (f *filter) readTail(j *job) {
	comment, input := cutInput(strings.Trim(j.tail, blanks))
	if comment == "" {
		return
	}

	f.readMark(&j.mark, j.line, unescape(comment))
	if input != "" && !j.mark.skip && !f.lenient {
		f.fail(j.line, `cron would truncate the "# lockrun:" comment at the %% sign; move the comment above the job`)
	}
}

// readCommand reads what the shell gets. The name is the same for all crons, since it is a part of the key.
func (f *filter) readCommand(j *job) {
	j.shell = readShell(unescape(j.command), j.above, f.Program, f.Commands)
	j.name = nameOf(j.shell)

	if f.Host.Cron.literal() {
		j.shell = readShell(j.forShell(f.Host.Cron), j.vars, f.Program, f.Commands)
	}
}

// forShell returns the line that a cron gives to the shell.
func (j *job) forShell(cron Cron) string {
	if cron.literal() {
		return j.command + j.input
	}
	return unescape(j.command)
}

// checkLength comes before the shell parser, which needs kilobytes of stack for each level of nesting.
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

// shellWords start a command, and are no user's name.
const shellWords = "cd source export exec eval set umask ulimit command echo printf sleep if for while until case ! :"

// checkColumns finds a line that cron would not read as its author meant it.
func (f *filter) checkColumns(j *job) error {
	first, more := cutFields(j.command, 1)
	surelyUser := slices.Contains([]string{"root", "nobody", "www-data"}, first) ||
		f.SystemFile && userName().MatchString(first) && more != ""

	isCommand := among(shellWords, j.user) || strings.IndexAny(j.user, "/.~$") == 0 || (j.user != "" && among("&& || |", first))

	switch {
	case strings.ContainsAny(j.user, "*?=(){[;&|<>'\"`") || isCommand:
		return fmt.Errorf("%s is not a user name; add a user name before the command, or omit --system", ui.Quoted(j.user))
	case first == "":
		return errors.New("the line has no command; add one after the time fields")
	case j.user == "" && surelyUser:
		return fmt.Errorf("%s looks like a user name; add --system for a crontab with a user column", first)
	case strings.Trim(first, "*?0123456789,-/") == "":
		return errors.New("the line has more than five time fields; remove the seconds or the year")
	case first[0] == '-':
		return errors.New("the command starts with an option that only some cron implementations support; remove it")
	case strings.Contains(j.times, "#") && f.Host.Cron != Supercronic:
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

// cutFields returns the first n fields with one space between them, and the text from the next field on.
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

// cutInput splits at the first % without a backslash. cron feeds the rest to the command, and knows no quotes.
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

// unescape returns what Debian's cron gives to the shell.
func unescape(command string) string {
	return cronEscapes.Replace(command)
}

var cronEscapes = strings.NewReplacer(`\%`, `%`, `\\`, `\`)

// escape returns a word that passes unchanged through cron and the shell. Only some crons halve two backslashes, so
// each is followed by empty quotes. Only some remove the one before a %, so it stands where the shell does that otherwise.
func escape(word string) string {
	if ui.ShellWord(word) == word {
		return word
	}
	return "'" + strings.NewReplacer(`'`, `'\''`, `\`, `\''`, `%`, `'\%'`).Replace(word) + "'"
}

// inQuotes returns a command as one word for the shell. Its backslashes keep their neighbours, since they may be for cron.
func inQuotes(command string) string {
	if ui.ShellWord(command) == command {
		return command
	}
	return "'" + strings.ReplaceAll(command, "'", `'\''`) + "'"
}
