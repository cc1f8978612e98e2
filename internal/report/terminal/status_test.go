package terminal

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core/health"
)

func TestStatusAt80Columns(t *testing.T) {
	now := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	last := &backends.Record{Outcome: backends.Failed, ExitCode: new(3), Holder: "web-1", EndedAt: now.Add(-95 * time.Minute)}
	held := backends.State{Key: "supplier-invoices", State: backends.Held, Holder: "web-2", Token: now.UnixMicro(), Attempt: 2,
		AcquiredAt: new(now.Add(-time.Minute)), ExpiresIn: new(time.Minute), RunID: "2026-12-01T06:00:00Z"}

	tab := statusTable()
	tab.row(StatusLine{state: held, verdict: health.Verdict{Health: health.Failed, Last: last, Next: now.Add(18 * time.Hour), Bad: 3, Of: 4, About: "Fetches"}}.cells(tab, &Page{}, now)...)

	want := "KEY                STATE  HOLDER  AGE  LEFT  HEALTH  LAST RUN  AGO  ON     NEXT\n" +
		"supplier-invoices  held   web-2   1m   1m    failed  exit 3    1h   web-1  18h\n"
	if got := printed(Page{width: 80}, tab.print); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if got := printed(Page{}, tab.print); !strings.Contains(got, " 3/4 ") || !strings.Contains(got, " Fetches") {
		t.Errorf("without a terminal, want the FAILED and ABOUT columns, got:\n%s", got)
	}
}

func TestAHashedKeyFollowsItsDescription(t *testing.T) {
	const key, about = "manage-d0237350", "manage.py send_invoices"

	for _, c := range []struct {
		page Page
		want string
	}{
		{Page{terminal: true, width: 80}, about + " +" + key},
		{Page{}, key + " .* " + about},
	} {
		status := statusTable()
		status.row(StatusLine{state: backends.State{Key: key}, verdict: health.Verdict{About: about}}.cells(status, &c.page, time.Time{})...)

		history := newHistoryTable(&config.Config{}, &c.page)
		history.row(history.cells(backends.Record{Key: key, About: about, Outcome: backends.Failed, Holder: "web-1"})...)

		for _, tab := range []*table{status, &history.table} {
			if got := printed(c.page, tab.print); !regexp.MustCompile(c.want).MatchString(got) {
				t.Errorf("got\n%swant %s", got, c.want)
			}
		}
	}

	if got := heading(key, about, "has failed"); got[0] != about+" has failed" || got[1] != "key: "+key {
		t.Errorf("heading = %q, want the description followed by the key", got)
	}
}
