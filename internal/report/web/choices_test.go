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
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

// adviceText returns the text of all choices that the page offers for j.
func adviceText(j *Job) (text string) {
	for _, c := range choices(terminal.Adviser{}, j) {
		text += strings.Join([]string{c.Caution, c.Title, c.Line}, "\n") + "\n"
	}
	return text
}

// pagesOf returns the text of the overview, the job's page and the page of its newest run.
func pagesOf(t *testing.T, j *Job) (all string) {
	query := url.Values{"key": {"k"}, "at": {j.Runs[0].StartedAt.Format(time.RFC3339Nano)}}
	templates := template.Must(template.New("").Funcs(functions(terminal.Adviser{})).ParseFS(files, "page/*.html"))

	for _, name := range []string{"", "job", "run"} {
		var page strings.Builder
		p := newPage(&View{At: morning, Jobs: []*Job{j}}, name, query)
		if err := templates.ExecuteTemplate(&page, p.Name+".html", p); err != nil {
			t.Fatal(err)
		}
		all += text(page.String())
	}
	return all
}

func TestACrashHasNoDuration(t *testing.T) {
	crash := scheduled(ago(backends.Crashed, 5*hour+14*time.Minute))
	crash[0].LastSeen, crash[0].EndedAt = crash[0].StartedAt.Add(3*time.Minute), crash[0].StartedAt.Add(13*time.Minute)

	pages := pagesOf(t, jobWithRecords(crash))
	wants(t, "the pages", pages, "Started at 03:00, and crashed", "last heartbeat at 03:03", "lockrun done k --run-id "+crash[0].RunID)
	if strings.Contains(pages, "13 min") || strings.Contains(pages, "at 03:13") {
		t.Errorf("the end of the lease is shown as that of the job:\n%s", pages)
	}
}

func TestABlockedTickOffersOnlyDone(t *testing.T) {
	manual, skip := ago(backends.Succeeded, hour), scheduled(ago(backends.Skipped, hour))
	manual[0].Holder, skip[0].Reason = "laptop", reason.HeldBy("laptop")

	e := &core.Entry{Key: "k", At: morning, States: []backends.State{{State: backends.Free}},
		Recent: []backends.Record{*manual[0]}, Records: []backends.Record{*skip[0]}}
	j := newJob(e, health.Evaluate(e))
	j.addRecords(manual)
	j.describe(morning)

	pages := pagesOf(t, j)
	wants(t, "the pages", pages, "the run without a schedule started on laptop", "lockrun done k --run-id "+skip[0].RunID)
	if strings.Contains(pages, "lockrun retry") {
		t.Errorf("the pages advise a retry:\n%s", pages)
	}
}

func TestADoneMarkIsNotARun(t *testing.T) {
	crash, mark := scheduled(ago(backends.Crashed, 5*hour+14*time.Minute)), scheduled(ago(backends.Succeeded, hour))
	mark[0].Holder, mark[0].Reason, mark[0].EndedAt = "anna", reason.Marked("the bank has it"), mark[0].StartedAt

	j := jobWithRecords(mark, crash)
	wants(t, "the pages", pagesOf(t, j), "Tick 2026-12-17T03:00:00Z was marked as done 1 h ago", "At 07:14 by anna.", "the bank has it")
	if left := (terminal.Adviser{}).ChoicesAfter(j.facts("k"), crash[0]); j.Usual != 0 || left != nil {
		t.Errorf("got usual duration %v and choices %v for the crash, want neither", j.Usual, left)
	}
}

func TestAHolderWithoutHeartbeatMayBeDead(t *testing.T) {
	lease := backends.State{Holder: "app-3", Token: 7, Stoppable: true, Overdue: true, Queue: []backends.Queued{{Holder: "app-1"}},
		RenewedAt: new(morning.Add(-44 * time.Minute)), ExpiresAt: new(morning.Add(time.Minute))}
	j := jobWithLease(ago(backends.Succeeded, 3*hour), lease, 44*time.Minute)

	wants(t, "the pages", pagesOf(t, j), "k needs attention", "May have died on app-3", "Its lease expires at 08:15",
		"may start the job from the beginning", "lockrun unlock k --token 7")
	if strings.Contains(adviceText(j), "lockrun stop") {
		t.Error("the page suggests lockrun stop for a holder that may be dead")
	}
}

func TestAdviceForALateJobNamesItsLatestTick(t *testing.T) {
	last := scheduled(ago(backends.Succeeded, 5*hour+14*time.Minute))
	last[0].Schedule = "0 * * * *"

	wants(t, "the advice", adviceText(jobWithRecords(last)), "lockrun retry k --run-id 2026-12-17T08:00:00Z")
}

func TestRetryIsNotSuggestedForAGoFunction(t *testing.T) {
	failure := scheduled(ago(backends.Failed, 5*hour))
	failure[0].Tries = 1

	if got := adviceText(jobWithRecords(failure)); strings.Contains(got, "lockrun retry") || !strings.Contains(got, "Go program") {
		t.Errorf("want advice to use the Go program instead of lockrun retry, got: %s", got)
	}
}

// A suggested command that omitted the store would act on the default local store instead.
func TestSuggestedCommandsNameTheStore(t *testing.T) {
	store, o := newFlaky()
	o.Advise = terminal.AdviserOf([]string{"redis://jobs:hunter2@leases.internal"})
	wants(t, "the empty page", get(t, New(t.Context(), o), "/").Body.String(), "lockrun -b redis://jobs@leases.internal --key nightly")
	run(t, store, "k", backends.Failed)

	page := text(get(t, New(t.Context(), o), "/job?key=k").Body.String())
	wants(t, "the page", page, "lockrun -b redis://jobs@leases.internal --key k")
}

func TestAMisdatedFailureStillShowsItsAutomaticPause(t *testing.T) {
	j := jobWithRecords(scheduled(ago(backends.Failed, hour)))
	j.Misdated, j.PausedItself = true, true
	j.describe(morning)

	wants(t, "the pages", pagesOf(t, j), "--pause-after has paused the job", "#recover-from-a-wrong-clock")
	if advice := adviceText(j); strings.Contains(advice, "lockrun ") {
		t.Errorf("the advice has a command: %s", advice)
	}
}

func TestAMisdatedJobIsOfferedNoCommand(t *testing.T) {
	j := jobWithRecords(scheduled(ago(backends.Succeeded, hour)))
	j.Health, j.Since, j.Misdated = health.Late, morning, true
	j.describe(morning)

	wants(t, "the pages", pagesOf(t, j), "May be late", "#recover-from-a-wrong-clock")
	if advice := adviceText(j); strings.Contains(advice, "lockrun ") {
		t.Errorf("the advice has a command: %s", advice)
	}
}
