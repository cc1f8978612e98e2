package web

import (
	"cmp"
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// The ticks of a nightlyJob. A synctest bubble starts two hours before the first.
const tick1, tick2, tick3 = "2000-01-01T02:00:00Z", "2000-01-02T02:00:00Z", "2000-01-03T02:00:00Z"

// nightlyJob is the key "k", with a page that was opened before the first tick.
type nightlyJob struct {
	payments
	server http.Handler
}

func withNightlyJob(t *testing.T, groups []string, test func(nightlyJob)) {
	withPayments(t, func(p payments) {
		options := optionsFor(p.snapshotStore)
		options.Groups = groups
		test(nightlyJob{p, New(p.t.Context(), options)})
	})
}

// get waits for the server's next poll, and returns a page.
func (n nightlyJob) get(path string) string {
	time.Sleep(time.Minute)
	get(n.t, n.server, "/healthz")
	synctest.Wait()
	return get(n.t, n.server, "/"+path).Body.String()
}

// acquire starts a tick as soon as it is due.
func (n nightlyJob) acquire(tick string) backends.Lease {
	due, err := time.Parse(time.RFC3339, tick)
	testutil.Check(n.t, err)
	time.Sleep(time.Until(due))

	l, err := n.Acquire(n.t.Context(), core.Plain(backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "web-1", Slots: 1,
		TTL: time.Hour, Schedule: "0 2 * * *", Zone: "UTC", RunID: tick}))
	testutil.Check(n.t, err)
	return l
}

// run runs a tick, which fails if it has output. It returns an hour later.
func (n nightlyJob) run(tick, output string) {
	end := success
	if output != "" {
		end = backends.End{Outcome: backends.Failed, ExitCode: new(1), Tries: 1, Output: output}
	}
	n.end(n.acquire(tick), time.Second, end)
	n.get("")
	time.Sleep(time.Hour)
}

// mark marks a tick as done, and returns an hour later.
func (n nightlyJob) mark(tick string) {
	testutil.Check(n.t, n.MarkDone(n.t.Context(), backends.Record{Key: "k", RunID: tick, Schedule: "0 2 * * *", Zone: "UTC", Holder: "anna",
		Owner: backends.NewOwner(), Outcome: backends.Succeeded, Reason: "marked as done"}))
	time.Sleep(time.Hour)
	n.get("")
}

func (n nightlyJob) unmark(tick string) {
	testutil.Check(n.t, n.ForgetRun(n.t.Context(), "k", tick))
	testutil.Check(n.t, n.RecordAct(n.t.Context(), backends.Record{Key: "k", RunID: tick, Holder: "anna", Owner: backends.NewOwner(),
		Outcome: backends.Forgotten}))
}

var tableRow = regexp.MustCompile(`<tr[^>]*><td><a href="(run[^"]*)">[^<]*(.*)`)

// rowsOf returns the text and the link of each row of a job's page that names tick.
func rowsOf(page, tick string) (rows, links []string) {
	for _, m := range tableRow.FindAllStringSubmatch(page, -1) {
		if strings.Contains(m[2], ">"+tick+"<") {
			rows, links = append(rows, text(m[2])), append(links, html.UnescapeString(m[1]))
		}
	}
	return rows, links
}

// openRow returns the page of the newest record of tick.
func (n nightlyJob) openRow(tick string) string {
	page := n.get("job?key=k&last=7d")
	_, links := rowsOf(page, tick)
	if links == nil {
		n.t.Fatalf("no row names %s:\n%s", tick, text(page))
	}
	return text(n.get(links[0]))
}

func lacks(t *testing.T, where, page string, all ...string) {
	t.Helper()
	for _, unwanted := range all {
		if strings.Contains(page, unwanted) {
			t.Errorf("%s contains %q:\n%s", where, unwanted, page)
		}
	}
}

func TestThePageAndTheHistoryAgreeAboutATick(t *testing.T) {
	for name, c := range map[string]struct {
		events func(nightlyJob)
		want   string
	}{
		"failed":   {func(n nightlyJob) { n.run(tick2, "declined") }, "failed"},
		"retried":  {func(n nightlyJob) { n.run(tick2, "declined"); n.run(tick2, "") }, "succeeded failed"},
		"marked":   {func(n nightlyJob) { n.run(tick2, "declined"); n.mark(tick2) }, "marked failed"},
		"unmarked": {func(n nightlyJob) { n.run(tick2, "declined"); n.mark(tick2); n.unmark(tick2) }, "forgotten marked failed"},
		"missed":   {func(nightlyJob) {}, "missed"},
	} {
		for layout, groups := range map[string][]string{"job": nil, "member": {"k"}} {
			t.Run(name+"/"+layout, func(t *testing.T) {
				withNightlyJob(t, groups, func(n nightlyJob) {
					n.run(tick1, "")
					c.events(n)
					n.run(tick3, "")

					history, err := n.History(n.t.Context(), backends.Query{Key: "k", Notes: true})
					testutil.Check(n.t, err)
					history = slices.DeleteFunc(history, func(r backends.Record) bool { return r.RunID != tick2 })

					rows, _ := rowsOf(n.get("job?key=k&last=7d"), tick2)
					if len(rows) != len(history) || len(rows) != len(strings.Fields(c.want)) {
						n.t.Fatalf("the page lists %q and the history has %d records, want %s", rows, len(history), c.want)
					}
					for i, r := range history {
						wants(n.t, "the row", rows[i], strings.Fields(c.want)[i], string(listedOutcome(&r)), r.Holder, cmp.Or(r.Output, r.Reason))
					}
				})
			})
		}
	}
}

func TestAFailureKeepsItsOutputWhenAnotherTickIsSettled(t *testing.T) {
	for name, settle := range map[string]func(nightlyJob){
		"marked":       func(n nightlyJob) { n.mark(tick1) },
		"retried":      func(n nightlyJob) { n.run(tick1, "") },
		"failed again": func(n nightlyJob) { n.run(tick1, "older again") },
	} {
		t.Run(name, func(t *testing.T) {
			withNightlyJob(t, nil, func(n nightlyJob) {
				n.run(tick1, "older error")
				n.run(tick2, "newer error")
				settle(n)

				page := text(n.get("job?key=k"))
				wants(n.t, "the job", page, "Output of the run that failed with exit code 1 newer error The run for tick "+tick2,
					"lockrun retry k --run-id "+tick2)
				lacks(n.t, "the job", page, "No output was kept")
				if name != "failed again" {
					lacks(n.t, "the job", page, "times in a row")
				}
				wants(n.t, "the overview", text(n.get("")), "newer error")
			})
		})
	}
}

func TestAHeadlineNamesATickThatIsNotTheCurrentOne(t *testing.T) {
	for want, event := range map[string]func(nightlyJob){
		"k Succeeded 1 h 2 min ago":             func(nightlyJob) {},
		"Tick " + tick1 + " was marked as done": func(n nightlyJob) { n.mark(tick1) },
		"Tick " + tick1 + " succeeded 1 h":      func(n nightlyJob) { n.run(tick1, "") },
		"On web-1, for tick " + tick1:           func(n nightlyJob) { n.run(tick1, "declined") },
		"on web-1, for tick " + tick1:           func(n nightlyJob) { n.acquire(tick1) },
		"at 03:01 on web-1, for tick " + tick1:  func(n nightlyJob) { n.run(tick1, ""); time.Sleep(day) },
		"by anna, for tick " + tick1:            func(n nightlyJob) { n.mark(tick1); time.Sleep(day) },
	} {
		withNightlyJob(t, nil, func(n nightlyJob) {
			n.run(tick1, "declined")
			n.run(tick2, "")
			event(n)
			wants(n.t, "the overview", text(n.get("")), want)
			wants(n.t, "the job", text(n.get("job?key=k")), strings.Replace(want, "1 h 2", "1 h 3", 1))
		})
	}
}

func TestTheTableHasRunIDsOnlyIfTheJobHasAny(t *testing.T) {
	withNightlyJob(t, nil, func(n nightlyJob) {
		run(n.t, core.Public(n.Backend), "plain", backends.Succeeded)
		lacks(n.t, "a job without run ids", n.get("job?key=plain"), "Run id")

		n.acquire(tick1)
		wants(n.t, "a running tick", text(n.get("job?key=k")), "On Run id Output or reason 02:00 running web-1 "+tick1)
	})
}

func TestAMarksPageMakesNoClaimAboutEarlierAttempts(t *testing.T) {
	withNightlyJob(t, nil, func(n nightlyJob) {
		n.run(tick1, "declined")
		n.mark(tick1)

		lacks(n.t, "the mark", text(n.get(newestRun(n.t, n.get("job?key=k")))), "Nothing ran")
		wants(n.t, "the mark", n.openRow(tick1), "k: tick "+tick1+" was marked as done")
	})
}

func TestForgettingOneRunIDIsNotForgettingTheJob(t *testing.T) {
	withNightlyJob(t, nil, func(n nightlyJob) {
		n.run(tick1, "declined")
		n.mark(tick1)
		n.unmark(tick1)

		page := text(n.get(newestRun(n.t, n.get("job?key=k"))))
		wants(n.t, "the audit entry", page, "k: run id "+tick1+" was forgotten", "only the record that this run id had succeeded")
		lacks(n.t, "the audit entry", page, "deleted the job")
	})
}

func TestAnOpenPageNoticesThatAnOldMarkWasUndone(t *testing.T) {
	withNightlyJob(t, nil, func(n nightlyJob) {
		n.run(tick1, "declined")
		n.mark(tick1)
		n.unmark(tick1)
		wants(n.t, "the job", text(n.get("job?key=k")), "undone: marked as done", "lockrun retry k --run-id "+tick1)

		n.mark(tick1)
		if page := n.get("job?key=k"); strings.Count(page, "undone: ") != 1 {
			n.t.Errorf("want only the first of two marks undone:\n%s", text(page))
		}
	})
}
