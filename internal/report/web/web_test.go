package web

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"html"
	"io"
	"math/rand"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
)

var morning = time.Date(2026, 12, 17, 8, 14, 0, 0, time.UTC)

// unclosableSource ignores Close, so that a test can keep using the store after the page has closed
// it.
type unclosableSource struct{ survey.Source }

func (unclosableSource) Close() error { return nil }

const nightly = "CRON_TZ=UTC 0 3 * * *"

func optionsFor(store survey.Source) Options {
	open := func() (survey.Source, error) { return unclosableSource{store}, nil }
	return Options{Open: open, Timeout: time.Minute, Zone: time.UTC}
}

var optionMarkup = regexp.MustCompile(`<span class="unbroken">([^<]*)</span>`)

// get returns a response without the markup around options, so that a test can search for a command.
func get(t testing.TB, h http.Handler, path string) *httptest.ResponseRecorder {
	t.Helper()
	r, w := httptest.NewRequest("GET", path, nil), httptest.NewRecorder()
	h.ServeHTTP(w, r)
	w.Body = bytes.NewBuffer(optionMarkup.ReplaceAll(w.Body.Bytes(), []byte("$1")))
	return w
}

// text returns the visible text of an HTML page.
func text(page string) string {
	page = regexp.MustCompile(`(?s)<title>.*?</title>`).ReplaceAllString(page, "")
	return strings.Join(strings.Fields(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(page, " ")), " ")
}

func wants(t *testing.T, where, page string, all ...string) {
	t.Helper()
	for _, want := range all {
		if !strings.Contains(page, want) {
			t.Errorf("%s does not contain %q:\n%s", where, want, page)
		}
	}
}

// newestRun returns the first link in the table of a job's page.
func newestRun(t *testing.T, page string) string {
	link := regexp.MustCompile(`<td><a href="(run[^"]*)"`).FindStringSubmatch(page)
	if link == nil {
		t.Fatalf("no link to a run:\n%s", page)
	}
	return html.UnescapeString(link[1])
}

func TestPagesDescribeProblems(t *testing.T) {
	h := New(t.Context(), optionsFor(newShop(morning)))
	wants(t, "the overview", text(get(t, h, "/").Body.String()), "3 jobs need attention, 1 job is paused The other 10 jobs are healthy, 2 running.",
		"supplier-invoices Fetches and books the invoices of all suppliers Failing since 06:00, 2 times in a row Exit code 2 on web-1 supplier-invoices: gave up, nothing was booked",
		"backup Dumps the database to S3 Has not started, expected at 03:00 Last ran yesterday at 03:00 on", "search-index Running for 1 h 59 min, usually 25 min On jobs-7d9f4-x2klp since 06:15, 1 run waiting",
		"product-images 3 of 4 slots in use", "settlement Running for 14 min on worker-2", "price-import Paused by maria until 10:00 Since 06:52: supplier moves",
		"tax-export Succeeded 6 h 19 min ago 15 1 * * *", "Missed 4 ticks, the last at 05:20")
	wants(t, "the queue", text(get(t, h, "/job?key=search-index").Body.String()), "Waiting or standing by web-2 since 08:04")
	wants(t, "the next run", text(get(t, h, "/job?key=backup").Body.String()), "Next run tomorrow at 03:00.")
	wants(t, "the search", text(get(t, h, "/?q=nosuch").Body.String()), `No job matches "nosuch"`)
	wants(t, "the hosts", text(get(t, h, "/?by=host").Body.String()), "worker-2 Running settlement", "web-1 Running product-images")
	job := get(t, h, "/job?key=supplier-invoices").Body.String()
	wants(t, "the job", text(job), "Failing since 06:00, 2 times in a row. Exit code 2 on web-1. Usually takes", "failed 2", "06:45 failed 2 17 min web-1 2026-12-17T06:00:00Z supplier-invoices: gave up",
		"Schedule 0 6 * * * .", "Output of the run that failed with exit code 2 06:57:07",
		"lockrun retry supplier-invoices --run-id 2026-12-17T06:00:00Z Run this")
	run := text(get(t, h, "/"+newestRun(t, job)).Body.String())
	wants(t, "the run", run, "supplier-invoices failed with exit code 2 Fetches and books the invoices of all suppliers At 06:45 on web-1, after 17 min.", "WARN supplier 88121: answer 503, asking again in 30s",
		"Previous run, 06:00", "Exit code 2 Attempt 2", "Other jobs on the same host")
	for _, path := range []string{"/job?key=nosuch", "/run?key=backup&at=now", "/nosuch"} {
		if w := get(t, h, path); w.Code != 404 || !strings.Contains(w.Body.String(), "Show all jobs") {
			t.Errorf("%s: got %d %s, want the 404 page", path, w.Code, w.Body)
		}
	}
}

func TestMissedTicksAreShown(t *testing.T) {
	h := New(t.Context(), optionsFor(newShop(morning)))
	body := func(path string) string { return get(t, h, path).Body.String() }

	job := body("/job?key=cart-cleanup&outcome=missed")
	wants(t, "the job", job, `class="late missed"`, "Missed 4 ticks\n02:20 to 05:20")
	wants(t, "the gap", text(body("/"+newestRun(t, job))), "cart-cleanup missed 4 ticks At 02:20.",
		"processes the wrong date. To run the missed tick", "lockrun retry cart-cleanup --run-id 2026-12-17T02:20:00Z")
	wants(t, "/metrics", body("/metrics"), `lockrun_missed_ticks{key="cart-cleanup"} 4`, `lockrun_paused{key="price-import"} 1`, `lockrun_paused{key="backup"} 0`)

	wants(t, "the API", body("/api/history?key=cart-cleanup&outcome=failed,missed"), `"ticks":4`)
	if strings.Contains(body("/api/history?key=cart-cleanup"), "missed") || get(t, h, "/api/history?outcome=mist").Code != 400 {
		t.Error("the API lists missed ticks by default, or accepts an unknown outcome")
	}
}

func TestALateJobThatHasNeverRunIsShown(t *testing.T) {
	s := newShop(morning)
	first := s.at(-1, 3, 0)

	skip := s.run("vacuum", "web-1", first, 0, backends.Skipped)
	skip.Schedule, skip.Zone, skip.RunID = nightly, "UTC", first.Format(time.RFC3339)
	s.ticks["vacuum"] = []core.Stretch{{Fate: core.TickMissed, Schedule: nightly, Zone: "UTC", First: first, Last: s.at(0, 3, 0), Ticks: 2}}
	s.sort()

	h := New(t.Context(), optionsFor(s))
	for _, path := range []string{"/", "/job?key=vacuum"} {
		wants(t, path, text(get(t, h, path).Body.String()), "Has not started, expected yesterday", "The job has never run")
	}
}

func TestAMonthIsShown(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}

	w := newWindow(windowFor(31*day), time.Date(2026, 11, 10, 9, 0, 0, 0, berlin)) // DST ended on 25 October
	if axis := text(string(w.Axis())); w.Name != "30d" || axis != "12 Oct 19 Oct 26 Oct 2 Nov now" || strings.Contains(string(w.Grid()), "tick") {
		t.Errorf("the window %s has the axis %s and the grid %s", w.Name, axis, w.Grid())
	}
}

func TestPodsShareARow(t *testing.T) {
	s := newLargeShop(3, 1000)
	for i := range s.all[:2900] {
		s.all[i].Holder, s.all[i].Outcome = fmt.Sprint("pod-", i), []backends.Outcome{backends.Succeeded, backends.Failed}[i%2]
	}
	s.sort()

	page := get(t, New(t.Context(), optionsFor(s)), "/?by=host").Body.String()
	wants(t, "the hosts", text(page), "web-1 Nothing running", "2900 other holders")
	if len(page) > 150_000 {
		t.Errorf("the page has %d bytes, want at most 150,000", len(page))
	}
}

// The timeline must show that a job did not run because it was paused, even after the pause has
// ended.
func TestPastPausesAreDrawn(t *testing.T) {
	now := morning
	b := lease.New(memory.New(func() time.Time { return now }), backends.Options{})
	for _, p := range []backends.Pause{{By: "maria", Reason: "new API", For: time.Hour}, {By: "noor"}, {By: "olga"}} {
		if err := b.Pause(t.Context(), "p", p); err != nil {
			t.Fatal(err)
		}
		now = now.Add(90 * time.Minute)
	}
	if err := b.Resume(t.Context(), "p"); err != nil {
		t.Fatal(err)
	}
	states, err := b.Status(t.Context(), "p")
	if err != nil || len(states) != 1 || len(states[0].Pauses) != 3 || states[0].Pauses[0].To.Sub(states[0].Pauses[0].From) != time.Hour {
		t.Fatalf("got error %v and states %+v, want one key with three past pauses", err, states)
	}
	page := get(t, New(t.Context(), optionsFor(core.Of(b))), "/").Body.String()
	wants(t, "the overview", page, "Paused by maria until", "new API", "Paused by noor until")
}

// Markup and control characters in keys and reasons must be shown, not interpreted.
func TestUntrustedTextIsEscaped(t *testing.T) {
	const evil = "<img src=x onerror=alert(1)>\"'&amp;\x1b[31m\u202e\u009b"
	b := lease.New(memory.New(nil), backends.Options{})
	for _, key := range []string{evil, evil + "2"} {
		for _, o := range []backends.Outcome{backends.Succeeded, backends.Failed, backends.Skipped} {
			r := backends.Record{Key: key, Outcome: o, Holder: evil, Host: evil, Reason: evil, Output: evil, RunID: evil, Schedule: evil, About: evil}
			if !o.Refusal() {
				r.Token = time.Now().UnixMicro()
			}
			if err := b.Record(t.Context(), r); err != nil {
				t.Fatal(err)
			}
		}
	}
	plain := evil[:strings.IndexByte(evil, '\x1b')]
	if _, err := b.Acquire(t.Context(), backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: plain, TTL: time.Hour, Slots: 1}); err != nil {
		t.Fatal(err)
	}
	if err := b.Pause(t.Context(), "p", backends.Pause{By: evil, Reason: evil}); err != nil {
		t.Fatal(err)
	}
	h := New(t.Context(), optionsFor(core.Of(b)))
	job := "/job?key=" + url.QueryEscape(evil)
	for _, path := range []string{"/", "/?by=host", "/?q=" + url.QueryEscape(evil), job, "/" + newestRun(t, get(t, h, job).Body.String())} {
		w := get(t, h, path)
		page := w.Body.String()
		if w.Code != 200 || !strings.Contains(page, "&lt;img src=x") || strings.Contains(page, "<img") || strings.ContainsAny(page, "\x1b\u202e\u009b") {
			t.Errorf("%s: got status %d, want 200 with all untrusted text escaped:\n%s", path, w.Code, page)
		}
	}
}

// A reverse proxy may serve the page under any prefix, and may or may not strip that prefix.
func TestAnyPrefixWorks(t *testing.T) {
	h := New(t.Context(), optionsFor(newShop(morning)))
	timeless := func(w *httptest.ResponseRecorder) string {
		return regexp.MustCompile(`data-lifetime="\d+"`).ReplaceAllString(w.Body.String(), "")
	}

	for _, path := range []string{"/", "/job?key=backup", "/?by=host"} {
		page := get(t, h, path)
		if timeless(get(t, h, "/ops/lockrun"+path)) != timeless(page) {
			t.Errorf("%s is different below a prefix", path)
		}
		for _, m := range regexp.MustCompile(`(?:href|src|action)="([^"]*)"`).FindAllStringSubmatch(page.Body.String(), -1) {
			if strings.HasPrefix(m[1], "/") || strings.Contains(m[1], "://") {
				t.Errorf("%s has a link that leaves the prefix: %s", path, m[1])
			}
		}
		if regexp.MustCompile(` style=| on\w+=|<style|<script>`).MatchString(page.Body.String()) {
			t.Errorf("%s has an inline style or script, which its Content-Security-Policy forbids", path)
		}
		if p := page.Header().Get("Content-Security-Policy"); !strings.Contains(p, "default-src 'none'") || strings.Contains(p, "unsafe") {
			t.Errorf("Content-Security-Policy %q is too permissive", p)
		}
	}
	for _, name := range []string{"style.css", "script.js", "ok.svg", "bad.svg", "healthz", "metrics", "api/status", "api/history"} {
		if w := get(t, h, "/ops/lockrun/"+name); w.Code != 200 || w.Body.Len() == 0 {
			t.Errorf("%s: got status %d, want 200 with a body", name, w.Code)
		}
	}
}

func TestThePageIsReadOnly(t *testing.T) {
	h := New(t.Context(), optionsFor(newLargeShop(1, 1)))
	for _, method := range []string{"POST", "PUT", "DELETE", "PATCH", "OPTIONS"} {
		for _, path := range []string{"/", "/job?key=backup", "/api/status", "/metrics", "/style.css"} {
			w := httptest.NewRecorder()
			if h.ServeHTTP(w, httptest.NewRequest(method, path, nil)); w.Code != http.StatusMethodNotAllowed || !strings.Contains(w.Body.String(), "read-only") {
				t.Errorf("%s %s: got status %d, want 405 with the read-only message", method, path, w.Code)
			}
		}
	}
}

// testscripts/scripts/serve.txtar checks that the API's JSON lines match the output of --json.
func TestTheAPISelectsRecords(t *testing.T) {
	h := New(t.Context(), optionsFor(newLargeShop(2, 3)))
	all := get(t, h, "/api/history?key=job-001").Body.String()
	two := get(t, h, "/api/history?key=job-001&n=2").Body.String()
	if strings.Count(all, "job-001") != 3 || strings.Contains(all, "job-000") || strings.Count(two, "\n") != 2 || !strings.HasPrefix(all, two) {
		t.Errorf("the records of one key are\n%s\nand the newest two\n%s", all, two)
	}
	for _, n := range []string{"0", "x", "-1"} {
		if w := get(t, h, "/api/history?n="+n); w.Code != 400 || w.Body.String() != "n must be a positive integer, like n=20\n" {
			t.Errorf("n=%s: got %d %s, want 400 with a usage message", n, w.Code, w.Body)
		}
	}
}

// newLargeShop returns a store with the given number of jobs, and of successful runs per job.
func newLargeShop(jobs, runs int) *shop {
	s := &shop{r: rand.New(rand.NewSource(7)), now: morning}
	for i := range jobs {
		for n := range runs {
			took := time.Duration(20+s.r.Intn(900)) * time.Second
			s.run(fmt.Sprintf("job-%03d", i), hosts[s.r.Intn(5)], morning.Add(-time.Duration(n+1)*24*time.Hour/time.Duration(runs)), took, backends.Succeeded)
		}
	}
	s.sort()
	return s
}

func TestManyJobsFitIntoASmallPage(t *testing.T) {
	h := New(t.Context(), optionsFor(newLargeShop(600, 16)))
	r, w := httptest.NewRequest("GET", "/", nil), httptest.NewRecorder()
	r.Header.Set("Accept-Encoding", "gzip")
	h.ServeHTTP(w, r)
	size := w.Body.Len()
	z, err := gzip.NewReader(w.Body)
	if err != nil {
		t.Fatal(err)
	}
	page, err := io.ReadAll(z)
	if err != nil || size > 20_000 {
		t.Errorf("got %d compressed bytes and error %v, want at most 20,000 and no error", size, err)
	}
	wants(t, "the overview", text(string(page)), "All 600 jobs are healthy", "Show the other 560 jobs")
}

func TestASharedKeyNamesTheJobThatHoldsIt(t *testing.T) {
	store := lease.New(memory.New(nil), backends.Options{})
	for key, slots := range map[string]int{"database": 1, "heavy": 2} {
		for _, job := range []string{"deploy", "export"}[:slots] {
			r := backends.Request{Key: key, Job: job, Owner: backends.NewOwner(), Holder: "web-1", TTL: time.Hour, Slots: slots}
			if _, err := store.Acquire(t.Context(), r); err != nil {
				t.Fatal(err)
			}
		}
	}

	page := html.UnescapeString(text(get(t, New(t.Context(), optionsFor(core.Of(store))), "/").Body.String()))
	wants(t, "the overview", page, `Held on web-1 for the job "deploy"`, `Held for the job "deploy", for the job "export"`)
}
