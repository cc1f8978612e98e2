package web

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/lockrun/lockrun/internal/report/terminal"
)

// escapeSequence matches the escape sequences of ECMA-48, even if the end of the output has cut one
// short. A match never includes a newline, so an unterminated sequence cannot hide later lines.
var escapeSequence = regexp.MustCompile(`\x1b(?:` +
	`\[[0-?]*[ -/]*[@-~]?` + // control sequences, such as colours and cursor movements
	`|[\]PX^_][^\a\x1b\n]*\a?` + // control strings, such as window titles and hyperlinks
	`|[ -/]*[0-~]?)`) // all others, including the terminator of a control string

// plain returns a job's output without escape sequences, and with only the last state of each line
// that the job redrew.
func plain(output string) string {
	output = escapeSequence.ReplaceAllLiteralString(output, "")
	if !strings.ContainsAny(output, "\r\b") {
		return output
	}

	lines := strings.Split(output, "\n")
	for i, line := range lines {
		lines[i] = applyBackspaces(lastState(line))
	}
	return strings.Join(lines, "\n")
}

// lastState returns the last part of line between carriage returns that is not blank.
func lastState(line string) string {
	for _, state := range slices.Backward(strings.Split(line, "\r")) {
		if strings.TrimSpace(state) != "" {
			return state
		}
	}
	return ""
}

// applyBackspaces overwrites characters as a terminal does, where a backspace only moves the cursor.
func applyBackspaces(line string) string {
	var shown []rune
	cursor := 0

	for _, r := range line {
		switch {
		case r == '\b':
			cursor = max(0, cursor-1)
			continue
		case cursor < len(shown):
			shown[cursor] = r
		default:
			shown = append(shown, r)
		}
		cursor++
	}
	return string(shown)
}

// isVisible reports whether text has anything but whitespace, control and format characters.
func isVisible(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return !unicode.In(r, unicode.White_Space, unicode.Cc, unicode.Cf) })
}

// summaryOf returns the most informative line of a job's output.
func summaryOf(output string) string { return terminal.Summary(plain(output)) }

// excerpt is the part of a run's output that the job's page shows.
type excerpt struct {
	Text  string
	Total int // the number of stored lines if Text omits some, and otherwise 0
}

func excerptOf(output string) excerpt {
	const maxLines = 8

	output = plain(output)
	e := excerpt{Text: strings.Join(terminal.Excerpt(output, maxLines), "\n")}
	if len(terminal.Excerpt(output, maxLines+1)) > maxLines {
		e.Total = strings.Count(strings.TrimSuffix(output, "\n"), "\n") + 1
	}
	return e
}
