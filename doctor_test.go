package main

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/drivers"
)

func TestDoctor(t *testing.T) {
	store, _ := inMemory()
	e := &examined{Backend: store.Open(), checks: []backends.Check{
		{Backend: "test:x", Check: "mode", OK: true, Cause: "0600"},
		{Backend: "test:x", Check: "space", OK: true, Cause: "90% full", Remedy: "make room"},
	}}
	open := func(*config.Config) (core.Backend, error) { return e, nil }
	got := invoke(t, open, nil, "doctor")
	got.wantRows(t, 0, "RESULT WHERE CHECK FINDING", "ok memory: open the store is reachable", "ok test:x mode 0600", "advice test:x space 90% full; make room", "ok memory: clock the store's clock is ",
		"ok memory: round trip ", "ok host clock ", " host ntp ", " host supervision ")
	if got.shows(" job ") {
		t.Errorf("%+v", got)
	}
	e.checks = append(e.checks, backends.Check{Backend: "test:x", Check: "wal", Cause: "off"})
	got = invoke(t, open, nil, "doctor", "--json")
	got.want(t, codeNo)
	for line := range strings.Lines(got.out) {
		var c map[string]any
		if err := json.Unmarshal([]byte(line), &c); err != nil || len(c) != 5 || c["backend"] == nil || c["check"] == nil || c["ok"] == nil || c["cause"] == nil || c["remedy"] == nil {
			t.Errorf("%s: %v", line, err)
		}
	}
	invoke(t, unreachable, nil, "doctor").wantRows(t, codeNo, "FAILED sqlite open cannot open: nobody there; start it", "host clock")
	if got := invoke(t, drivers.Open, nil, "doctor", "--backend", "nosuch://u:geheim@h/"); got.code != codeUsage || strings.Contains(got.err+got.out, "geheim") || !strings.Contains(got.err, "unknown store type nosuch") {
		t.Errorf("%+v", got)
	}
}

// wantRows checks the exit code, and that stdout has these parts of a table, whatever its padding.
func (got spoken) wantRows(t *testing.T, code int, rows ...string) {
	t.Helper()
	got.want(t, code)
	for _, row := range rows {
		if !got.shows(row) {
			t.Errorf("%q is not in\n%s", row, got.out)
		}
	}
}

func (got spoken) shows(row string) bool {
	return strings.Contains(strings.Join(strings.Fields(got.out), " "), row)
}

// jobStore returns a store with runs of the key "k" that took these times. If there are several, the last one was killed.
func jobStore(t *testing.T, took ...time.Duration) *sharedMemory {
	t.Helper()
	store, _ := inMemory()
	for i, d := range took {
		e := backends.End{Outcome: backends.Succeeded, Duration: d}
		if code := 128 + 9; i > 0 && i == len(took)-1 {
			e = backends.End{Outcome: backends.TimedOut, Duration: d, ExitCode: &code}
		}
		ran(t, store, "k", e)
	}
	return store
}

func TestDoctorExaminesAJob(t *testing.T) {
	pod := "KUBERNETES_SERVICE_HOST=10.0.0.1"
	for _, c := range []struct {
		name   string
		store  *sharedMemory
		faults faults
		env    string
		argv   string
		code   int
		want   []string
		unwant []string
	}{
		{"nothing known", jobStore(t), nil, "", "--ttl 45m", 0,
			[]string{"ok job ttl 45m; the job has no finished runs", "ok job heartbeat every 15m", "ok job grace 10s from SIGTERM to SIGKILL"}, []string{"job timeout", "job schedule", "job on-", "terminationGrace"}},
		{"a lease long enough", jobStore(t, 20*time.Minute, 30*time.Minute, 9*time.Hour), nil, "", "--ttl 45m", 0,
			[]string{"ok job ttl 45m; the longest recent run took 30m", "advice job grace 10s ", "1 of 1 stopped runs had to be killed"}, nil},
		{"a lease under 1.5 times the longest run", jobStore(t, 20*time.Minute, 31*time.Minute, time.Minute), nil, "", "--ttl 45m", 0,
			[]string{"advice job ttl 45m; the longest recent run took 31m; ", "consider --ttl 47m so that a running job can survive"}, nil},
		{"an automatic lease", jobStore(t, time.Hour), nil, "", "--ttl auto", 0, []string{"ok job ttl 1h30m, based on past runs; the longest recent run took 1h", "ok job heartbeat every 30m"}, nil},
		{"one run", jobStore(t, 20*time.Minute), nil, "", "--ttl 20s", 0, []string{"advice job ttl 20s; the longest recent run took 20m; ", "--ttl 30m", "ok job grace 3.33s "}, nil},
		{"a store too slow for the lease", jobStore(t), faults{"status": dawdles}, "", "--ttl 150ms", 1, []string{"FAILED job heartbeat every 50ms; the store took up to ", "use a longer lease, like --ttl"}, nil},
		{"an unreadable history", jobStore(t), faults{"history": fails(os.ErrPermission)}, "", "", 1,
			[]string{`cannot read the history of "k": permission denied; fix the problem with the store first`}, nil},
		{"conflicting settings", jobStore(t), nil, "", "--ttl 10s --grace 9s", 1, []string{"FAILED job settings --grace 9s is too long for --ttl 10s", "a run with these settings would exit 64"}, []string{"job ttl"}},
		{"a timeout with room", jobStore(t, time.Minute), nil, "", "--ttl 5m --timeout 2m", 0, []string{"ok job timeout 2m; the longest recent run"}, nil},
		{"a timeout without", jobStore(t, time.Minute), nil, "", "--ttl 5m --timeout 70s", 0, []string{"advice job timeout 1m10s; the longest recent run", "use a longer --timeout"}, nil},
		{"risky options", jobStore(t, time.Hour), nil, "", "--ttl 2h --schedule @hourly --on-lost continue --on-unavailable run", 0,
			[]string{"ok job schedule the next tick is ", "advice job on-lost ", "advice job on-unavailable the command runs without a lock"}, nil},
		{"ticks that overlap and wait", jobStore(t, 61*time.Minute), nil, "", "--ttl 2h --schedule @hourly --wait 5m", 0, []string{"delays the next run"}, []string{"use --wait"}},
		{"ticks that overlap", jobStore(t, 61*time.Minute), nil, "", "--ttl 2h --schedule @hourly", 0, []string{"advice job schedule the next tick is ", "a run can outlast the schedule's interval"}, nil},
		{"skipping", jobStore(t), nil, "", "--on-unavailable skip", 0, []string{"the run is skipped if the store is down; monitor"}, nil},
		{"three stores", jobStore(t), nil, "", "-b redis://a --record redis://b --on-unavailable fallback", 0,
			[]string{"record open the store is reachable", "fallback open the store is reachable", "the lock is acquired in the fallback store if the primary store is down; during an outage, hosts"}, nil},
		{"a pod", jobStore(t), nil, pod, "--ttl 45m", 0, []string{"ok job terminationGracePeriodSeconds if the pod is deleted, lockrun needs up to 22s"}, nil},
		{"a pod with observers", jobStore(t), nil, pod, "--ttl 45m --ping http://h/x --hook-timeout 25s", 0, []string{"advice job terminationGracePeriodSeconds ", "needs up to 47s", "set the pod's grace period to at least 57 seconds"}, nil},
		{"a pod with a long grace", jobStore(t), nil, pod, "--ttl 45m --grace 60s", 0, []string{"advice job terminationGracePeriodSeconds ", "set the pod's grace period to at least 72 seconds"}, nil},
	} {
		open := func(*config.Config) (core.Backend, error) {
			return faulty{Backend: c.store.Open(), faults: c.faults}, nil
		}
		got := invoke(t, open, []string{c.env}, append([]string{"doctor", "--key", "k"}, strings.Fields(c.argv)...)...)
		got.wantRows(t, c.code, c.want...)
		if slices.ContainsFunc(c.unwant, got.shows) {
			t.Errorf("%s: one of %q is in\n%s", c.name, c.unwant, got.out)
		}
	}
}

func TestDoctorComparesClocks(t *testing.T) {
	for off, want := range map[time.Duration]string{time.Hour: "1h ahead of", -time.Hour: "1h behind"} {
		_, open := withClock(func() time.Time { return time.Now().Add(off) })
		invoke(t, open, nil, "doctor").wantRows(t, 0, "advice memory: clock the store's clock is "+want+" this host's")
	}
}

// scoped is a store that says who shares it.
type scoped struct {
	core.Backend
	err error
}

func (s scoped) Scope(context.Context) (string, error) { return "schema ops on db-1", s.err }

func TestDoctorNamesTheScope(t *testing.T) {
	store, open := inMemory()
	invoke(t, open, []string{"LOCKRUN_BACKEND="}, "doctor").
		wantRows(t, 0, "scope this host and user only", "advice host settings using the embedded store")

	for err, want := range map[error]string{
		nil:              "ok memory: scope schema ops on db-1",
		os.ErrPermission: "advice memory: scope not checked: permission denied",
	} {
		open := func(*config.Config) (core.Backend, error) { return scoped{Backend: store.Open(), err: err}, nil }
		invoke(t, open, nil, "doctor", "-b", "postgres://db/ops").wantRows(t, 0, want)
	}
}
