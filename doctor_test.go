package main

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
)

func TestDoctor(t *testing.T) {
	store, _ := inMemory()
	e := &examined{Backend: store.Open(), checks: []backends.Check{
		{Backend: "test:x", Check: "mode", OK: true, Cause: "0600"},
		{Backend: "test:x", Check: "space", OK: true, Cause: "90% full", Remedy: "make room"},
	}}
	open := func(context.Context, *config.Config) (backends.Backend, error) { return e, nil }
	got := invoke(t, open, nil, "doctor")
	for _, row := range []string{"RESULT WHERE CHECK FINDING", "ok memory: open it answers", "ok test:x mode 0600", "advice test:x space 90% full; make room", "ok memory: clock its clock is ",
		"ok host clock ", " host ntp ", " host supervision "} {
		if !strings.Contains(spaced(got.out), row) {
			t.Errorf("%q is not in\n%s", row, got.out)
		}
	}
	if got.code != 0 || strings.Contains(got.out, " job ") {
		t.Errorf("%+v", got)
	}
	e.checks = append(e.checks, backends.Check{Backend: "test:x", Check: "wal", Cause: "off"})
	if got = invoke(t, open, nil, "doctor", "--json"); got.code != codeNo {
		t.Errorf("%+v", got)
	}
	for line := range strings.Lines(got.out) {
		var c map[string]any
		if err := json.Unmarshal([]byte(line), &c); err != nil || len(c) != 5 || c["backend"] == nil || c["check"] == nil || c["ok"] == nil || c["cause"] == nil || c["remedy"] == nil {
			t.Errorf("%s: %v", line, err)
		}
	}
	if got := invoke(t, unreachable, nil, "doctor"); got.code != codeNo || !strings.Contains(spaced(got.out), "FAILED sqlite open cannot open: nobody there; start it") || !strings.Contains(spaced(got.out), "host clock") {
		t.Errorf("%+v", got)
	}
	if got := invoke(t, openBackend, nil, "doctor", "--backend", "nosuch://u:geheim@h/"); got.code != codeUsage || strings.Contains(got.err+got.out, "geheim") || !strings.Contains(got.err, "no store called nosuch") {
		t.Errorf("%+v", got)
	}
}

// spaced collapses the padding of a table.
func spaced(s string) string {
	var lines []string
	for line := range strings.Lines(s) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return strings.Join(lines, "\n")
}

// slow is a store whose reads take a while, and whose clock is off.
type slow struct {
	backends.Backend
	takes, off time.Duration
}

func (s slow) Status(ctx context.Context, keys ...string) ([]backends.State, error) {
	time.Sleep(s.takes)
	return s.Backend.Status(ctx, keys...)
}

func (s slow) Now(ctx context.Context) (time.Time, error) {
	now, err := s.Backend.Now(ctx)
	return now.Add(s.off), err
}

// jobStore returns a store with runs of the key "k" that took these times. If there are several, the last one was killed.
func jobStore(t *testing.T, took ...time.Duration) *sharedMemory {
	t.Helper()
	store, _ := inMemory()
	for i, d := range took {
		l := taken(t, store, backends.Request{Key: "k"})
		e := backends.End{Outcome: backends.Succeeded, Duration: d}
		if code := 128 + 9; i > 0 && i == len(took)-1 {
			e = backends.End{Outcome: backends.TimedOut, Duration: d, ExitCode: &code}
		}
		if err := l.Release(t.Context(), e); err != nil {
			t.Fatal(err)
		}
	}
	return store
}

func TestDoctorExaminesAJob(t *testing.T) {
	pod := "KUBERNETES_SERVICE_HOST=10.0.0.1"
	for _, c := range []struct {
		name   string
		store  *sharedMemory
		slow   time.Duration
		env    string
		argv   string
		code   int
		want   []string
		unwant []string
	}{
		{"nothing known", jobStore(t), 0, "", "--ttl 45m", 0,
			[]string{"ok job ttl 45m; there is no finished run", "ok job heartbeat every 15m", "ok job grace 10s from TERM to KILL"}, []string{"job timeout", "job schedule", "job on-", "terminationGrace"}},
		{"a lease long enough", jobStore(t, 20*time.Minute, 30*time.Minute, 9*time.Hour), 0, "", "--ttl 45m", 0,
			[]string{"ok job ttl 45m; the longest recent run took 30m", "advice job grace 10s ", "1 of 1 stopped runs had to be killed"}, nil},
		{"a lease under 1.5 times the longest run", jobStore(t, 20*time.Minute, 31*time.Minute, time.Minute), 0, "", "--ttl 45m", 0,
			[]string{"advice job ttl 45m; the longest recent run took 31m; ", "with --ttl 47m a run could outlast"}, nil},
		{"an automatic lease", jobStore(t, time.Hour), 0, "", "--ttl auto", 0, []string{"ok job ttl 1h30m, based on past runs; the longest recent run took 1h", "ok job heartbeat every 30m"}, nil},
		{"one run", jobStore(t, 20*time.Minute), 0, "", "--ttl 20s", 0, []string{"advice job ttl 20s; the longest recent run took 20m; ", "--ttl 30m", "ok job grace 3.33s "}, nil},
		{"a store too slow for the lease", jobStore(t), 150 * time.Millisecond, "", "--ttl 200ms", 1, []string{"FAILED job heartbeat every 67ms; the store took up to ", "use a longer lease, like --ttl"}, nil},
		{"conflicting settings", jobStore(t), 0, "", "--ttl 10s --grace 9s", 1, []string{"FAILED job settings --grace 9s is too long for --ttl 10s", "a run with these settings exits 64"}, []string{"job ttl"}},
		{"a timeout with room", jobStore(t, time.Minute), 0, "", "--ttl 5m --timeout 2m", 0, []string{"ok job timeout 2m; the longest recent run"}, nil},
		{"a timeout without", jobStore(t, time.Minute), 0, "", "--ttl 5m --timeout 70s", 0, []string{"advice job timeout 1m10s; the longest recent run", "use a longer --timeout"}, nil},
		{"risky options", jobStore(t, time.Hour), 0, "", "--ttl 2h --schedule @hourly --on-lost continue --on-unavailable run", 0,
			[]string{"ok job schedule the next tick is ", "advice job on-lost ", "advice job on-unavailable the command runs without a lock"}, nil},
		{"ticks that overlap", jobStore(t, 61*time.Minute), 0, "", "--ttl 2h --schedule @hourly", 0, []string{"advice job schedule the next tick is ", "a run can take longer than that"}, nil},
		{"skipping", jobStore(t), 0, "", "--on-unavailable skip", 0, []string{"the run is skipped if the store is down; monitor"}, nil},
		{"three stores", jobStore(t), 0, "", "-b redis://a --record redis://b --on-unavailable fallback", 0,
			[]string{"record open it answers", "fallback open it answers", "the fallback's lock is used if the store is down; hosts"}, nil},
		{"a pod", jobStore(t), 0, pod, "--ttl 45m", 0, []string{"ok job terminationGracePeriodSeconds if the pod is deleted, lockrun needs up to 12s"}, nil},
		{"a pod with observers", jobStore(t), 0, pod, "--ttl 45m --ping http://h/x --hook-timeout 25s", 0, []string{"advice job terminationGracePeriodSeconds ", "needs up to 37s", "set it to 47 or more"}, nil},
		{"a pod with a long grace", jobStore(t), 0, pod, "--ttl 45m --grace 60s", 0, []string{"advice job terminationGracePeriodSeconds ", "set it to 72 or more"}, nil},
	} {
		open := func(context.Context, *config.Config) (backends.Backend, error) {
			return slow{c.store.Open(), c.slow, 0}, nil
		}
		got := invoke(t, open, []string{c.env}, append([]string{"doctor", "--key", "k"}, strings.Fields(c.argv)...)...)
		if got.code != c.code || got.err != "" {
			t.Errorf("%s: %+v", c.name, got)
		}
		for _, want := range c.want {
			if !strings.Contains(spaced(got.out), want) {
				t.Errorf("%s: %q is not in\n%s", c.name, want, got.out)
			}
		}
		for _, unwant := range c.unwant {
			if strings.Contains(spaced(got.out), unwant) {
				t.Errorf("%s: %q is in\n%s", c.name, unwant, got.out)
			}
		}
	}
}

// noHistory is a store whose history cannot be read.
type noHistory struct{ backends.Backend }

func (noHistory) History(context.Context, backends.Query) ([]backends.Record, error) {
	return nil, os.ErrPermission
}

func TestDoctorReportsAnUnreadableHistory(t *testing.T) {
	open := func(context.Context, *config.Config) (backends.Backend, error) {
		return noHistory{jobStore(t).Open()}, nil
	}
	got := invoke(t, open, nil, "doctor", "--key", "k")
	if got.code != codeNo || !strings.Contains(got.out, `cannot read the history of "k": permission denied; fix the store first`) {
		t.Errorf("%+v", got)
	}
}

func TestDoctorTakesTheJobsTable(t *testing.T) {
	path := filepath.Join(t.TempDir(), "c.toml")
	if err := os.WriteFile(path, []byte("[jobs.k]\nttl = '20s'\nheartbeat = '15s'\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, open := inMemory()
	if got := invoke(t, open, nil, "doctor", "--config", path, "--key", "k"); got.code != codeNo || !strings.Contains(spaced(got.out), "FAILED job settings "+path+":3: heartbeat 15s is more than half of "+path+":2: ttl 20s") {
		t.Errorf("%+v", got)
	}
	if got := invoke(t, open, nil, "doctor", "--config", path, "--key", "other"); got.code != 0 {
		t.Errorf("%+v", got)
	}
	if got := invoke(t, untouched(t), nil, "doctor", "--key", ""); got.code != codeUsage || strings.Count(got.err, "\n") != 1 {
		t.Errorf("%+v", got)
	}
}

func TestDoctorComparesClocks(t *testing.T) {
	store, _ := inMemory()
	for off, want := range map[time.Duration]string{time.Hour: "advice memory: clock its clock is 1h ahead of this host's", -time.Hour: "advice memory: clock its clock is 1h behind this host's"} {
		open := func(context.Context, *config.Config) (backends.Backend, error) {
			return slow{store.Open(), 0, off}, nil
		}
		if got := invoke(t, open, nil, "doctor"); got.code != 0 || !strings.Contains(spaced(got.out), want) {
			t.Errorf("%v: %+v", off, got)
		}
	}
}
