package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/drivers"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestStatusOfSlotsAndOddKeys(t *testing.T) {
	store, open := inMemory()
	for range 2 {
		holdElsewhere(t, store, backends.Request{Key: "n\nheld", Slots: 2, Holder: "h"})
	}
	got := invoke(t, open, nil, "status")
	lines := strings.Split(strings.TrimSpace(got.out), "\n")
	if len(lines) != 3 || !strings.HasPrefix(lines[1], `"n\nheld" `) || !strings.HasPrefix(lines[2], `"n\nheld"[1] `) {
		t.Errorf("got %q", lines)
	}
	for _, key := range []string{"", strings.Repeat("k", 256), "\xff"} {
		invoke(t, mustNotOpen(t), nil, "status", "--", key).want(t, codeUsage, "key")
	}
}

func TestHistory(t *testing.T) {
	store, open := inMemory()
	for i := range 25 {
		addRuns(t, store, "k", backends.End{Outcome: backends.Failed, ExitCode: &i, Duration: 90 * time.Second})
	}
	last := testutil.Must(store.Open().Status(t.Context(), "k"))[0].Token
	got := invoke(t, open, nil, "history")
	lines := strings.Split(strings.TrimSpace(got.out), "\n")
	if got.code != 0 || len(lines) != 21 || !slices.Equal(strings.Fields(lines[1])[1:8], []string{"k", "failed", "24", "1m30s", "25", "somebody", fmt.Sprint(last)}) {
		t.Errorf("%d lines, %q", len(lines), lines[:2])
	}
	for argv, want := range map[string]int{"history --json": 25, "history --json -n 3": 3, "history k --json -n 3": 3, "history --json other": 0,
		"history --json --outcome failed": 25, "history --json --outcome succeeded": 0, "history --json --outcome skipped,failed -n 7": 7,
		"history --json --outcome succeeded --outcome failed": 25, "history --json --outcome failed --outcome skipped,lost": 25,
		"history --json --since 1h": 25, "history --json --since 2000-01-01": 25, "history --json --since 2200-01-01T00:00": 0} {
		got := invoke(t, open, nil, strings.Fields(argv)...)
		if n := strings.Count(got.out, "\n"); got.code != 0 || n != want {
			t.Errorf("%s: %d lines, %+v", argv, n, got)
		}
	}
	for env, want := range map[string]int{"LOCKRUN_OUTCOME=succeeded": 0, "LOCKRUN_OUTCOME=succeeded\nlost, failed": 25, "LOCKRUN_SINCE=2200-01-01": 0, "LOCKRUN_SINCE=1h": 25} {
		if got := invoke(t, open, []string{env}, "history", "--json"); got.code != 0 || strings.Count(got.out, "\n") != want {
			t.Errorf("%q: %+v", env, got)
		}
	}
	// In a hook, LOCKRUN_OUTCOME describes the run and is not an option.
	if got := invoke(t, open, []string{"LOCKRUN_OWNER=0123456789abcdef0123456789abcdef", "LOCKRUN_OUTCOME=lost"}, "history", "--json"); strings.Count(got.out, "\n") != 25 {
		t.Errorf("in a hook: %+v", got)
	}
}

func TestPauseTakesItsOptionsFromVariables(t *testing.T) {
	_, open := inMemory()
	invoke(t, open, []string{"LOCKRUN_FOR=1h", "LOCKRUN_REASON=disk swap"}, "pause", "k", "-v").want(t, 0, "never seen", "skipped for 1h")
	if got := invoke(t, open, nil, "status", "k"); !strings.Contains(got.out, "disk swap") {
		t.Errorf("%+v", got)
	}
}

// diagnosable is a backend that implements Init and returns fixed doctor findings.
type diagnosable struct {
	core.Backend
	checks []backends.Check
	inits  int
	err    error
}

func (d *diagnosable) Doctor(context.Context) []backends.Check { return d.checks }

func (d *diagnosable) Init(context.Context) error { d.inits++; return d.err }

func (d *diagnosable) InitPlan() string { return "create table t" }

func TestInit(t *testing.T) {
	store, plain := inMemory()
	d := &diagnosable{Backend: store.Open()}
	open := func(*config.Config) (core.Backend, error) { return d, nil }
	if got := invoke(t, open, nil, "init", "--print"); got.code != 0 || got.out != "create table t\n" || d.inits != 0 {
		t.Errorf("%+v, %d", got, d.inits)
	}
	if got := invoke(t, open, nil, "init"); got.code != 0 || got.out+got.err != "" || d.inits != 1 {
		t.Errorf("%+v, %d", got, d.inits)
	}
	d.err = &backends.Error{Op: "init", Backend: "test:x", Err: errors.New("no right to create"), Remedy: "ask for it"}
	invoke(t, open, nil, "init").want(t, codeUnavailable, "cannot init on test:x: no right to create; ask for it")
	if got := invoke(t, plain, nil, "init", "--print"); got.code != 0 || !strings.Contains(got.out, "needs no initialisation\n") {
		t.Errorf("%+v", got)
	}
}

// An indefinite pause has no expiry from which the store's time could be derived.
func TestAgesFollowTheStoresClock(t *testing.T) {
	now := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	_, open := withClock(func() time.Time { return now })
	for _, line := range []string{"acquire --key a --ttl 1h", "pause b -q --for 1h", "pause c -q"} {
		invoke(t, open, nil, strings.Fields(line)...).want(t, 0)
	}
	now = now.Add(7 * time.Minute)
	if got := invoke(t, open, nil, "status"); strings.Count(got.out, " 7m") != 3 {
		t.Errorf("%+v", got)
	}
}

func TestCheckRequiresRecentSuccess(t *testing.T) {
	now := time.Date(2026, 12, 1, 1, 0, 0, 0, time.UTC)
	s, open := withClock(func() time.Time { return now })
	check := func(code int, want string, argv ...string) {
		t.Helper()
		got := invoke(t, open, nil, append([]string{"check"}, argv...)...)
		if got.code != code || got.out != want || got.err != "" {
			t.Errorf("%q: code %d, stdout %q, stderr %q", argv, got.code, got.out, got.err)
		}
	}
	addRuns(t, s, "extract", backends.End{Outcome: backends.Succeeded})
	addRuns(t, s, "other", backends.End{Outcome: backends.Succeeded})
	check(0, "", "extract", "other", "--succeeded-within", "1h")
	now = now.Add(25 * time.Hour)
	check(0, "", "extract", "--succeeded-within", "26h")
	addRuns(t, s, "extract", backends.End{Outcome: backends.Failed})
	addRuns(t, s, "extract", backends.End{Outcome: backends.Failed})
	addRuns(t, s, "other", backends.End{Outcome: backends.Succeeded})
	check(1, "extract has not succeeded within 12h: last success 1d1h ago, at 2026-12-01T01:00:00Z, 2 failed since\n",
		"extract", "other", "--succeeded-within", "12h")
	holdElsewhere(t, s, backends.Request{Key: "never", Holder: "web-2"})
	check(1, "never has not succeeded within 1d: no success is recorded, no run has ended since, currently held by web-2\n", "never", "--succeeded-within", "1d")
}

func TestReportsWarnOfANewerKey(t *testing.T) {
	s, open := inMemory()
	addRuns(t, s, "readable", backends.End{Outcome: backends.Succeeded})
	_, _, _ = s.Swap(t.Context(), "k/new", "", []byte(`{"lockrun":2}`))

	for _, name := range []string{"status", "history", "metrics"} {
		got := invoke(t, open, nil, name)
		got.want(t, 0, `ignoring "new".*upgrade lockrun`)
		if !strings.Contains(got.out, "readable") {
			t.Errorf("%s printed %q", name, got.out)
		}
	}
}

func TestStatusNamesALocalStore(t *testing.T) {
	_, open := inMemory()

	invoke(t, open, nil, "status", "-v").want(t, 0, "local to this host and user")
	invoke(t, open, nil, "status", "-v", "-b", "redis://127.0.0.1:1").want(t, 0)
	invoke(t, open, nil, "status").want(t, 0)
}

// With the default store, each host runs the job under its own lock and sees it as healthy, so
// check must point out that the store is local.
func TestCheckNamesTheDefaultStore(t *testing.T) {
	_, open := inMemory()

	invoke(t, open, nil, "--key", "k", "--", "true").want(t, 0)
	invoke(t, open, nil, "check", "-v").want(t, 0, "local to this host and user")
}

// All runs in this test share a host name and PID, as runs in a container do.
func TestARunHasOneIdentityInAllStores(t *testing.T) {
	a, b := "sqlite://"+t.TempDir()+"/a.db", "sqlite://"+t.TempDir()+"/b.db"
	for _, stores := range [][]string{{"-b", a}, {"-b", b}, {"-b", a, "-b", b}, {"-b", a, "--record", b}} {
		invoke(t, drivers.Open, nil, append(stores, "--key", "k", "--", "true")...).want(t, 0)
	}

	got := invoke(t, drivers.Open, nil, "history", "--json", "-b", a, "-b", b)
	if strings.Count(got.out, "\n") != 4 || strings.Contains(got.out, "owner") {
		t.Errorf("history: got %+v, want four runs and no owner", got)
	}

	invoke(t, drivers.Open, nil, "acquire", "--ttl", "1m", "--key", "held", "-b", a).want(t, 0)
	invoke(t, drivers.Open, nil, "acquire", "--ttl", "1m", "--key", "held", "-b", b).want(t, 0)
	got = invoke(t, drivers.Open, nil, "status", "held", "--json", "-b", a, "-b", b)
	if strings.Count(got.out, "\n") != 2 || strings.Contains(got.out, "owner") {
		t.Errorf("status: got %+v, want two holders and no owner", got)
	}
}

func TestDoctor(t *testing.T) {
	store, _ := inMemory()
	d := &diagnosable{Backend: store.Open(), checks: []backends.Check{
		{Backend: "test:x", Check: "mode", OK: true, Cause: "0600"},
		{Backend: "test:x", Check: "space", OK: true, Cause: "90% full", Remedy: "make room"},
	}}
	open := func(*config.Config) (core.Backend, error) { return d, nil }
	got := invoke(t, open, nil, "doctor")
	got.wantRows(t, 0, "RESULT WHERE CHECK FINDING", "ok memory: open the store is reachable", "ok test:x mode 0600", "advice test:x space 90% full; make room", "ok memory: clock the store's clock is ",
		"ok memory: round trip ", "ok host clock ", " host ntp ", " host supervision ")
	if got.hasRow(" job ") {
		t.Errorf("%+v", got)
	}
	d.checks = append(d.checks, backends.Check{Backend: "test:x", Check: "wal", Cause: "off"})
	got = invoke(t, open, nil, "doctor", "--json")
	got.want(t, codeFailed)
	for line := range strings.Lines(got.out) {
		var c map[string]any
		if err := json.Unmarshal([]byte(line), &c); err != nil || len(c) != 5 || c["backend"] == nil || c["check"] == nil || c["ok"] == nil || c["cause"] == nil || c["remedy"] == nil {
			t.Errorf("%s: %v", line, err)
		}
	}
	invoke(t, unreachable, nil, "doctor").wantRows(t, codeFailed, "FAILED sqlite open cannot open: nobody there; start it", "host clock")
	if got := invoke(t, drivers.Open, nil, "doctor", "--backend", "nosuch://u:geheim@h/"); got.code != codeUsage || strings.Contains(got.err+got.out, "geheim") || !strings.Contains(got.err, "unknown store type nosuch") {
		t.Errorf("%+v", got)
	}
}

// wantRows checks the exit code, and that stdout contains each of rows, ignoring column padding.
func (got cliResult) wantRows(t *testing.T, code int, rows ...string) {
	t.Helper()
	got.want(t, code)
	for _, row := range rows {
		if !got.hasRow(row) {
			t.Errorf("%q is not in\n%s", row, got.out)
		}
	}
}

func (got cliResult) hasRow(row string) bool {
	return strings.Contains(strings.Join(strings.Fields(got.out), " "), row)
}

// jobStore returns a store with one run of the key "k" per duration. If there are several runs, the
// last was killed after a timeout.
func jobStore(t *testing.T, took ...time.Duration) *sharedMemory {
	t.Helper()
	store, _ := inMemory()
	for i, d := range took {
		e := backends.End{Outcome: backends.Succeeded, Duration: d}
		if code := 128 + 9; i > 0 && i == len(took)-1 {
			e = backends.End{Outcome: backends.TimedOut, Duration: d, ExitCode: &code}
		}
		addRuns(t, store, "k", e)
	}
	return store
}

func TestDoctorChecksJobSettings(t *testing.T) {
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
		{"no history", jobStore(t), nil, "", "--ttl 45m", 0,
			[]string{"ok job ttl 45m; the job has no finished runs", "ok job heartbeat every 15m", "ok job grace 10s from SIGTERM to SIGKILL"}, []string{"job timeout", "job schedule", "job on-", "terminationGrace"}},
		{"a lease long enough", jobStore(t, 20*time.Minute, 30*time.Minute, 9*time.Hour), nil, "", "--ttl 45m", 0,
			[]string{"ok job ttl 45m; the longest recent run took 30m", "advice job grace 10s ", "1 of 1 stopped runs had to be killed"}, nil},
		{"a lease under 1.5 times the longest run", jobStore(t, 20*time.Minute, 31*time.Minute, time.Minute), nil, "", "--ttl 45m", 0,
			[]string{"advice job ttl 45m; the longest recent run took 31m; ", "consider --ttl 47m so that a running job can survive"}, nil},
		{"an automatic lease", jobStore(t, time.Hour), nil, "", "--ttl auto", 0, []string{"ok job ttl 1h30m, based on past runs; the longest recent run took 1h", "ok job heartbeat every 30m"}, nil},
		{"one run", jobStore(t, 20*time.Minute), nil, "", "--ttl 20s", 0, []string{"advice job ttl 20s; the longest recent run took 20m; ", "--ttl 30m", "ok job grace 3.33s "}, nil},
		{"a store too slow for the lease", jobStore(t), faults{"status": delayed}, "", "--ttl 150ms", 1, []string{"FAILED job heartbeat every 50ms; the store took up to ", "use a longer lease, like --ttl"}, nil},
		{"an unreadable history", jobStore(t), faults{"history": fails(os.ErrPermission)}, "", "", 1,
			[]string{`cannot read the history of "k": permission denied; fix the problem with the store first`}, nil},
		{"conflicting settings", jobStore(t), nil, "", "--ttl 10s --grace 9s", 1, []string{"FAILED job settings --grace 9s is too long for --ttl 10s", "a run with these settings would exit 64"}, []string{"job ttl"}},
		{"a timeout with enough margin", jobStore(t, time.Minute), nil, "", "--ttl 5m --timeout 2m", 0, []string{"ok job timeout 2m; the longest recent run"}, nil},
		{"a timeout with too little margin", jobStore(t, time.Minute), nil, "", "--ttl 5m --timeout 70s", 0, []string{"advice job timeout 1m10s; the longest recent run", "use a longer --timeout"}, nil},
		{"risky options", jobStore(t, time.Hour), nil, "", "--ttl 2h --schedule @hourly --on-lost continue --on-unavailable run", 0,
			[]string{"ok job schedule the next tick is ", "advice job on-lost ", "advice job on-unavailable the command runs without a lock"}, nil},
		{"ticks that overlap and wait", jobStore(t, 61*time.Minute), nil, "", "--ttl 2h --schedule @hourly --wait 5m", 0, []string{"delays the next run"}, []string{"use a --wait"}},
		{"ticks that overlap", jobStore(t, 61*time.Minute), nil, "", "--ttl 2h --schedule @hourly", 0, []string{"advice job schedule the next tick is ", "a run can outlast the schedule's interval", "or use a --wait of at most two intervals; see docs/waiting.md#prevent-repeated-runs"}, nil},
		{"skipping", jobStore(t), nil, "", "--on-unavailable skip", 0, []string{"the run is skipped if the store is down; monitor"}, nil},
		{"three stores", jobStore(t), nil, "", "-b redis://a --record redis://b --on-unavailable fallback", 0,
			[]string{"record open the store is reachable", "fallback open the store is reachable", "the lock is acquired in the fallback store if the primary store is down; during an outage, hosts"}, nil},
		{"a pod", jobStore(t), nil, pod, "--ttl 45m", 0, []string{"ok job terminationGracePeriodSeconds if the pod is deleted, lockrun needs up to 22s"}, nil},
		{"a pod with observers", jobStore(t), nil, pod, "--ttl 45m --ping http://h/x --hook-timeout 25s", 0, []string{"advice job terminationGracePeriodSeconds ", "needs up to 47s", "set the pod's grace period to at least 57 seconds"}, nil},
		{"a pod with a long grace", jobStore(t), nil, pod, "--ttl 45m --grace 60s", 0, []string{"advice job terminationGracePeriodSeconds ", "set the pod's grace period to at least 132 seconds"}, nil},
	} {
		open := func(*config.Config) (core.Backend, error) {
			return faulty{Backend: c.store.Open(), faults: c.faults}, nil
		}
		got := invoke(t, open, []string{c.env}, append([]string{"doctor", "--key", "k"}, strings.Fields(c.argv)...)...)
		got.wantRows(t, c.code, c.want...)
		if slices.ContainsFunc(c.unwant, got.hasRow) {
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

// scoped is a backend that implements Scope.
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

// A key's document keeps only its last 5 to 14 records. The following tests check the state that
// must outlive those records.

const (
	manyRecords = 50
	atTwo       = "CRON_TZ=UTC 0 2 * * *"
	tenthAtTwo  = "2026-10-10T02:00:00Z"
)

// acquire acquires the key "k" for runID. A runID that is a timestamp is treated as a tick of
// atTwo.
func (c *calendar) acquire(runID string, attempts int) backends.Lease {
	r := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "web-1", Slots: 1, TTL: time.Minute, RunID: runID, Attempts: attempts}
	if strings.HasSuffix(runID, "Z") {
		r.Schedule, r.Zone = atTwo, "UTC"
	}
	return testutil.Must(c.store.Open().Acquire(c.t.Context(), core.Plain(r)))
}

func (c *calendar) finish(runID string, attempts int, outcome backends.Outcome) {
	c.t.Helper()
	if err := c.acquire(runID, attempts).Release(c.t.Context(), backends.End{Outcome: outcome, Tries: 1, ExitCode: new(1)}); err != nil {
		c.t.Fatal(err)
	}
}

// otherIDs returns manyRecords run ids: ticks before tenthAtTwo if like is a tick, and plain ids
// otherwise.
func otherIDs(like string) (ids []string) {
	for i := range manyRecords {
		if strings.HasSuffix(like, "Z") {
			ids = append(ids, time.Date(2026, 8, 1+i, 2, 0, 0, 0, time.UTC).Format(time.RFC3339))
		} else {
			ids = append(ids, fmt.Sprint("other-", i))
		}
	}
	return ids
}

func (c *calendar) manyRuns(like string, outcome backends.Outcome) {
	for _, id := range otherIDs(like) {
		c.finish(id, 1, outcome)
	}
}

func (c *calendar) manyMarks(like string) {
	c.t.Helper()
	for _, id := range otherIDs(like) {
		c.lockrun("done k --run-id "+id).wantStdout(c.t, 0, "")
	}
}

// withManyRecords runs test for both a plain run id and a tick. addRecords adds successful runs in
// one subtest, and done-marks in the other.
func withManyRecords(t *testing.T, test func(t *testing.T, c *calendar, id string, addRecords func())) {
	for _, id := range []string{"may", tenthAtTwo} {
		t.Run("runs after "+id, func(t *testing.T) {
			c := newCalendar(t).at("10 02:00:00")
			test(t, c, id, func() { c.manyRuns(id, backends.Succeeded) })
		})
		t.Run("marks after "+id, func(t *testing.T) {
			c := newCalendar(t).at("10 02:00:00")
			test(t, c, id, func() { c.manyMarks(id) })
		})
	}
}

func TestOldMarkIsUndoneWithoutANewAttempt(t *testing.T) {
	withManyRecords(t, func(t *testing.T, c *calendar, id string, addRecords func()) {
		c.finish(id, 1, backends.Failed)
		c.at("10 09:00:00").lockrun("done k --run-id "+id).want(t, 0)

		addRecords()
		c.lockrun("check").want(t, 0)

		c.lockrun("forget k --run-id "+id).want(t, 0)
		c.lockrun("--key k --attempts 1 --run-id "+id+" -- true").want(t, codeSkipped, "no attempt left")
		if id == tenthAtTwo { // id is still the newest tick
			c.lockrun("check").wantStdout(t, 1, "has failed")
		}
	})
}

func TestOldSuccessIsForgottenWithItsAttempts(t *testing.T) {
	withManyRecords(t, func(t *testing.T, c *calendar, id string, addRecords func()) {
		c.finish(id, 1, backends.Failed)
		c.lockrun("done k --run-id "+id).want(t, 0)
		c.lockrun("--key k --rerun --run-id "+id+" -- true").want(t, 0)
		addRecords()

		c.lockrun("forget k --run-id "+id).want(t, 0)
		c.lockrun("--key k --attempts 1 --run-id "+id+" -- true").want(t, 0)
	})
}

func TestOldFailureStopsStandbysAndIsMarkedSilently(t *testing.T) {
	withManyRecords(t, func(t *testing.T, c *calendar, id string, addRecords func()) {
		c.finish(id, 0, backends.Failed)
		addRecords()

		c.lockrun("--key k --standby 1h --run-id "+id+" -- true").want(t, codeSkipped)
		c.lockrun("done k --run-id "+id).want(t, 0)
	})
}

func TestOldFailureOfTheNewestTickDecidesHealth(t *testing.T) {
	c := newCalendar(t).at("10 02:00:00")
	c.finish(tenthAtTwo, 0, backends.Failed)
	c.manyMarks(tenthAtTwo)
	c.lockrun("check").wantStdout(t, 1, "has failed")

	c.lockrun("done k --run-id "+tenthAtTwo).want(t, 0)
	c.at("11 09:00:00").lockrun("check").wantStdout(t, 1, "is late")
}

func TestOldFailureIsFollowedByTheRecoveredHook(t *testing.T) {
	c, events := newCalendar(t), tempFile(t, "")
	c.finish("may", 0, backends.Failed)
	c.manyMarks("may")

	invoke(t, c.open, nil, "--key", "k", "--hook", "recovered=echo recovered >"+events, "--", "true").want(t, 0)
	if len(testutil.Must(os.ReadFile(events))) == 0 {
		t.Error("the recovered hook did not run")
	}
}

func TestOldRunKeepsCatchUpFromTreatingTheKeyAsNew(t *testing.T) {
	for name, addRecords := range map[string]func(*calendar){
		"marks":       func(c *calendar) { c.manyMarks("may") },
		"not started": func(c *calendar) { c.manyRuns("may", backends.NotStarted) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCalendar(t).at("10 08:00:00")
			c.finish("may", 0, backends.Failed)
			addRecords(c)

			c.start(atTwo, "--catch-up 3d").wantDays(t, "")
		})
	}
}

func TestUndoneOldMarkDoesNotCountAsSuccess(t *testing.T) {
	c := newCalendar(t)
	c.finish("may", 0, backends.Failed)
	c.lockrun("done k --run-id may").want(t, 0)

	c.manyRuns("may", backends.Failed)
	c.lockrun("check k --succeeded-within 1h").want(t, 0)
	c.lockrun("check").wantStdout(t, 1, "50 runs in a row")

	c.lockrun("forget k --run-id may").want(t, 0)
	c.lockrun("check k --succeeded-within 1h").wantStdout(t, 1, "has not succeeded")
}

func TestOldFailuresCountForPauseAfter(t *testing.T) {
	c := newCalendar(t)
	c.manyRuns("may", backends.Failed)
	c.lockrun("--key k --pause-after 51 -- /bin/false").want(t, 1, "51 runs in a row")
}
