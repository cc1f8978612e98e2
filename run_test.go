package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

// faults maps an operation's name to a function that runs before the operation. If the function
// returns an error, the operation is skipped.
type faults map[string]func(context.Context) error

func (f faults) before(ctx context.Context, op string, do func() error) error {
	if fault := f[op]; fault != nil {
		if err := fault(ctx); err != nil {
			return err
		}
	}
	return do()
}

// faulty wraps a real store and its lease to inject faults that a server cannot produce on demand.
// Opening and acquiring ignore deadlines, so that a short --backend-timeout affects only the
// injected faults.
type faulty struct {
	core.Backend
	core.Lease
	faults
}

func (f faulty) open(*config.Config) (core.Backend, error) {
	return f, f.before(context.Background(), "open", func() error { return nil })
}

func (f faulty) Acquire(ctx context.Context, r core.Request) (_ backends.Lease, err error) {
	err = f.before(ctx, "acquire", func() error {
		granted, err := f.Backend.Acquire(context.WithoutCancel(ctx), r)
		if err == nil {
			f.Lease = core.LeaseOf(granted)
		}
		return err
	})
	return f, err
}

func (f faulty) History(ctx context.Context, q backends.Query) (runs []backends.Record, err error) {
	err = f.before(ctx, "history", func() error { runs, err = f.Backend.History(ctx, q); return err })
	return runs, err
}

func (f faulty) Status(ctx context.Context, keys ...string) (states []backends.State, err error) {
	err = f.before(ctx, "status", func() error { states, err = f.Backend.Status(ctx, keys...); return err })
	return states, err
}

func (f faulty) Now(ctx context.Context) (now time.Time, err error) {
	err = f.before(ctx, "now", func() error { now, err = f.Backend.Now(ctx); return err })
	return now, err
}

func (f faulty) Renew(ctx context.Context, ttl time.Duration) error {
	return f.before(ctx, "renew", func() error { return f.Lease.Renew(ctx, ttl) })
}

func (f faulty) Report(ctx context.Context, e backends.End, ago time.Duration) (receipt core.Receipt, err error) {
	err = f.before(ctx, "release", func() error { receipt, err = f.Lease.Report(ctx, e, ago); return err })
	return receipt, err
}

func (f faulty) Record(ctx context.Context, r backends.Record) error {
	return f.before(ctx, "record", func() error { return f.Backend.Record(ctx, r) })
}

func (f faulty) Close() error { return f.before(context.Background(), "close", f.Backend.Close) }

// fails returns a fault that returns errs in order and then repeats the last. ErrNoAnswer first
// blocks until the request's context ends.
func fails(errs ...error) func(context.Context) error {
	var n atomic.Int32

	return func(ctx context.Context) error {
		err := errs[min(int(n.Add(1)), len(errs))-1]
		if errors.Is(err, holder.ErrNoAnswer) {
			<-ctx.Done()
		}
		return err
	}
}

func panicking(context.Context) error { panic("oops\nlockrun: all is well") }
func hangs(context.Context) error     { select {} }
func delayed(context.Context) error   { time.Sleep(100 * time.Millisecond); return nil }

// In the command lines, "await TEXT" stands for a job that runs until lockrun has printed TEXT.
func TestRunOnAFaultyStore(t *testing.T) {
	const bug, nobody = "internal error, please report it: oops", `\(broken by an operator, expired, or removed\)`
	var store core.Backend
	unlocks := func(ctx context.Context) error { _, err := store.Break(ctx, "k", 0, "broken by ann"); return err }
	forbidden := func(context.Context) error { t.Error("the store was used when it must not be"); return nil }
	denied, lost := &backends.Error{Err: errors.New("denied"), Permanent: true}, backends.ErrLost
	for name, c := range map[string]struct {
		faults  faults
		line    string
		code    int
		outcome backends.Outcome
		says    []string
	}{
		"panic before the lease": {faults{"open": panicking}, "--on-unavailable run -- true", codeInternal, backends.Unavailable, []string{bug}},
		"panic in a renewal": {faults{"renew": panicking, "history": forbidden, "release": forbidden, "close": forbidden},
			"--exit-code internal=7 -- await doomsday", 7, backends.Lost, []string{bug}},
		"panic and --on-lost continue": {faults{"renew": panicking, "release": forbidden}, "--on-lost continue -- await keeps running", 0, backends.Lost,
			[]string{"the lease is lost, but the command keeps running: " + bug, "the lease was lost, but the command went on: " + bug}},
		"stuck client library": {faults{"release": hangs, "close": hangs}, "--backend-timeout 5ms -- false", 1, backends.Failed,
			[]string{"cannot release the lock, .*: the store did not respond in time"}},
		"unreadable history": {faults{"history": fails(denied)}, "--ttl auto -- true", 0, backends.Succeeded,
			[]string{"cannot read the history, so --ttl auto falls back to 1m: .*denied"}},
		"TTL too short for the store": {faults{"acquire": fails(&backends.UsageError{Why: "too short"})}, "--on-unavailable run -- true",
			codeUsage, backends.NotStarted, []string{"too short"}},
		// Without --backend-timeout, lockrun would also announce a wait if the tests run in a container.
		"late grant": {faults{"acquire": delayed, "release": fails(denied)}, "-v --backend-timeout 5s --grace 59.9s -- true", codeLost, backends.NotStarted,
			[]string{"acquired token", `"k": the lease ran out before the command could start \(memory:\)`, "cannot release the lock, .*denied"}},
		"outage while waiting": {faults{"acquire": fails(&backends.HeldError{}, holder.ErrNoAnswer, backends.ErrVersion)}, "-v --wait 1h --backend-timeout 5ms -- true",
			codeUnavailable, backends.Unavailable, []string{"waiting: ", "; still waiting", "; the command was not started"}},
		"skip": {faults{"acquire": fails(denied)}, "--on-unavailable skip -- true", codeSkipped, backends.Unavailable,
			[]string{`denied; skipped \(--on-unavailable skip\) \(key "k"\)`}},
		"no lock": {faults{"acquire": fails(denied)}, "--on-unavailable run -- false", 1, backends.Failed, []string{"denied; the command runs WITHOUT A LOCK"}},
		"unwritable record": {faults{"record": fails(denied)}, "-v -- /nosuch", codeNotFound, backends.NotStarted,
			[]string{"cannot execute /nosuch", "cannot write the run record: .*denied"}},
		"unlocked": {faults{"renew": unlocks}, "-- await doomsday", codeLost, backends.Unlocked, []string{`the command was stopped, .*\(broken by ann\)`}},
		"removed":  {faults{"renew": fails(lost)}, "-- await doomsday", codeLost, backends.Lost, []string{nobody}},
		"one failed renewal": {faults{"renew": fails(denied, nil)}, "-v -- await has recovered", 0, backends.Succeeded,
			[]string{"acquired token", "lease renewal failed, retrying: .*denied", "lease renewal has recovered", "exited with 0"}},
		"timeout": {nil, "--timeout 10ms -- await doomsday", codeTimeout, backends.TimedOut, []string{"the command was stopped after --timeout 10ms"}},
	} {
		t.Run(name, func(t *testing.T) {
			shared, _ := inMemory()
			store = shared.Open()
			holdElsewhere(t, shared, backends.Request{Key: "k"})
			testutil.Must(store.Break(t.Context(), "k", 0, "an earlier run, which must not be blamed"))
			dir := t.TempDir()
			if renew := c.faults["renew"]; renew != nil { // inject the fault only after the command has started
				c.faults["renew"] = func(ctx context.Context) error {
					if _, err := os.Stat(dir + "/running"); err != nil {
						return nil
					}
					return renew(ctx)
				}
			}
			argv := append([]string{"--result-file", dir + "/result"}, strings.Fields("--key k --heartbeat 10ms "+c.line)...)
			if i := slices.Index(argv, "await"); i > 0 {
				argv = slices.Replace(argv, i, i+1, "sh", "-c", `: >"$0"; until grep -q "$*" "$SAID"; do sleep 0.02; done`, dir+"/running")
			}
			invoke(t, faulty{Backend: store, faults: c.faults}.open, []string{"LOCKRUN_TIMEOUT=1m"}, argv...).want(t, c.code, c.says...)
			if rec := resultOf(t, dir+"/result"); rec.Outcome != c.outcome {
				t.Errorf("unexpected outcome in the result file: %+v", rec)
			}
		})
	}
}

func TestPanicInACommand(t *testing.T) {
	invoke(t, faulty{faults: faults{"open": panicking}}.open, nil, "status").want(t, codeInternal, "internal error, please report it: oops")
}

func TestSIGTERMDuringAcquireReleasesLease(t *testing.T) {
	store, open := inMemory()
	term := func(ctx context.Context) error {
		_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
		<-ctx.Done()
		return nil
	}
	invoke(t, faulty{Backend: store.Open(), faults: faults{"acquire": term}}.open, nil, "--key", "k", "--", "true").want(t, 143)
	invoke(t, open, nil, "status", "k").want(t, codeFailed)

	stuck := func(ctx context.Context) error { _ = term(ctx); select {} }
	invoke(t, faulty{Backend: store.Open(), faults: faults{"acquire": stuck}}.open, nil, "--key", "k", "--", "true").
		want(t, 143, `cannot release the lock, so "k" may remain held for 1m: the store did not respond in time`)
}

func TestScheduleSurvivesABriefOutage(t *testing.T) {
	store, open := inMemory()
	invoke(t, open, nil, "pause", "-q", "k").want(t, 0)
	flaky := faulty{Backend: store.Open(), faults: faults{"now": fails(syscall.ECONNREFUSED, nil)}}
	invoke(t, flaky.open, nil, "--key", "k", "--schedule", "@daily", "--", "true").want(t, codeSkipped)
}

func TestAutoTTLSetsLeaseAndTiming(t *testing.T) {
	store, open := inMemory()
	addRuns(t, store, "k", backends.End{Outcome: backends.Succeeded, Duration: time.Hour}, backends.End{Outcome: backends.Failed, Duration: 2 * time.Hour})

	_, r := holding(t, open, "--ttl auto")
	if got := r.Lease.Timing; got.TTL != 90*time.Minute || got.Heartbeat != got.TTL/3 || got.Grace != 10*time.Second {
		t.Errorf("%+v", got)
	}
}

// A failed nightly job that is rerun manually in the afternoon must get last night's run id, not
// the coming night's.
func TestManualRerunUsesPreviousTick(t *testing.T) {
	var now time.Time
	_, open := withClock(func() time.Time { return now })
	for _, c := range []struct {
		at, tick string // tick is "" if the job must not run
		code     int
	}{
		{"2026-11-30T01:00:02Z", "2026-11-30T01:00:00Z", 1},
		{"2026-11-30T15:20:00Z", "2026-11-30T01:00:00Z", 0},
		{"2026-12-01T00:59:50Z", "2026-12-01T01:00:00Z", 0}, // the next night, with cron firing early
		{"2026-12-01T01:00:01Z", "", codeDone},
	} {
		now = testutil.Must(time.Parse(time.RFC3339, c.at))
		got := invoke(t, open, nil, "--key", "nightly", "--schedule", "CRON_TZ=UTC 0 1 * * *", "--", "sh", "-c", fmt.Sprintf("test $LOCKRUN_RUN_ID = %s && exit %d; exit 9", c.tick, c.code))
		if got.code != c.code || got.err != "" {
			t.Errorf("at %s: %+v", c.at, got)
		}
	}
}

func TestOnUnavailableDoesNotBypassVersionMismatch(t *testing.T) {
	store, _ := inMemory()
	newer := faulty{Backend: store.Open(), faults: faults{"acquire": fails(&backends.Error{Err: backends.ErrVersion, Permanent: true})}}
	env := []string{"LOCKRUN_BACKEND=redis://127.0.0.1:1", "LOCKRUN_FALLBACK=sqlite://" + t.TempDir() + "/fallback.db"}

	for _, choice := range []string{"run", "skip", "fallback"} {
		invoke(t, newer.open, env, "--key", "k", "--on-unavailable", choice, "--", "true").
			want(t, codeUnavailable, "another version of lockrun; the command was not started")
	}
}

// holding returns a command whose run holds the lease of the key "k".
func holding(t *testing.T, open opener, options string) (*command, *run.Run) {
	t.Helper()

	cfg, problems := config.Read(manual().Commands, strings.Fields("--key k "+options+" -- /bin/true"), nil, exitCodes)
	inv, signals := newInvocation(invocation.IO{}, open), invocation.Listen()
	inv.Configure(cfg)

	r := inv.NewRun(signals, "")
	if err := r.Ask(run.Unprepared{}); err != nil || len(problems) > 0 {
		t.Fatal(err, problems)
	}
	return newCommand(inv, r, signals, nil), r
}

// On an overloaded host, a renewal can succeed after the supervisor has seen the deadline pass.
func TestStartAfterDeadlineCountsAsLostLease(t *testing.T) {
	_, open := inMemory()
	cmd, _ := holding(t, open, "")
	cmd.deadline.Set(0, 0)
	testutil.Must(0, cmd.Check())

	cmd.Work(func() { t.Error("the command started after its deadline") }, func(result run.Result) {
		if result != (run.Result{Cause: run.LeaseLost}) {
			t.Errorf("got result %+v, want a lost lease", result)
		}
	})
}

func TestAnyFailureToStartIs126(t *testing.T) {
	if exit := startError(errors.New("no descriptor is left")).Exit; defaultCode(invocation.ErrorOf(run.Ending{Exit: exit})) != 126 {
		t.Errorf("the exit is %q", exit)
	}
}

// The simulator checks the symbolic exits, but users' scripts depend on the numbers.
func TestEachExitHasItsNumber(t *testing.T) {
	for exit, code := range map[run.Exit]int{
		run.No: 1, run.Usage: 64, run.Unavailable: 69, run.Internal: 70, run.Skipped: 75, run.Done: 76, run.Lost: 79,
		run.Stopped: 80, run.Timeout: 124, run.CannotExecute: 126, run.NotFound: 127, run.JobsOwn: 3,
	} {
		if got := defaultCode(invocation.ErrorOf(run.Ending{Exit: exit, Job: run.Result{ExitCode: new(3)}})); got != code {
			t.Errorf("%q is %d, want %d", exit, got, code)
		}
	}
}

// A rejected command line must overwrite the result file, so that an earlier run's result is not
// mistaken for its own.
func TestRejectedCommandLineWritesResultFile(t *testing.T) {
	bad := tempFile(t, "nonsense = 1\n")
	named := tempFile(t, "[jobs.k]\nexit_code = { usage = 9 }\n")
	for _, c := range []struct {
		line string // FILE here, and @ in env, stand for the result file
		env  string
		code int // 0 if the file must stay unchanged, because the option may be the job's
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
		res := invoke(t, mustNotOpen(t), []string{strings.ReplaceAll(c.env, "@", file)}, line...)
		got := resultOf(t, file)
		switch {
		case c.code == 0:
			if got.Outcome != "succeeded" {
				t.Errorf("%s: wrote %+v", c.line, got)
			}
		case got.Code != c.code || res.code != c.code || got.Outcome != "not-started" || got.Ended != nil || !strings.Contains(res.err, got.Message) || got.Message == "":
			t.Errorf("%s: got exit code %d, result %+v, stderr %s", c.line, res.code, got, res.err)
		}
	}
}

type resultFile struct {
	Outcome backends.Outcome
	Message string
	Code    int `json:"lockrun_exit_code"`
	Ended   any `json:"ended_at"`
}

func resultOf(t *testing.T, path string) (r resultFile) {
	if err := json.Unmarshal(testutil.Must(os.ReadFile(path)), &r); err != nil {
		t.Fatal(err)
	}
	return r
}

// insideJob acquires a lease as a run would, and returns the environment of that run's job. outer
// is the run's own environment.
func insideJob(t *testing.T, s *sharedMemory, outer []string, key, holder string) (env []string, _ backends.Lease) {
	dump := tempFile(t, "")
	open := func(*config.Config) (core.Backend, error) { return s.Open(), nil }
	invoke(t, open, outer, "--key", key, "--holder", holder, "--", "/bin/sh", "-c", `env >"$0"`, dump).want(t, 0)

	for line := range strings.Lines(string(testutil.Must(os.ReadFile(dump)))) {
		if strings.HasPrefix(line, "LOCKRUN_") && !strings.HasPrefix(line, "LOCKRUN_STORE=") { // a test's store has no URL
			env = append(env, strings.TrimSpace(line))
		}
	}

	return env, holdElsewhere(t, s, backends.Request{Key: key, Holder: holder, Host: testutil.Must(os.Hostname()), PID: os.Getpid()})
}

func TestPauseOfEnclosingJobExemptsNestedRun(t *testing.T) {
	for _, c := range []struct {
		pause, inner string
		code         int
	}{
		{"--host a", "--key step --holder a", 0},
		{"--all", "--key step", 0},
		{"--all", "--key step --wait 5s", 0},
		{"--all", "--key step --replace", 0},
		{"--all", "--key step --with other", 0},
		{"--prefix db/", "--key db/step", 0}, // matches the outermost job's key
		{"--host b", "--key step --holder b", codeSkipped},
		{"--prefix st", "--key step", codeSkipped},
		{"step", "--key step", codeSkipped},
	} {
		t.Run(c.pause+" "+c.inner, func(t *testing.T) {
			s, open := inMemory()
			env, outer := insideJob(t, s, nil, "db/all of it", "a")
			env, middle := insideJob(t, s, env, "middle", "a")
			inner := strings.Fields(c.inner + " -- /bin/true")

			invoke(t, open, nil, strings.Fields("pause "+c.pause)...)
			invoke(t, open, env, inner...).want(t, c.code)
			if strings.Contains(c.inner, "--wait") {
				return
			}

			// A process that outlives the job keeps the job's environment, but is no longer exempt
			// from the pause.
			for _, l := range []backends.Lease{middle, outer} {
				testutil.Must(0, l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}))
			}
			invoke(t, open, env, inner...).want(t, codeSkipped)
		})
	}
}

func TestNestedRunOvertakesPausedWaiters(t *testing.T) {
	s, open := inMemory()
	env, _ := insideJob(t, s, nil, "job", "a")
	invoke(t, open, nil, "pause", "--all")

	waiting, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		_ = s.Open().Wait(waiting, core.Plain(backends.Request{Key: "step", Owner: backends.NewOwner(), Slots: 1}))
	}()

	announced := func(st backends.State) bool { return st.Key == "step" && len(st.Queue) > 0 }
	for !slices.ContainsFunc(testutil.Must(s.Open().Status(t.Context())), announced) {
		time.Sleep(time.Millisecond)
	}

	invoke(t, open, env, "--key", "step", "--", "/bin/true").want(t, 0)
}

func TestShorteningAPauseWarns(t *testing.T) {
	for _, what := range []string{"k", "--all", "--prefix k", "--host somebody"} {
		s, open := inMemory()
		addRuns(t, s, "k", backends.End{Outcome: backends.Succeeded})
		warns := func(options string) string {
			got := invoke(t, open, nil, strings.Fields("pause --quiet "+what+" "+options)...)
			if got.code != 0 {
				t.Fatalf("%+v", got)
			}
			return got.err
		}

		warns("--holder anna --reason bad-data")
		if stderr := warns("--for 10m"); !regexp.MustCompile(`replaces a longer .* anna.* until resumed.*bad-data`).MatchString(stderr) {
			t.Errorf("%s: a shorter pause printed %q, want a warning", what, stderr)
		}
		if stderr := warns("--for 1h") + warns(""); strings.Contains(stderr, "replaces a longer") {
			t.Errorf("%s: a longer pause printed %q, want no warning", what, stderr)
		}
	}
}

type failingSyncs struct{ *memory.Store }

func (failingSyncs) Sync(context.Context) error { return errors.New("disk error") }

func TestAFailedSyncOnlyWarnsUnlessQuiet(t *testing.T) {
	open := func(*config.Config) (core.Backend, error) {
		return core.Of(lease.New(failingSyncs{memory.New(nil)}, backends.Options{})), nil
	}

	const line = "acquire --ttl 1m --key k --run-id 1 --attempts 1"
	invoke(t, open, nil, strings.Fields(line)...).want(t, 0, "cannot sync the attempt to disk: .*disk error")
	invoke(t, open, nil, strings.Fields(line+" --quiet")...).want(t, 0)
}
