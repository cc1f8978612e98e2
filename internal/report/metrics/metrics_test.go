package metrics

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

var oddKeys = []string{"plain", `quo"te`, "new\nline", `back\slash`, `\n`, "tab\tbell\a", "ключ", "a{b}=\"c\",d", "#no comment", " "}

// filled returns a set in which every metric has a value for every key.
func filled() *Set {
	s := &Set{}
	for _, key := range oddKeys {
		add(s, backends.Record{Key: key, Outcome: backends.Succeeded, Reason: reason.Duplicate, EndedAt: time.Now(), ExitCode: new(0)})
	}
	return s
}

// add adds the run r to s, with its key in the held state.
func add(s *Set, r backends.Record) {
	held := backends.State{State: backends.Held, ExpiresAt: new(time.Now())}
	e := &core.Entry{Key: r.Key, States: []backends.State{held}, Records: []backends.Record{r}}

	s.Add(e.Key, e, survey.AllNew(e), true, nil)
}

func written(s *Set) string {
	var b strings.Builder
	s.Print(&b)
	return b.String()
}

func TestEveryMetricIsWritten(t *testing.T) {
	text := written(filled())
	for f := range ofStore {
		if name := f.Name; !strings.Contains(text, "# TYPE "+name+" ") || !strings.Contains(text, "# HELP "+name+" ") {
			t.Errorf("%s is missing", f.Name)
		}
	}
}

func TestBuckets(t *testing.T) {
	s := &Set{}
	for _, d := range []time.Duration{-time.Second, 0, 50 * time.Millisecond, 200 * time.Millisecond, 5 * time.Second, 5 * time.Hour} {
		add(s, backends.Record{Key: "k", Waited: d})
	}
	text := written(s)
	for _, want := range []string{`_bucket{key="k",le="0"} 2`, `_bucket{key="k",le="0.1"} 3`, `_bucket{key="k",le="1"} 4`, `_bucket{key="k",le="5"} 5`,
		`_bucket{key="k",le="+Inf"} 6`, `_sum{key="k"} 18005.25`, `_count{key="k"} 6`} {
		if !strings.Contains(text, "lockrun_wait_duration_seconds"+want+"\n") {
			t.Errorf("no %s in\n%s", want, text)
		}
	}
}

func TestForgottenDoneMarkIsNotTheLastSuccess(t *testing.T) {
	run := backends.Record{Key: "k", Outcome: backends.Succeeded, Token: 1, EndedAt: time.Unix(1000, 0)}
	mark := backends.Record{Key: "k", Outcome: backends.Succeeded, Reason: reason.Marked(""), EndedAt: time.Unix(2000, 0)}

	s := &Set{}
	expect := func(want string, recent ...backends.Record) {
		t.Helper()

		e := &core.Entry{Key: "k", States: []backends.State{{}}, Recent: recent, Records: []backends.Record{mark, run}}
		s.Begin()
		s.Add(e.Key, e, survey.AllNew(e), true, nil)

		if text := written(s); !strings.Contains(text, `lockrun_last_success_timestamp_seconds{key="k"} `+want+"\n") {
			t.Errorf("the last success is not at %s:\n%s", want, text)
		}
	}

	expect("2000", mark, run)
	expect("1000", run)
}

func TestTheLatestRunSetsTheExitCode(t *testing.T) {
	s := &Set{}
	at := time.Unix(1790000000, 0)
	for i, ago := range []time.Duration{5, 1, 9} {
		add(s, backends.Record{Key: "k", Outcome: "succeeded", EndedAt: at.Add(-ago * time.Second), ExitCode: &i})
	}
	add(s, backends.Record{Key: "k", Outcome: "skipped", EndedAt: at})
	text := written(s)
	for _, want := range []string{`lockrun_last_exit_code{key="k"} 1`, `lockrun_last_success_timestamp_seconds{key="k"} 1789999999`, `lockrun_runs_total{key="k",outcome="skipped"} 1`} {
		if !strings.Contains(text, want+"\n") {
			t.Errorf("no %s in\n%s", want, text)
		}
	}
}

func TestPromtoolAcceptsOutput(t *testing.T) {
	tier.Only(t, tier.Tools)
	testserver.Need(t, "promtool")
	cmd := exec.Command("promtool", "check", "metrics")
	cmd.Stdin = strings.NewReader(written(filled()))
	if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("promtool check metrics: %v\n%s", err, out)
	}
}
