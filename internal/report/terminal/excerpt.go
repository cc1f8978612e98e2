package terminal

import (
	"fmt"
	"slices"
	"strings"
)

// Summary returns the one line that best represents a job's output: the last line that is not
// indented, or the last line if all are indented. For a stack trace, that is the exception instead
// of a stack frame.
func Summary(output string) string {
	lines := nonBlankLines(output)
	if len(lines) == 0 {
		return ""
	}
	return strings.TrimSpace(lines[summaryIndex(lines)])
}

// Excerpt returns the last n non-blank lines of output. If the [Summary] is not among them, it and
// an ellipsis replace the first two, so n must be at least 3.
func Excerpt(output string, n int) []string {
	lines := nonBlankLines(output)
	first := len(lines) - n
	if first <= 0 {
		return lines
	}

	if i := summaryIndex(lines); i < first {
		lines[first], lines[first+1] = lines[i], "…"
	}
	return lines[first:]
}

// nonBlankLines also splits at carriage returns, so that the last line of a progress bar is its
// current state.
func nonBlankLines(output string) []string {
	lines := strings.FieldsFunc(output, func(r rune) bool { return r == '\n' || r == '\r' })
	return slices.DeleteFunc(lines, func(line string) bool { return strings.TrimSpace(line) == "" })
}

func summaryIndex(lines []string) int {
	for i, line := range slices.Backward(lines) {
		if line[0] != ' ' && line[0] != '\t' {
			return i
		}
	}
	return len(lines) - 1
}

// quoted returns the lines in which check quotes output after intro, or nil if output is blank. If
// multiline is set, it quotes an excerpt and names the command that prints the rest. Otherwise it
// quotes only the summary.
func quoted(output, intro, command string, multiline bool) []string {
	lines := Excerpt(output, 5)
	if len(lines) == 0 {
		return nil
	}
	if len(lines) == 1 || !multiline {
		return []string{intro + ": " + shortened(Summary(output))}
	}

	all := []string{fmt.Sprintf("%s (for more, run %s):", intro, command)}
	for _, line := range lines {
		all = append(all, indent+shortened(strings.TrimSpace(line)))
	}
	return all
}

func shortened(line string) string {
	const longest = 100

	if letters := []rune(line); len(letters) > longest {
		return string(letters[:longest]) + "…"
	}
	return line
}
