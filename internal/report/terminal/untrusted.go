package terminal

import (
	"io"
	"strings"

	"github.com/lockrun/lockrun/internal/ui"
)

// Untrusted returns a writer for text that comes from other hosts. It escapes control characters if
// p is a terminal. Each write must consist of whole lines.
func (p *Page) Untrusted() io.Writer {
	if p.terminal {
		return sanitizer{to: p}
	}
	return p
}

type sanitizer struct{ to io.Writer }

func (s sanitizer) Write(lines []byte) (int, error) {
	_, err := io.WriteString(s.to, sanitize(string(lines)))
	return len(lines), err
}

// sanitize escapes all control characters except newlines and tabs, so that a job's output cannot
// control the terminal.
func sanitize(text string) string {
	lines := strings.Split(strings.TrimSuffix(strings.ReplaceAll(text, "\r\n", "\n"), "\n"), "\n")
	for i, line := range lines {
		cells := strings.Split(line, "\t")
		for j, cell := range cells {
			cells[j] = ui.OneLine(cell)
		}
		lines[i] = strings.Join(cells, "\t")
	}
	return strings.Join(lines, "\n") + "\n"
}
