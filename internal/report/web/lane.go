package web

import (
	"fmt"
	"html"
	"html/template"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

// block is the rectangle of one run.
type block struct {
	*backends.Record
	from, to time.Time
	class    string // CSS class: ok, run, stop, bad, cut, none (never started) or done (a mark)
	row      int
}

// bad reports whether the block gets a marker above it, so that problems are not shown by colour
// alone.
func (b *block) bad() bool { return b.class != "ok" && b.class != "run" && b.class != "stop" }

// runURL returns the link to a run. Colons are escaped, or html/template would see an unknown
// scheme and drop the link.
func runURL(r *backends.Record) string {
	if r.Outcome == running {
		return "job?key=" + url.QueryEscape(r.Key)
	}
	return detailsURL(r)
}

// detailsURL returns the link to a run's own page, which exists only once the run has ended.
func detailsURL(r *backends.Record) string {
	return "run?key=" + url.QueryEscape(r.Key) + "&at=" + url.QueryEscape(r.StartedAt.UTC().Format(time.RFC3339Nano))
}

func blockOf(r *backends.Record, w Window) block {
	b := block{Record: r, from: r.StartedAt, to: r.EndedAt, class: runGlyph(r)}
	if b.class == "none" { // never started, so use a fixed width
		b.to = b.from.Add(5 * w.pixel())
	}
	if heartbeat := terminal.LastHeartbeat(r); !heartbeat.IsZero() { // do not draw the rest of the lease as running time
		b.to = heartbeat
	}
	return b
}

// link returns the opening and closing markup of the block's link, with its tooltip.
func (b *block) link(w Window) (begin, end string) {
	when := clock(b.StartedAt, w.Now)
	switch {
	case mayBeDead(b.Record):
		when += " on " + b.Holder + ", which " + overdueReason
	case terminal.HasDuration(b.Record):
		when += fmt.Sprintf(" to %s, %s on %s", b.EndedAt.In(w.Now.Location()).Format("15:04"), span(took(b.Record)), b.Holder)
	case b.Outcome.Started():
		when = whenAndWhere(b.Record, w.Now)
	}
	if b.class == "done" {
		when += forTick(b.Record)
	}

	return `<a href="` + html.EscapeString(runURL(b.Record)) + `" tabindex="-1">`,
		"<title>" + html.EscapeString(nameOf(b.Record)+"\n"+upper(outcomePhrase(b.Record))+"\n"+when) + "</title></a>"
}

// lane draws runs on a timeline, as SVG.
type lane struct {
	strings.Builder
	w      Window
	oldest time.Time // start of the oldest known run
	blocks []block
	marks  []block // done-marks, which are drawn below the runs
	rows   int     // overlapping runs are stacked in rows
	height float64 // per row, in pixels
	byHost bool
	slow   []*backends.Record // host lanes only; a job's lane is coloured by the job's state
	drawn  map[spot]bool
}

// spot is a position in a lane. A second block of the same class at that position would be
// invisible.
type spot struct {
	class  string
	row, x int
}

// take marks a spot as drawn, and reports whether it was free.
func (l *lane) take(class string, row int, at time.Time) bool {
	s := spot{class, row, int(3 * l.w.at(at))}
	free := !l.drawn[s]
	l.drawn[s] = true

	return free
}

// gap draws a range of missed ticks.
func (l *lane) gap(r *backends.Record) {
	if r.StartedAt.After(l.w.To) || !l.take("late", 0, r.StartedAt) {
		return
	}

	when := clock(r.StartedAt, l.w.Now)
	if r.Ticks > 1 {
		when += " to " + clock(r.EndedAt, l.w.Now)
	}

	fmt.Fprintf(l, `<a href="%s" tabindex="-1">`, html.EscapeString(runURL(r)))
	l.rect("late missed", r.StartedAt, r.EndedAt.Add(4*l.w.pixel()), "")
	l.WriteString("<title>" + html.EscapeString(nameOf(r)+"\n"+upper(outcomePhrase(r))+"\n"+when) + "</title></a>")
}

// jobLane draws the timeline of a job, with a block for each run on a thin track line.
func jobLane(w Window, j *Job) template.HTML {
	l := newLane(w, slices.Concat(j.Runs, j.Held), 23)
	// Start the track at the oldest known run, because older runs are no longer stored.
	if !l.oldest.IsZero() && l.rows < 2 {
		l.line("track", l.oldest, w.Now)
	}
	switch {
	case j.State == stateFailing, j.State == stateLate && j.NeverFinishes():
		l.line("since", j.Since, w.Now)
	case j.State == stateLate:
		l.rect("late", j.Since, w.Now, j.Name()+"\nHas not started\nexpected "+moment(j.Since, w.Now))
	}
	for _, gap := range j.missed(w.From) {
		if !j.causesLateState(gap) {
			l.gap(gap)
		}
	}
	for _, g := range j.inferGaps() {
		if g.to.After(w.From) {
			l.rect("late", g.from, g.to, j.Name()+"\nDid not run\nusually "+frequency(j.Every))
		}
	}
	for _, p := range j.Pauses {
		if p.To.After(w.From) {
			l.rect("pause", p.From, p.To, j.Name()+"\nPaused by "+p.By+" until "+clock(p.To, w.Now)+"\n"+p.Reason)
		}
	}
	if p := j.Pause; p != nil {
		to := w.To
		if p.ExpiresAt != nil && p.ExpiresAt.Before(to) {
			to = *p.ExpiresAt
		}
		l.rect("pause", *p.AcquiredAt, to, j.Name()+"\nPaused by "+p.Holder+"\n"+p.Reason)
	}
	l.skips(j.Skips)
	for _, s := range health.BlockedSince(j.ticks, w.From).Stretches {
		l.blocked(j, s)
	}
	return l.draw()
}

// hostLane draws the runs of one host.
func hostLane(w Window, runs, slow []*backends.Record) template.HTML {
	l := newLane(w, runs, 40)
	l.byHost, l.slow = true, slow
	return l.draw()
}

func newLane(w Window, runs []*backends.Record, height float64) *lane {
	l := &lane{w: w, drawn: map[spot]bool{}}
	for _, r := range runs {
		if l.oldest.IsZero() || r.StartedAt.Before(l.oldest) {
			l.oldest = r.StartedAt
		}

		switch x := blockOf(r, w); {
		case !x.to.After(w.From) || !x.from.Before(w.To):
		case x.class == "done":
			l.marks = append(l.marks, x)
		default:
			l.blocks = append(l.blocks, x)
		}
	}
	slices.SortStableFunc(l.blocks, func(a, b block) int { return a.from.Compare(b.from) })
	l.join()
	l.stack(height)
	l.WriteString(`<svg class="lane"><use href="#grid"/><svg y="50%" class="o">`)
	return l
}

// join merges adjacent runs that never started into one block.
func (l *lane) join() {
	all, last := l.blocks[:0], -1
	for _, x := range l.blocks {
		if x.class == "none" {
			if last >= 0 && x.from.Sub(all[last].to) < 16*l.w.pixel() {
				all[last].to = x.to
				continue
			}
			last = len(all)
		}
		all = append(all, x)
	}
	l.blocks = all
}

// stack puts each block in the first free row, and divides height among the rows. If no more rows
// fit, blocks overlap.
func (l *lane) stack(height float64) {
	var ends []time.Time
	for i := range l.blocks {
		x := &l.blocks[i]
		if x.class == "none" {
			continue
		}
		n := slices.IndexFunc(ends, func(end time.Time) bool { return !end.After(x.from) })
		if n < 0 && len(ends) < int(height+1)/3 {
			n, ends = len(ends), append(ends, x.to)
		} else if n < 0 {
			n = i % len(ends)
		}
		ends[n], x.row = x.to, n
	}
	l.rows = max(1, len(ends))
	l.height = min(14, max(2, (height+1)/float64(l.rows)-1))
}

// top returns the upper edge of a row, relative to the middle of the lane.
func (l *lane) top(row int) float64 {
	return float64(row)*(l.height+1) - (float64(l.rows)*(l.height+1)-1)/2
}

func (l *lane) line(class string, from, to time.Time) {
	fmt.Fprintf(l, `<line class="%s" x1="%s" x2="%s"/>`, class, percent(l.w.at(from)), percent(l.w.at(to)))
}

func (l *lane) rect(class string, from, to time.Time, title string) {
	if title != "" {
		title = "<title>" + html.EscapeString(title) + "</title>"
	}

	x := l.w.at(from)
	fmt.Fprintf(l, `<rect class="%s" x="%s" y="-7" width="%s" height="14">%s</rect>`, class, percent(x), percent(max(.3, l.w.at(to)-x)), title)
}

// path draws many shapes as one SVG element, to keep the page small. draw must use x coordinates in
// thousandths of the lane's width.
func (l *lane) path(class string, y, height float64, draw func()) {
	fmt.Fprintf(l, `<svg y="%g" height="%g" viewBox="0 0 1000 1" preserveAspectRatio="none"><path class="%s" d="`, y, height, class)
	draw()
	l.WriteString(`"/></svg>`)
}

// skips draws a small mark for each skipped run, at most one per position.
func (l *lane) skips(all []*backends.Record) {
	l.path("skip", 11, 4, func() {
		last := 0
		for _, r := range all {
			if x := int(10 * l.w.at(r.StartedAt)); x > 0 && x != last {
				fmt.Fprintf(l, "M%d 0v1", x)
				last = x
			}
		}
	})
}

func (l *lane) draw() template.HTML {
	good := 0
	for _, x := range l.blocks {
		if x.class == "ok" {
			good++
		}
	}
	for row := range l.rows {
		l.path("ok", l.top(row), l.height, func() { l.successes(row) })
	}
	crowded := l.w.Many || good > 60
	for _, x := range l.blocks {
		if (x.class != "ok" || !crowded) && l.standsOut(x) {
			l.drawBlock(x)
		}
	}
	for _, x := range l.marks {
		if l.take(x.class, 0, x.from) {
			begin, end := x.link(l.w)
			fmt.Fprintf(l, `%s<use href="#m-done" x="%s" y="14"/>%s`, begin, percent(l.w.at(x.from)), end)
		}
	}
	l.WriteString(`</svg></svg>`)
	return template.HTML(l.String())
}

// standsOut reports whether x would be distinguishable from the blocks drawn so far. A crowded lane
// gets only one finished block of each class per position, regardless of row.
func (l *lane) standsOut(x block) bool {
	if len(l.blocks) > 300 && l.rows > 4 && x.class != "run" {
		return l.take(x.class, 0, x.from)
	}

	wide := x.to.Sub(x.from) > 4*l.w.pixel()
	return wide || l.take(x.class, x.row, x.from)
}

// successes draws the successful runs of a row.
func (l *lane) successes(row int) {
	last := -1
	for _, x := range l.blocks {
		if x.class != "ok" || x.row != row {
			continue
		}

		from := int(10 * l.w.at(x.from))
		to := max(from+2, int(10*l.w.at(x.to)))
		if to <= last {
			continue
		}

		from = max(from, last)
		fmt.Fprintf(l, "M%d 0h%dv1h-%dz", from, to-from, to-from)
		last = to
	}
}

// drawBlock draws a run with its link, marker and label. For a successful run the rectangle is only
// a hover target, because lane.successes has already drawn the run.
func (l *lane) drawBlock(x block) {
	from := l.w.at(x.from)
	width, y, height := max(.35, l.w.at(x.to)-from), l.top(x.row), l.height
	if x.class == "none" {
		y, height = -7, 14
	}

	class := x.class
	if slices.Contains(l.slow, x.Record) {
		class += " slow"
	}

	begin, end := x.link(l.w)
	fmt.Fprintf(l, `%s<rect class="%s" x="%s" y="%g" width="%s" height="%g"/>`, begin, class, percent(from), y, percent(width), height)
	if x.bad() && height > 3 {
		fmt.Fprintf(l, `<svg x="%s" y="%g" class="o"><use href="#m-%s"/></svg>`, percent(min(99.4, from+width)), min(-18, l.top(0)-8), x.class)
	}
	label := x.Holder
	if l.byHost {
		label = nameOf(x.Record)
	}
	if width > 9 && height > 10 && x.class != "cut" {
		fmt.Fprintf(l, `<svg x="%s" y="%g" width="%s" height="%g"><text x="5" y="%g">%s</text></svg>`, percent(from), y, percent(width), height, height/2+4, html.EscapeString(label))
	}
	l.WriteString(end)
}
