package crontab

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// blanks are what separates fields for cron.
const blanks = " \t"

// job is a line that starts a command. The line is head + command + input.
type job struct {
	line    int
	head    string // times and user, with their spacing
	command string // as written, with cron's escapes
	input   string // from the first % that has no backslash

	times string
	user  string
	vars  map[string]string // the variables that are set above it
	shell shellLine
}

// parse returns the lines of a crontab and the jobs to look at. It reports the bad lines.
func (f *filter) parse(text string) (lines []string, jobs []*job) {
	if strings.Contains(text, "\x00") {
		f.fail(1, "this is not a plain text file; save it as UTF-8")
		return nil, nil
	}

	var (
		skipMark   = regexp.MustCompile(`(?i)^#\s*lockrun:\s*skip\b`)
		assignment = regexp.MustCompile(`^("[^"=]*"|'[^'=]*'|[^ \t=]+)[ \t]*=[ \t]*(.*)$`)
		vars       = map[string]string{}
		skip       bool
	)

	for line := range strings.Lines(forUnix(text)) {
		line = strings.TrimSuffix(line, "\n")
		lines = append(lines, line)
		content := strings.Trim(line, blanks)

		switch set := assignment.FindStringSubmatch(content); {
		case content == "":
		case content[0] == '#':
			skip = skip && !isDisabledJob(content) || skipMark.MatchString(content)
		case set != nil:
			vars = maps.Clone(vars)
			vars[unquote(set[1])] = unquote(set[2])
		case skip:
			skip = false
		default:
			if j := f.parseJob(len(lines), line, vars); j != nil {
				jobs = append(jobs, j)
			}
		}
	}
	return lines, jobs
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

func unquote(s string) string {
	if len(s) >= 2 && s[0] == s[len(s)-1] && (s[0] == '"' || s[0] == '\'') {
		return s[1 : len(s)-1]
	}
	return s
}

// parseJob returns nil for a line that is bad, or has no ticks.
func (f *filter) parseJob(number int, line string, vars map[string]string) *job {
	j := &job{line: number, vars: vars}

	var rest string
	j.times, rest = cutTimes(line)
	if f.System {
		j.user, rest = cutFields(rest, 1)
	}
	j.head = strings.TrimSuffix(line, rest)
	j.command, j.input = cutInput(rest)

	_, err := schedule.ParseIn(j.times, "UTC")
	switch {
	case j.times == "@reboot", errors.Is(err, schedule.ErrNever):
		return nil
	case err != nil:
		err = fmt.Errorf("%s %w", ui.Quoted(j.times), err)
	default:
		err = cmp.Or(j.checkLength(), j.checkColumns())
	}
	if err != nil {
		f.fail(number, "%v", err)
		return nil
	}

	j.shell = readShell(unescape(j.command), vars, f.Program, f.Verbs)
	return j
}

// checkLength comes before the shell parser, which needs kilobytes of stack for each level of nesting.
func (j *job) checkLength() error {
	size := len(j.command) + len(j.input)
	if size > maxCommand {
		return fmt.Errorf("the command is too long for cron (%d bytes, at most %d); move it into a script", size, maxCommand)
	}

	for _, use := range variableUse().FindAllStringSubmatch(j.command, -1) {
		size += len(j.vars[use[1]])
	}
	if size > maxExpanded {
		return fmt.Errorf("the command is too long with its variables (%d bytes, at most %d); move them into a script", size, maxExpanded)
	}
	return nil
}

var variableUse = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\$\{?(\w+)`) })

// checkColumns finds a line that cron would not read as its author meant it.
func (j *job) checkColumns() error {
	first, _ := cutFields(j.command, 1)

	switch {
	case strings.ContainsAny(j.user, "*?=") || strings.IndexAny(j.user, "/.~$") == 0:
		return fmt.Errorf("%s is not a user; add the user, or leave out --system", ui.Quoted(j.user))
	case first == "":
		return errors.New("the line has no command; write one after the times")
	case j.user == "" && slices.Contains([]string{"root", "nobody", "www-data"}, first):
		return fmt.Errorf("%s looks like a user; add --system for a crontab with a user column", first)
	case strings.Trim(first, "*?0123456789,-/") == "":
		return errors.New("the line has more than five time fields; remove the seconds or the year")
	case first[0] == '-':
		return errors.New("the command starts with an option that only some crons know; remove it")
	case strings.Contains(j.times, "#"):
		return errors.New("cron ignores the # in the day of the week, and starts the job each week; remove it")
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
	return strings.NewReplacer(`\%`, `%`, `\\`, `\`).Replace(command)
}

// escape returns a word that passes unchanged through cron and the shell. Only some crons halve two backslashes, so
// each is followed by empty quotes.
func escape(word string) string {
	if ui.ShellWord(word) == word {
		return word
	}
	return "'" + strings.NewReplacer(`'`, `'\''`, `\`, `\''`, `%`, `\%`).Replace(word) + "'"
}
