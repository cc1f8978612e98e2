package web

import (
	"fmt"
	"html/template"
	"strconv"
	"strings"
	"time"
)

// Window is the time range that a page shows.
type Window struct {
	Name     string // value of the "last" parameter
	From, To time.Time
	Now      time.Time // in the page's time zone
	Stale    bool      // Now is the time of stale data
	Many     bool      // too many lanes to give each success a link
}

// windows lists the selectable time ranges.
var windows = []struct {
	Name, Text string
	Length     time.Duration
}{{"1h", "1 hour", time.Hour}, {"24h", "24 hours", 24 * time.Hour}, {"7d", "7 days", week}, {"30d", "30 days", 30 * 24 * time.Hour}}

const week = 7 * 24 * time.Hour

// newWindow returns a window that ends a little after now, so that running jobs look open-ended.
func newWindow(name string, now time.Time) Window {
	w := windows[1]
	for _, x := range windows {
		if x.Name == name {
			w = x
		}
	}
	return Window{Name: w.Name, From: now.Add(-w.Length), To: now.Add(w.Length / 60), Now: now}
}

// windowFor returns the name of the window that shows a few runs of a job with this interval.
func windowFor(every time.Duration) string {
	for _, w := range windows[1:] {
		if 2*every <= w.Length {
			return w.Name
		}
	}
	return windows[len(windows)-1].Name
}

// at returns the position of t as a percentage of the window's width, and 0 for earlier times.
func (w Window) at(t time.Time) float64 {
	return max(0, 100*float64(t.Sub(w.From))/float64(w.To.Sub(w.From)))
}

func percent(f float64) string { return strconv.FormatFloat(f, 'f', 2, 64) + "%" }

// pixel returns the time that one pixel covers in a lane of typical width.
func (w Window) pixel() time.Duration { return w.To.Sub(w.From) / 800 }

// step returns the distance between grid lines, so that there are at most nine.
func (w Window) step() time.Duration {
	for _, step := range []time.Duration{15 * time.Minute, time.Hour, 3 * time.Hour, 24 * time.Hour, week} {
		if w.To.Sub(w.From) <= 9*step {
			return step
		}
	}
	return (w.To.Sub(w.From)/week/8 + 1) * week
}

// gridTimes returns the round wall-clock times within the window, at which grid lines are drawn.
func (w Window) gridTimes() (all []time.Time) {
	step := w.step()
	_, seconds := w.From.In(w.Now.Location()).Zone()
	zone := time.Duration(seconds) * time.Second
	for t := w.From.Add(zone).Truncate(step).Add(step - zone); t.Before(w.To); t = t.Add(step) {
		at := t.In(w.Now.Location())
		if step >= 24*time.Hour { // snap to midnight, in case DST has changed since From
			year, month, day := at.Add(3 * time.Hour).Date()
			at = time.Date(year, month, day, 0, 0, 0, 0, at.Location())
		}
		all = append(all, at)
	}
	return all
}

func midnight(t time.Time) bool { return t.Hour() == 0 && t.Minute() == 0 }

// Grid draws the vertical lines that all lanes share.
func (w Window) Grid() template.HTML {
	var b strings.Builder
	line := func(class string, t time.Time) {
		fmt.Fprintf(&b, `<line class="%s" x1="%s" x2="%s" y2="100%%"/>`, class, percent(w.at(t)), percent(w.at(t)))
	}
	for _, t := range w.gridTimes() {
		if midnight(t) {
			line("day", t)
		} else {
			line("tick", t)
		}
	}
	line("now", w.Now)
	return template.HTML(b.String())
}

// Axis draws the time labels, with CSS classes that let narrow screens hide some of them.
func (w Window) Axis() template.HTML {
	var b strings.Builder
	text := func(class string, t time.Time, s string) {
		fmt.Fprintf(&b, `<text class="%s" x="%s" y="12">%s</text>`, class, percent(w.at(t)), s)
	}
	b.WriteString(`<svg class="axis" aria-hidden="true">`)
	for i, t := range w.gridTimes() {
		class, s := "", t.Format("15:04")
		if w.step() >= week {
			s = t.Format("2 Jan")
		} else if midnight(t) {
			s = t.Format("Mon 2")
		}

		end := w.To
		if t.Before(w.Now) && w.Now.Before(end) {
			end = w.Now
		}
		switch room := w.at(end) - w.at(t); { // in percent, up to the label of Now or the axis's end
		case room < 11:
			continue
		case room < 19:
			class = "near"
		case i%2 == 1:
			class = "odd"
		case room < 34:
			class = "nearby"
		}
		text(class, t, s)
	}
	if !w.Now.After(w.To) {
		label, staleLabel := "now", w.Now.Format("15:04")
		if w.Stale {
			label = staleLabel
		}
		fmt.Fprintf(&b, `<text class="now" x="%s" y="12" data-stale="%s">%s</text>`, percent(w.at(w.Now)), staleLabel, label)
	}
	b.WriteString(`</svg>`)
	return template.HTML(b.String())
}

// Data returns the attributes from which the script computes the time under the pointer.
func (w Window) Data() template.HTMLAttr {
	_, zone := w.Now.Zone()
	return template.HTMLAttr(fmt.Sprintf(`data-from="%d" data-to="%d"`, w.From.Unix()+int64(zone), w.To.Unix()+int64(zone)))
}
