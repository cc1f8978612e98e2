package web

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// markedShop has a job with runs at 05:14 and 07:14, and a mark with the given reason at 06:14.
// Another job ran on the same host at 06:04.
func markedShop(why string) *shop {
	s := newLargeShop(0, 0)
	for _, age := range []time.Duration{hour, 3 * hour} {
		s.run("k", "web-1", morning.Add(-age), time.Minute, backends.Succeeded)
	}
	s.run("other", "web-1", morning.Add(-2*hour-10*time.Minute), time.Minute, backends.Succeeded)

	at := morning.Add(-2 * hour)
	s.all = append(s.all, backends.Record{Key: "k", Holder: "web-1", Outcome: backends.Succeeded, Reason: why, StartedAt: at, EndedAt: at})
	s.sort()
	return s
}

func TestAMarkIsNotDrawnAsARun(t *testing.T) {
	h := New(t.Context(), optionsFor(markedShop(reason.Marked("<b>paid"))))
	body := func(path string) string { return get(t, h, path).Body.String() }

	for _, path := range []string{"/?q=k", "/job?key=k"} {
		page := body(path)
		runs, marks := strings.Count(page, `<rect class="ok" x=`), strings.Count(page, `y="14"/><title>k`+"\nWas marked as done\nAt 06:14 by web-1")
		if runs != 2 || marks != 1 || strings.Contains(page, "<b>paid") {
			t.Errorf("%s draws %d runs and %d marks, want 2 and 1, with the reason escaped:\n%s", path, runs, marks, page)
		}
	}
	wants(t, "the legend", text(body("/")), "marked as done")

	wants(t, "the job", text(body("/job?key=k")), "succeeded 2 marked 1", "06:14 marked web-1")
	if list := text(body("/job?key=k&outcome=succeeded")); strings.Contains(list, "06:14") {
		t.Errorf("the mark is listed as a success:\n%s", list)
	}

	wants(t, "the last run", text(body("/"+newestRun(t, body("/job?key=k")))), "Previous run, 05:14")
	if other := body("/" + newestRun(t, body("/job?key=other"))); strings.Contains(other, "Other jobs on") {
		t.Errorf("the mark is shown as another job's run on the host:\n%s", other)
	}
}

func TestAMarksPageSaysWhoMadeIt(t *testing.T) {
	const operator, move, undone = "An operator marked", "lockrun marked this tick", "later removed"
	skipped := reason.Marked("the job has moved, and has run at the tick 2026-12-17T05:00:00Z")

	for why, want := range map[string][]string{
		reason.Marked(""):                        {operator},
		reason.Marked("since the job has moved"): {operator},
		reason.Undone(reason.Marked("")):         {operator, undone},
		reason.Marked("the job has moved, and this tick repeats the tick 2026-12-17T05:00:00Z"): {move},
		skipped:                {move},
		reason.Undone(skipped): {move, undone},
	} {
		h := New(t.Context(), optionsFor(markedShop(why)))
		page := text(get(t, h, "/run?key=k&at=2026-12-17T06:14:00Z").Body.String())

		wantsInOrder(t, page, want...)
		if strings.Count(page, operator)+strings.Count(page, move)+strings.Count(page, undone) != len(want) {
			t.Errorf("%q: want only %q:\n%s", why, want, page)
		}
	}
}
