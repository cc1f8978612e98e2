package terminal

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/ui"
)

// table is a listing for people. Scripts use --json.
type table struct {
	head     []string
	rows     []string // the cells of each, joined by newlines, which takes a fraction of the memory
	shrink   []int    // columns to truncate on a narrow terminal, in this order
	least    []int    // the width that each of those keeps while there are columns to hide; nil: 8
	optional []int    // columns to hide if they are empty or truncating is not enough, in this order
	colored  []int    // columns with a state or an outcome
	notes    []string // lines below the rows
}

// leadHeading is that of the column for the lead of namesOf. Most tables do without it.
const leadHeading = "JOB"

// columns returns the positions of these headings.
func (t *table) columns(headings ...string) (all []int) {
	for _, h := range headings {
		all = append(all, slices.Index(t.head, h))
	}
	return all
}

func (t *table) row(cells ...string) { t.rows = append(t.rows, strings.Join(oneLineEach(cells), "\n")) }

// namesOf returns the cells that name a job and describe it.
//
// On a terminal, a job whose key is a hash leads with its description. Elsewhere a script may be reading the key.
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

// note adds a line below the rows, once. It is for what a terminal must not cut off.
func (t *table) note(text string) {
	if !slices.Contains(t.notes, text) {
		t.notes = append(t.notes, text)
	}
}

// reasonOf returns the cell that explains a record. A terminal would cut off what is known of a crash, so there it stands below
// the table.
func (t *table) reasonOf(r *backends.Record, p *Page) string {
	if !p.terminal {
		return joined(lastSign(r), Reason(r))
	}

	if sign := lastSign(r); sign != "" {
		t.note(fmt.Sprintf("%s on %s: started at %s, %s", shownKey(r.Key), r.Holder, utc(r.StartedAt), sign))
	}
	if Reason(r) != r.Reason {
		t.note("crashed: " + WhyCrashed)
	}
	return r.Reason
}

// joined puts those of the texts on one line that are not empty.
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

// layout returns the column widths for a screen of this width. A hidden column has width 0.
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
		if !t.fit(slices.Clone(shown), screen, t.least) {
			shown[i] = 0
		}
	}

	if !t.fit(shown, screen, t.least) {
		t.fit(shown, screen, nil)
	}
	return shown
}

// fit narrows the shrinkable columns, down to their least widths, and reports whether that was enough.
func (t *table) fit(widths []int, screen int, least []int) bool {
	excess := -2 - screen
	for _, w := range widths {
		if w > 0 {
			excess += w + 2
		}
	}
	for n, i := range t.shrink {
		keep := 8
		if least != nil {
			keep = least[n]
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
