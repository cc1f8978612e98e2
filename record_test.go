package main

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
)

// The result file of an earlier run must not pass for that of a rejected command line.
func TestARefusedCommandLineHasAResult(t *testing.T) {
	bad := tempFile(t, "nonsense = 1\n")
	named := tempFile(t, "[jobs.k]\nexit_code = { usage = 9 }\n")
	for _, c := range []struct {
		line string // FILE is the result file, @ in the variable
		env  string
		code int // 0: the file is left alone, since it may be COMMAND's
	}{
		{"--key k --ttl 0 --result-file FILE -- true", "", codeUsage},
		{"--result-file FILE -- true", "", codeUsage},
		{"--key k --result-file FILE --nonsense -- true", "", codeUsage},
		{"--key k --result-file=FILE --ttl", "", codeUsage},
		{"--key k --nonsense -- true", "LOCKRUN_RESULT_FILE=@", codeUsage},
		{"--key k --exit-code usage=9 --result-file FILE --nonsense -- true", "", 9},
		{"--key k --result-file FILE --nonsense -- true", "LOCKRUN_EXIT_CODE=usage=9", 9},
		{"--key k --config " + named + " --nonsense -- true", "LOCKRUN_RESULT_FILE=@", 9},
		{"", "LOCKRUN_RESULT_FILE=@", codeUsage},
		{"--key k --nonsense --exit-code usage=9 -- true", "LOCKRUN_RESULT_FILE=@", codeUsage},
		{"--key k --config " + bad + " --result-file FILE -- true", "", codeConfig},
		{"--key k --exit-code config=9 --config " + bad + " --result-file FILE -- true", "", 9},
		{"--key k --nonsense job --result-file FILE", "", 0},
		{"--ttl 0 -- job --result-file FILE", "", 0},
	} {
		file := tempFile(t, `{"outcome":"succeeded"}`)
		line := strings.Fields(strings.ReplaceAll(c.line, "FILE", file))
		said := invoke(t, untouched(t), []string{strings.ReplaceAll(c.env, "@", file)}, line...)
		got := resultOf(t, file)
		switch {
		case c.code == 0:
			if got.Outcome != "succeeded" {
				t.Errorf("%s: wrote %+v", c.line, got)
			}
		case got.Code != c.code || said.code != c.code || got.Outcome != "not-started" || got.Ended != nil || !strings.Contains(said.err, got.Message) || got.Message == "":
			t.Errorf("%s: %d, %+v, having said %s", c.line, said.code, got, said.err)
		}
	}
}

func TestEndOfARecordWithoutARelease(t *testing.T) {
	_, open := inMemory()
	r := holding(t, open, "--ttl 1m")
	started := r.lease.AskedAt + 3*time.Second
	check := func(outcome backends.Outcome, ran, want time.Duration) backends.Record {
		t.Helper()
		rec := r.finalRecord(ending{End: backends.End{Outcome: outcome, Tries: 1, Duration: ran}, started: started})
		if got := rec.EndedAt.Sub(rec.StartedAt); got != want {
			t.Errorf("it ends after %v, want %v", got, want)
		}
		return rec
	}
	check(backends.Failed, 5*time.Second, 8*time.Second)
	check(backends.Lost, time.Hour, time.Minute-r.lease.Drift) // lockrun was frozen, and the guard killed the job
	r.cfg.OnLost = "continue"
	check(backends.Lost, time.Hour, time.Hour+3*time.Second)
	r.lease, started = nil, boottime.Now()-time.Hour
	if rec := check(backends.Failed, time.Hour, time.Hour); time.Since(rec.EndedAt).Abs() > time.Minute {
		t.Errorf("without a lease it ends at %v", rec.EndedAt)
	}
}

type resultFile struct {
	Outcome backends.Outcome
	Message string
	Code    int `json:"lockrun_exit_code"`
	Ended   any `json:"ended_at"`
}

func resultOf(t *testing.T, path string) (r resultFile) {
	if err := json.Unmarshal(must(os.ReadFile(path)), &r); err != nil {
		t.Fatal(err)
	}
	return r
}

// The command has exited with 0, which Healthchecks would count as a success.
func TestUnwrittenOutputIsPingedAsAFailure(t *testing.T) {
	e := endWith(codeNo, backends.Failed, "")
	if e.ExitCode = new(int); pingPath(e) != "/1" {
		t.Errorf("pinged %s", pingPath(e))
	}
}
