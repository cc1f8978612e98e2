package web

import (
	"cmp"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/report/terminal"
)

// chart draws run durations as SVG, on the same time axis as the job's lane.
type chart struct {
	strings.Builder
	w         Window
	top, step time.Duration // the maximum and the grid interval of the vertical axis
}

const chartHeight = 150

// tookChart draws the duration of each run in w as a bar.
func tookChart(w Window, j *Job) template.HTML {
	var runs []block
	for _, r := range slices.Concat(j.Runs, j.Held) {
		if terminal.HasDuration(r) && !mayBeDead(r) && r.EndedAt.After(w.From) {
			runs = append(runs, blockOf(r, w))
		}
	}
	if len(runs) == 0 {
		return ""
	}
	c := &chart{w: w}
	longest := slices.MaxFunc(runs, func(a, b block) int { return cmp.Compare(took(a.Record), took(b.Record)) })
	c.scale(took(longest.Record))
	fmt.Fprintf(c, `<svg class="took" height="%d"><use href="#grid"/><svg y="%d" class="o">`, chartHeight, chartHeight-4)
	c.rules(j.Usual)
	width := 6
	if len(runs) > 100 {
		width = 2
	}
	for _, x := range runs {
		c.bar(x, width)
	}
	if j.Usual > 0 {
		y := -c.height(j.Usual)
		fmt.Fprintf(c, `<line class="median" x2="100%%" y1="%.1f" y2="%.1f"/><text class="usual" x="-10" y="%.1f">%s</text>`, y, y, y+4, span(j.Usual))
	}
	c.WriteString(`</svg></svg>`)
	return template.HTML(c.String())
}

// scale chooses a round grid interval, normally at least a third of longest, and rounds the top of
// the axis up to a multiple of that interval.
func (c *chart) scale(longest time.Duration) {
	c.step = 24 * time.Hour
	for _, s := range []time.Duration{1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200, 14400, 28800} {
		if longest <= 3*s*time.Second {
			c.step = s * time.Second
			break
		}
	}
	c.top = max(c.step, (longest+c.step-1)/c.step*c.step)
}

func (c *chart) height(d time.Duration) float64 {
	return max(1, (chartHeight-24)*float64(d)/float64(c.top))
}

// rules draws a horizontal grid line at each step. It omits a label that would overlap the label of
// the usual duration.
func (c *chart) rules(usual time.Duration) {
	for d := time.Duration(0); d <= c.top; d += c.step {
		y := -c.height(d)
		fmt.Fprintf(c, `<line class="rule" x2="100%%" y1="%.1f" y2="%.1f"/>`, y, y)
		if far := y + c.height(usual); usual == 0 || far > 14 || far < -14 {
			fmt.Fprintf(c, `<text x="-10" y="%.1f">%s</text>`, y+4, span(d))
		}
	}
}

func (c *chart) bar(x block, width int) {
	height := c.height(took(x.Record))
	class := x.class
	if class == "ok" {
		class = "good"
	}
	begin, end := x.link(c.w)
	fmt.Fprintf(c, `%s<svg x="%s" class="o"><rect class="%s" y="%.1f" width="%d" height="%.1f"/>`, begin, percent(c.w.at(x.from)), class, -height, width, height)
	if x.bad() {
		fmt.Fprintf(c, `<g transform="translate(%d %.1f)"><use href="#m-%s"/></g>`, width/2, -height-9, x.class)
	}
	c.WriteString("</svg>" + end)
}
