package metrics

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

func success(key string) backends.Record {
	start := time.Unix(4_000_000_000, 0)
	return backends.Record{
		Key: key, Host: "web-1", Token: 1, Outcome: backends.Succeeded, ExitCode: new(0),
		StartedAt: start, EndedAt: start.Add(2 * time.Second),
	}
}

func wantLines(t *testing.T, text string, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if !strings.Contains("\n"+text, "\n"+line+"\n") {
			t.Errorf("%s is missing", line)
		}
	}
}

// Release 0.1.0 (73b7790) wrote the test file after one success and one failure of the key k.
func TestFileOfTheFirstReleaseKeepsCounting(t *testing.T) {
	old, err := os.ReadFile("testdata/73b7790.prom")
	if err != nil {
		t.Fatal(err)
	}
	totals, err := ParseTotals(string(old))
	if err != nil {
		t.Fatal(err)
	}
	if text := totals.Text(); string(text) != string(old) {
		t.Errorf("the file changed in a round trip; got:\n%s", text)
	}

	before := len(totals.order)
	totals.Count(success("k"), Measures{Acquire: time.Second, RenewFailures: 3, ReleaseFailed: true, FellBack: true})

	for _, s := range totals.order[before:] {
		if s.name != runs.Name {
			t.Errorf("%v is a new series", s)
		}
	}
	wantLines(t, string(totals.Text()),
		`lockrun_runs_total{key="k",outcome="succeeded"} 2`,
		`lockrun_runs_total{key="k",outcome="failed"} 1`,
		`lockrun_acquire_duration_seconds_bucket{key="k",le="1"} 3`,
		`lockrun_hold_duration_seconds_bucket{key="k",le="1"} 2`,
		`lockrun_hold_duration_seconds_bucket{key="k",le="5"} 3`,
		`lockrun_renew_failures_total{key="k"} 3`,
		`lockrun_release_failures_total{key="k"} 1`,
		`lockrun_fallbacks_total{key="k"} 1`,
		`lockrun_takeovers_total{key="k"} 0`,
		`lockrun_last_success_timestamp_seconds{key="k"} 4000000002`,
		`lockrun_last_exit_code{key="k"} 0`)
}

// A newer release may add a metric whose name has a known metric's name as its prefix.
func TestUnknownSamplesStayOutOfKnownFamilies(t *testing.T) {
	const unknown = `lockrun_runs_total_bytes{key="k"} 7` + "\n"
	totals, err := ParseTotals(unknown)
	if err != nil {
		t.Fatal(err)
	}

	totals.Count(success("k"), Measures{})
	if text := string(totals.Text()); !strings.HasSuffix(text, unknown) {
		t.Errorf("want the unknown sample last; got:\n%s", text)
	}
}
