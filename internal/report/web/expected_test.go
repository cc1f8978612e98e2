package web

import (
	"html/template"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// pagesOfExpected returns the overview and the page of an hourly job that was installed some time
// ago, and whose key another job has held before.
func pagesOfExpected(t *testing.T, age time.Duration) (all string) {
	since := morning.Add(-age)
	e := &core.Entry{Key: "k", At: morning, States: []backends.State{{State: backends.Free, Token: 1}},
		Expected: []core.Expectation{{Schedule: "0 * * * *", Zone: "UTC", About: "Sends invoices", Since: since, Cutoff: since}}}

	j := newJob(e, health.Evaluate(e))
	j.describe(morning)

	templates := template.Must(template.New("").Funcs(functions(terminal.Adviser{})).ParseFS(files, "page/*.html"))
	for _, name := range []string{"", "job"} {
		var page strings.Builder
		p := newPage(&View{At: morning, Jobs: []*Job{j}}, name, url.Values{"key": {"k"}})
		testutil.Check(t, templates.ExecuteTemplate(&page, p.Name+".html", p))
		all += text(page.String())
	}
	return all
}

func TestAJobThatHasYetToRun(t *testing.T) {
	wants(t, "the pages", pagesOfExpected(t, time.Minute), "Sends invoices", "Has not run yet", "0 * * * *", "Next run at 09:00")
	wants(t, "the pages", pagesOfExpected(t, 2*time.Hour), "k needs attention", "Has not started, expected at 07:00", "The job has never run",
		"lockrun retry k --run-id 2026-12-17T08:00:00Z")
}
