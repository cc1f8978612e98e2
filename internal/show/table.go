package show

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/lockrun/lockrun/internal/ui"
)

// table is a listing for people. Scripts use --json.
type table struct {
	head     []string
	rows     [][]string
	shrink   []int // columns to truncate on a narrow terminal, in this order
	optional []int // columns to hide if they are empty or truncating is not enough, in this order
	colored  int   // the column with the state or outcome
}

func (t *table) row(cells ...string) {
	for i, c := range cells {
		cells[i] = ui.OneLine(c)
	}
	t.rows = append(t.rows, cells)
}

func (t *table) print(p *Page) {
	widths := t.layout(p.width)
	for n, row := range slices.Concat([][]string{t.head}, t.rows) {
		line := ""
		for i, cell := range row {
			if widths[i] == 0 {
				continue
			}
			if utf8.RuneCountInString(cell) > widths[i] {
				cell = string([]rune(cell)[:widths[i]-1]) + "…"
			}
			padding := strings.Repeat(" ", widths[i]+2-utf8.RuneCountInString(cell))
			if p.color && n == 0 {
				cell = bold + cell + reset
			} else if p.color && i == t.colored {
				cell = colorOf(cell) + cell + reset
			}
			line += cell + padding
		}
		fmt.Fprintln(p, strings.TrimRight(line, " "))
	}
}

const reset, bold, dim, red, green, yellow = "\x1b[0m", "\x1b[1m", "\x1b[2m", "\x1b[31m", "\x1b[32m", "\x1b[33m"

// colorOf returns the colour of a state, an outcome or the result of a check.
func colorOf(word string) string {
	switch word {
	case "held", "succeeded", "ok":
		return green
	case "paused", "skipped", "advice":
		return yellow
	case "free", "done":
		return dim
	}
	return red
}

// layout returns the column widths for a screen of this width. A hidden column has width 0.
func (t *table) layout(screen int) []int {
	widths := make([]int, len(t.head))
	for i, heading := range t.head {
		for _, row := range t.rows {
			widths[i] = max(widths[i], utf8.RuneCountInString(row[i]))
		}
		if widths[i] > 0 || len(t.rows) == 0 || !slices.Contains(t.optional, i) {
			widths[i] = max(widths[i], len(heading))
		}
	}
	for i := 0; screen > 0; i++ {
		fitted := slices.Clone(widths)
		if t.fit(fitted, screen) || i == len(t.optional) {
			return fitted
		}
		widths[t.optional[i]] = 0
	}
	return widths
}

// fit narrows the shrinkable columns, down to 8 characters each, and reports whether that was enough.
func (t *table) fit(widths []int, screen int) bool {
	excess := -2 - screen
	for _, w := range widths {
		if w > 0 {
			excess += w + 2
		}
	}
	for _, i := range t.shrink {
		cut := max(0, min(excess, widths[i]-8))
		widths[i] -= cut
		excess -= cut
	}
	return excess <= 0
}

// shownKey quotes a key if it could be misread in a listing.
func shownKey(key string) string {
	if strings.ContainsAny(key, " \"\\") || ui.OneLine(key) != key {
		return strconv.Quote(key)
	}
	return key
}
