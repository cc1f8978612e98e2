package web

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
)

const hour, day = time.Hour, 24 * time.Hour

// ago returns a two-minute run with the outcome o for each of the given ages.
func ago(o backends.Outcome, ages ...time.Duration) (all []*backends.Record) {
	for _, age := range ages {
		at := morning.Add(-age)
		all = append(all, &backends.Record{Key: "k", Holder: "h", Outcome: o, StartedAt: at, EndedAt: at.Add(2 * time.Minute)})
	}
	return all
}

// scheduled gives each run the nightly schedule, and its preceding tick as the run id.
func scheduled(all []*backends.Record) []*backends.Record {
	for _, r := range all {
		r.Schedule, r.RunID = nightly, r.StartedAt.Add(-3*hour).Truncate(day).Add(3*hour).Format(time.RFC3339)
	}
	return all
}

func TestJobStates(t *testing.T) {
	const ok, failed = backends.Succeeded, backends.Failed
	night := 5*hour + 13*time.Minute // since 03:01
	elsewhere := scheduled(ago(ok, night+day, night+2*day, night+3*day))
	for _, r := range elsewhere { // as if the schedule were in another time zone
		r.RunID = r.StartedAt.Truncate(hour).Add(-2 * hour).Format(time.RFC3339)
	}
	for _, c := range []struct {
		runs        []*backends.Record
		state, says string
	}{
		{nil, "rest", "Has not run yet"},
		{ago(ok, 2*hour), "fine", "Succeeded 1 h 58 min ago"},
		{ago(ok, hour, 2*hour, 3*hour), "fine", "Succeeded 58 min ago"},
		{ago(ok, 2*hour, 3*hour, 4*hour), "late", "Has not started, expected at 07:14"},
		{ago(ok, 8*day, 8*day+hour, 8*day+2*hour), "late", "Has not started, expected on 9 Dec at 09:14"},
		{scheduled(ago(ok, night)), "fine", "Succeeded 5 h 11 min ago"},
		{scheduled(ago(ok, night+day)), "late", "Has not started, expected at 03:00"},
		{scheduled(ago(ok, 17*hour)), "late", "Has not started, expected at 03:00"}, // a rerun in the afternoon
		{scheduled(ago(ok, hour, night+day, night+2*day, night+3*day)), "fine", "Succeeded 58 min ago"},
		{elsewhere, "late", "Has not started, expected at 03:01"},
		{ago(failed, hour), "failing", "Failed at 07:16"},
		{ago(failed, hour, 2*hour, 30*hour), "failing", "Failing since yesterday 02:14, 3 times in a row"},
		{slices.Concat(ago(ok, hour), ago(failed, 2*hour)), "fine", "Succeeded 58 min ago"},
		{ago(failed, 9*day), "failing", "Failed on 8 Dec at 08:16"},
		{ago(backends.Stopped, hour), "rest", "Was stopped 58 min ago"},
		{ago(backends.Unavailable, hour, 2*hour), "failing", "Unable to start since 06:14, 2 times in a row"},
		{ago(backends.NotStarted, hour), "failing", "Could not start at 07:14"},
		{ago(backends.Unlocked, hour), "failing", "Started at 07:14, and was unlocked"},
		{ago(backends.NotStarted, 9*day), "failing", "Could not start on 8 Dec at 08:14"},
		{ago(backends.Crashed, hour), "failing", "Started at 07:14, and crashed"},
	} {
		if j := jobWithRecords(c.runs); j.State.String() != c.state || j.Summary != c.says {
			t.Errorf("%s: %q, want %s: %q", j.State, j.Summary, c.state, c.says)
		}
	}
}

// jobWithRecords returns a job with the given records, evaluated at the time morning.
func jobWithRecords(records ...[]*backends.Record) *Job {
	e := &core.Entry{Key: "k", At: morning, States: []backends.State{{State: backends.Free}}}
	for _, r := range slices.Concat(records...) {
		e.Recent = append(e.Recent, *r)
	}

	j := newJob(e, health.Evaluate(e))
	j.addRecords(slices.Concat(records...))
	j.describe(morning)
	return j
}

func TestHeadlines(t *testing.T) {
	ok, failed := ago(backends.Succeeded, hour), ago(backends.Failed, 2*hour)
	paused := func(age time.Duration) *Job {
		j := jobWithRecords(ok)
		j.Pause = &backends.State{Holder: "maria", Reason: "repairs", AcquiredAt: new(morning.Add(-age))}
		return j
	}

	for want, v := range map[string]*View{
		"No runs yet": {At: morning},
		"Reading the store / The initial load can take a moment": {},
		"k is healthy / Most recent problem: k failed at 06:14.": {At: morning, Jobs: []*Job{jobWithRecords(ok, failed)}},
		"k needs attention / The other job is healthy.":          {At: morning, Jobs: []*Job{jobWithRecords(failed), jobWithRecords(ok)}},
		"No runs yet / ": {At: morning, Jobs: []*Job{jobWithRecords()}},
		"All 2 jobs are paused / The oldest pause was set 20 days ago by maria: repairs.": {At: morning, Jobs: []*Job{paused(day), paused(20 * day)}},
		"1 job is healthy, 1 job is paused / The pause was set 1 day ago":                 {At: morning, Jobs: []*Job{paused(day), jobWithRecords(ok), jobWithRecords()}},
	} {
		p := newPage(v, "", nil)
		wants(t, "the headline", p.Head+" / "+p.Sub, want)
	}
	v := &View{At: morning, Jobs: []*Job{jobWithRecords(ago(backends.Done, 0))}}
	wants(t, "the title", newPage(v, "run", url.Values{"key": {"k"}, "at": {"2026-12-17T08:14:00Z"}}).Title, "k was already done")
}

func TestALateJobNamesThePauseThatCausedIt(t *testing.T) {
	j := jobWithRecords(scheduled(ago(backends.Succeeded, day)))
	j.Pauses = []backends.PastPause{{By: "maria", Reason: "new API", From: morning.Add(-6 * hour), To: morning}}
	j.describe(morning)
	wants(t, "the detail", j.Detail, "At that time the job was paused by maria: new API")
}

// A job that did not run all night is healthy again by morning, so the timeline must show the gap.
func TestInferredGapsAreShown(t *testing.T) {
	const ok = backends.Succeeded
	runs := func(ages ...int) (all []*backends.Record) {
		for _, age := range ages {
			all = append(all, ago(ok, time.Duration(age)*hour)...)
		}
		return all
	}
	for _, c := range []struct {
		what  string
		runs  []*backends.Record
		pause time.Duration // how long ago a pause began; 0 for none
		holes int
	}{
		{"hourly, but not for 5 hours", runs(1, 6, 7, 8, 9, 10), 0, 1},
		{"paused during the gap", runs(1, 6, 7, 8, 9, 10), 4 * hour, 0},
		{"hourly", runs(1, 2, 3, 4), 0, 0},
		{"irregular", runs(1, 6, 7, 20, 28, 29, 50), 0, 0},
		{"daily, but not at the weekend", runs(24, 96, 120, 144), 0, 0},
	} {
		j := jobWithRecords(c.runs)
		if c.pause > 0 {
			j.Pauses = []backends.PastPause{{From: morning.Add(-c.pause), To: morning.Add(-hour)}}
		}
		if strings.Count(string(jobLane(newWindow("7d", morning), j)), "Did not run\nusually ") != c.holes {
			t.Errorf("%s: wrong number of gaps drawn; inferred %v from the interval %v", c.what, j.inferGaps(), j.Every)
		}
	}
}

func TestAHandoverIsNotRed(t *testing.T) {
	store, o := newFlaky()
	for _, signal := range []string{"TERM", ""} {
		r := backends.Request{Key: "service", Owner: backends.NewOwner(), Holder: "h", TTL: hour, Slots: 1}
		l, err := store.Acquire(t.Context(), r)
		if err == nil && signal != "" {
			err = l.Release(t.Context(), backends.End{Outcome: backends.Failed, ExitCode: new(143), Signal: signal})
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	h := New(t.Context(), o)
	job := get(t, h, "/job?key=service").Body.String()
	for _, page := range []string{job, get(t, h, "/"+newestRun(t, job)).Body.String()} {
		wants(t, "the page", strings.ToLower(text(page)), "was terminated by term")
		for _, red := range []string{`class="x"`, `class="failing"`, "itself ended with an error"} {
			if strings.Contains(page, red) {
				t.Errorf("the page shows the handover as a failure: it contains %s", red)
			}
		}
	}
}
