package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
)

// The result file of an earlier run must not pass for that of a rejected command line.
func TestARefusedCommandLineHasAResult(t *testing.T) {
	bad := filepath.Join(t.TempDir(), "bad.toml")
	if err := os.WriteFile(bad, []byte("nonsense = 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	named := filepath.Join(t.TempDir(), "named.toml")
	if err := os.WriteFile(named, []byte("[jobs.k]\nexit_code = { usage = 9 }\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		line string // FILE is the result file, @ in the variable
		env  string
		code float64 // 0: the file is left alone, since it may be COMMAND's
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
		file := filepath.Join(t.TempDir(), "r.json")
		if err := os.WriteFile(file, []byte(`{"outcome":"succeeded"}`), 0o600); err != nil {
			t.Fatal(err)
		}
		line := strings.Fields(strings.ReplaceAll(c.line, "FILE", file))
		said := invoke(t, untouched(t), []string{strings.ReplaceAll(c.env, "@", file)}, line...)
		data, err := os.ReadFile(file)
		var got struct {
			Key, Outcome, Message string
			Code                  float64 `json:"lockrun_exit_code"`
			Ended                 any     `json:"ended_at"`
		}
		if err != nil || json.Unmarshal(data, &got) != nil {
			t.Fatalf("%s: %s, %v", c.line, data, err)
		}
		switch {
		case c.code == 0:
			if got.Outcome != "succeeded" {
				t.Errorf("%s: wrote %s", c.line, data)
			}
		case got.Code != c.code || float64(said.code) != c.code || got.Outcome != "not-started" || got.Ended != nil || !strings.Contains(said.err, got.Message) || got.Message == "":
			t.Errorf("%s: %d, %s, having said %s", c.line, said.code, data, said.err)
		}
	}
}

func TestEndOfARecordWithoutARelease(t *testing.T) {
	_, open := inMemory()
	r := holding(t, open, "--ttl 1m")
	r.started = r.lease.askedAt + 3*time.Second
	check := func(outcome backends.Outcome, ran, want time.Duration) backends.Record {
		t.Helper()
		rec := r.finalRecord(ending{End: backends.End{Outcome: outcome, Tries: 1, Duration: ran}})
		if got := rec.EndedAt.Sub(rec.StartedAt); got != want {
			t.Errorf("it ends after %v, want %v", got, want)
		}
		return rec
	}
	check(backends.Failed, 5*time.Second, 8*time.Second)
	check(backends.Lost, time.Hour, time.Minute-r.lease.t.Drift) // lockrun was frozen, and the guard killed the job
	r.cfg.OnLost = "continue"
	check(backends.Lost, time.Hour, time.Hour+3*time.Second)
	r.lease, r.started = nil, boottime.Now()-time.Hour
	if rec := check(backends.Failed, time.Hour, time.Hour); time.Since(rec.EndedAt).Abs() > time.Minute {
		t.Errorf("without a lease it ends at %v", rec.EndedAt)
	}
}

// resultOf is the record in a result file.
func resultOf(t *testing.T, path string) (rec backends.Record) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &rec)
	}
	if err != nil {
		t.Fatal(err)
	}
	return rec
}

// The command has exited with 0, which Healthchecks would count as a success.
func TestUnwrittenOutputIsPingedAsAFailure(t *testing.T) {
	e := endWith(codeNo, backends.Failed, "")
	if e.ExitCode = new(int); pingPath(e) != "/1" {
		t.Errorf("pinged %s", pingPath(e))
	}
}
