package terminal

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/ui"
)

// table is a human-readable listing. Scripts should use --json instead.
type table struct {
	head      []string
	rows      []string // each row's cells joined by newlines, to save memory
	shrink    []int    // columns to truncate on a narrow terminal, in this order
	minWidths []int    // per shrink column, the width below which hiding is preferred; nil means 8
	optional  []int    // columns to hide, in this order, if truncating is not enough; also hidden if empty
	colored   []int    // columns that show a state or an outcome
	notes     []string // lines below the rows
}

// leadHeading is the heading of the column for the lead cell of namesOf. The column is usually
// empty, and therefore hidden.
const leadHeading = "JOB"

// columns returns the positions of these headings.
func (t *table) columns(headings ...string) (all []int) {
	for _, h := range headings {
		all = append(all, slices.Index(t.head, h))
	}
	return all
}

func (t *table) row(cells ...string) { t.rows = append(t.rows, strings.Join(oneLineEach(cells), "\n")) }

// namesOf returns the cells that precede and follow a job's key. On a terminal, the description
// precedes a key that is a hash. Otherwise the description follows, because a script may rely on
// the position of the key.
func (p *Page) namesOf(key, about string) (lead, description string) {
	if p.terminal && KnownByAbout(key, about) {
		return about, ""
	}
	return "", about
}

func oneLineEach(cells []string) []string {
	for i, c := range cells {
		cells[i] = ui.OneLine(c)
	}

	return cells
}

func (t *table) print(p *Page) {
	widths := t.layout(p.width)

	fmt.Fprintln(p, t.line(p, widths, t.head, true))
	for _, row := range t.rows {
		fmt.Fprintln(p, t.line(p, widths, strings.Split(row, "\n"), false))
	}

	for _, note := range t.notes {
		fmt.Fprintln(p, ui.OneLine(note))
	}
}

// note adds a line below the rows, unless it is a duplicate. Unlike cells, notes are never
// truncated.
func (t *table) note(text string) {
	if !slices.Contains(t.notes, text) {
		t.notes = append(t.notes, text)
	}
}

// reasonOf returns the REASON cell for r. On a terminal, the details of a crash go into notes below
// the table, because the cell would be truncated.
func (t *table) reasonOf(r *backends.Record, p *Page) string {
	if !p.terminal {
		return joined(lastHeartbeat(r), Reason(r))
	}

	if heartbeat := lastHeartbeat(r); heartbeat != "" {
		t.note(fmt.Sprintf("%s on %s: started at %s, %s", shownKey(r.Key), r.Holder, utc(r.StartedAt), heartbeat))
	}
	if Reason(r) != r.Reason {
		t.note("crashed: " + WhyCrashed)
	}
	return r.Reason
}

// joined joins the non-empty texts with semicolons.
func joined(texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return text == "" }), "; ")
}

// line formats the heading or a row.
func (t *table) line(p *Page, widths []int, cells []string, heading bool) string {
	var line strings.Builder
	for i, cell := range cells {
		if widths[i] == 0 {
			continue
		}

		cell = ui.Truncate(cell, widths[i])
		padding := ui.Padding(cell, widths[i]+2)

		if p.color && heading {
			cell = bold + cell + reset
		} else if p.color && slices.Contains(t.colored, i) {
			cell = colorOf(cell) + cell + reset
		}
		line.WriteString(cell + padding)
	}

	return strings.TrimRight(line.String(), " ")
}

const reset, bold, dim, red, green, yellow = "\x1b[0m", "\x1b[1m", "\x1b[2m", "\x1b[31m", "\x1b[32m", "\x1b[33m"

// colorOf returns the colour of a state, an outcome or the result of a check.
func colorOf(word string) string {
	switch word {
	case "held", "ok", "active", "marked done":
		return green
	case "paused", "drained", "advice", "late", "slow":
		return yellow
	case "free", "done", "unknown":
		return dim
	}

	switch outcome := backends.Outcome(word); {
	case outcome.Kind() == backends.KindSuccess:
		return green
	case !outcome.Bad():
		return yellow
	}
	return red
}

// layout returns the column widths for a screen of the given width, where 0 means unlimited. A
// hidden column has width 0.
func (t *table) layout(screen int) []int {
	widths := make([]int, len(t.head))
	for _, row := range t.rows {
		for i, cell := range strings.Split(row, "\n") {
			widths[i] = max(widths[i], ui.Width(cell))
		}
	}

	for i, heading := range t.head {
		if widths[i] > 0 || (len(t.rows) == 0 && heading != leadHeading) || !slices.Contains(t.optional, i) {
			widths[i] = max(widths[i], len(heading))
		}
	}

	if screen == 0 {
		return widths
	}

	shown := slices.Clone(widths)
	for _, i := range t.optional {
		shown[i] = 0
	}
	for _, i := range slices.Backward(t.optional) { // a narrow column may still fit where a wide one did not
		shown[i] = widths[i]
		if !t.fit(slices.Clone(shown), screen, t.minWidths) {
			shown[i] = 0
		}
	}

	if !t.fit(shown, screen, t.minWidths) {
		t.fit(shown, screen, nil)
	}
	return shown
}

// fit narrows the shrinkable columns in widths, but not below minWidths, and reports whether the
// table then fits the screen.
func (t *table) fit(widths []int, screen int, minWidths []int) bool {
	excess := -2 - screen
	for _, w := range widths {
		if w > 0 {
			excess += w + 2
		}
	}
	for n, i := range t.shrink {
		keep := 8
		if minWidths != nil {
			keep = minWidths[n]
		}

		cut := max(0, min(excess, widths[i]-keep))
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
