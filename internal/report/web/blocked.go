package web

import (
	"fmt"
	"html"
	"net/url"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
)

// BlockedTicks describes the ticks in w that no host ran because the key was busy. It returns "" if
// there are none, and for a group, which has no ledger.
func (j *Job) BlockedTicks(w Window) string {
	blocked := health.BlockedSince(j.ticks, w.From)
	if blocked.Ticks == 0 {
		return ""
	}

	text := notRun(blocked.Ticks)
	if blocked.AtLeast {
		text = "At least " + text
	}
	if blocked.Ticks > 1 {
		text += ", the last"
	}
	return text + " " + moment(blocked.Stretches[len(blocked.Stretches)-1].Last, w.Now)
}

func notRun(ticks int) string { return plural(ticks, "tick") + " did not run because the key was busy" }

// blocked draws a range of blocked ticks as two hollow squares joined by a line. The squares have a
// fixed size, so that a short range is visible on a narrow screen.
func (l *lane) blocked(j *Job, s core.Stretch) {
	if s.First.After(l.w.To) {
		return
	}

	when := clock(s.First, l.w.Now)
	if s.Ticks > 1 {
		when += " to " + clock(s.Last, l.w.Now)
	}

	skips := "job?" + url.Values{"key": {j.Key}, "last": {l.w.Name}, "outcome": {string(backends.Skipped)}}.Encode()
	fmt.Fprintf(l, `<a href="%s" tabindex="-1"><svg y="14" class="o">`, html.EscapeString(skips))
	l.line("blocked", s.First, s.Last)
	fmt.Fprintf(l, `<use href="#m-blocked" x="%s"/><use href="#m-blocked" x="%s"/></svg>`, percent(l.w.at(s.First)), percent(l.w.at(s.Last)))
	l.WriteString("<title>" + html.EscapeString(j.Name()+"\n"+notRun(s.Ticks)+"\n"+when) + "</title></a>")
}
