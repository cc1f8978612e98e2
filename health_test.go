package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

// crash simulates a crashed run by acquiring a lease and letting it expire.
func (c *calendar) crash(pauseAfter int) backends.Lease {
	r := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "dead", Slots: 1, TTL: time.Minute, PauseAfter: pauseAfter}
	l := testutil.Must(c.store.Open().Acquire(c.t.Context(), core.Plain(r)))
	c.offset.Add(int64(time.Hour))
	return l
}

func TestAJobPausesItselfAndStaysFailed(t *testing.T) {
	c := newCalendar(t)
	const fails, works = "--key k --pause-after 2 -- /bin/false", "--key k --pause-after 2 -- /bin/true"

	c.lockrun(fails).want(t, 1)
	c.lockrun(works).want(t, 0)
	c.lockrun(fails).want(t, 1)

	// Neither a stopped run nor a missing program counts as a failure.
	addRuns(t, c.store, "k", backends.End{Outcome: backends.Stopped})
	c.lockrun("--key k --pause-after 2 -- /no/such/program").want(t, 127, "program")

	c.lockrun(fails).want(t, 1, `"k" is now paused because 2 runs in a row .* lockrun resume k`)
	c.lockrun(works).want(t, codeSkipped)

	c.lockrun("check").wantStdout(t, 1, "lockrun resume k")
	c.lockrun("metrics").wantStdout(t, 0, `lockrun_job_healthy{key="k"} 0`)
	c.lockrun("metrics").wantStdout(t, 0, `lockrun_paused{key="k"} 1`)
	if rows := c.lockrun("history k --json --outcome paused").out; strings.Count(rows, `"holder":"--pause-after"`) != 1 {
		t.Errorf("got pause records %s, want one by --pause-after", rows)
	}

	c.lockrun("resume k").want(t, 0)
	c.lockrun(fails).want(t, 1)
	c.lockrun(fails).want(t, 1, "is now paused")

	// Pausing the job manually acknowledges the failure.
	c.lockrun("pause k").want(t, 0)
	c.lockrun("check").want(t, 0)
}

func TestRunThatDetectsCrashLimitDoesNotStart(t *testing.T) {
	c := newCalendar(t)
	c.crash(2)
	c.crash(2)

	c.lockrun("--key k -- /bin/true").want(t, codeSkipped, "is now paused because 2 runs")
	c.lockrun("--key k -- /bin/true").want(t, codeSkipped)
	c.lockrun("check").wantStdout(t, 1, "outcome crashed")
}

func TestALateSuccessEndsThePauseThatItsCrashCaused(t *testing.T) {
	c := newCalendar(t)
	cutOff := c.crash(1)
	c.lockrun("--key k -- /bin/true").want(t, codeSkipped, "is now paused")

	testutil.Must(core.LeaseOf(cutOff).Report(t.Context(), backends.End{Outcome: backends.Succeeded}, 59*time.Minute))
	c.lockrun("history k --json --outcome resumed").wantStdout(t, 0, "had succeeded")
	c.lockrun("--key k -- /bin/true").want(t, 0)
}

func TestHooksForProblemsAndRecoveries(t *testing.T) {
	c := newCalendar(t)

	events := func(line string) string {
		log := tempFile(t, "")
		note := `read -r record; holder=${record#*'"holder":"'}; echo "$LOCKRUN_EVENT $LOCKRUN_OUTCOME ${holder%%'"'*}" >>` + log
		invoke(t, c.open, nil, append([]string{"--key", "k", "--holder", "me", "--hook", "problem=" + note, "--hook", "recovered=" + note},
			strings.Fields(line)...)...)
		return strings.ReplaceAll(strings.TrimSpace(string(testutil.Must(os.ReadFile(log)))), "\n", ", ")
	}
	want := func(line, want string) {
		t.Helper()
		if got := events(line); got != want {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}

	want("-- /bin/true", "")
	want("--timeout 50ms -- /bin/sleep 1000", "problem timeout me")
	want("-- /no/such/program", "problem not-started me")
	want("-- /bin/true", "recovered succeeded me")
	want("-- /bin/true", "")

	addRuns(t, c.store, "k", backends.End{Outcome: backends.Stopped})
	want("-- /bin/true", "")

	c.crash(0)
	want("-- /bin/false", "problem crashed dead, problem failed me")
	c.crash(0)
	want("-- /bin/true", "problem crashed dead, recovered succeeded me")

	// A crash that pauses the key is reported once, although no run takes its slot.
	c.crash(1)
	want("-- /bin/true", "problem crashed dead")
	want("-- /bin/true", "")
	c.lockrun("resume k").want(t, 0)
	want("-- /bin/true", "recovered succeeded me")

	c.open = unreachable
	want("--backend-timeout 100ms -- /bin/true", "problem unavailable me")
}

func TestCheckNamesSilentHostsAndStillPasses(t *testing.T) {
	c := newCalendar(t)
	for day := 10; day < 17; day++ {
		c.at(fmt.Sprint(day, " 02:00:01")).start(eachNight, "--holder web-1").want(t, 0)
		if day < 13 {
			c.start(eachNight, "--holder web-2").want(t, codeDone)
			c.lockrun("check").want(t, 0)
		}
	}

	c.lockrun("check").want(t, 0, `gone silent: "web-2"`)
	c.lockrun("pause --host web-2 --quiet").want(t, 0)
	c.lockrun("check").want(t, 0)
}

func TestRecoveredHookFiresWhenJobBecomesHealthy(t *testing.T) {
	log := tempFile(t, "")
	hook := tempFile(t, "#!/bin/sh\necho $LOCKRUN_RUN_ID >>"+log+"\n")
	if err := os.Chmod(hook, 0o700); err != nil {
		t.Fatal(err)
	}

	withHook := "--hook recovered=" + hook + " "
	wantRecoveries := func(want ...string) {
		t.Helper()
		if got := strings.Fields(string(testutil.Must(os.ReadFile(log)))); !slices.Equal(got, want) {
			t.Errorf("the hook ran for %q, want %q", got, want)
		}
	}

	c := newCalendar(t)
	c.at("01 02:00:01").start(eachNight, withHook).want(t, 0)
	c.at("03 02:00:01").start(eachNight, withHook, "exit 3").want(t, 3)

	c.start(eachNight, withHook+tickOn(2)).want(t, 0)
	wantRecoveries()

	c.at("04 02:00:01").start(eachNight, withHook).want(t, 0)
	wantRecoveries("2026-10-04T02:00:00Z")

	// The first caught-up tick fails, and the many ticks after it succeed.
	c.at("25 02:00:01").start(eachNight, withHook+"--catch-up 30d", "test $day != 05").want(t, 1)
	wantRecoveries("2026-10-04T02:00:00Z")

	c.at("26 02:00:01").start(eachNight, withHook).want(t, 0)
	c.at("27 02:00:01").start(eachNight, withHook).want(t, 0)
	wantRecoveries("2026-10-04T02:00:00Z", "2026-10-26T02:00:00Z")
}

// interrupt simulates an attempt whose host dies.
func (c *calendar) interrupt(runID string, attempts int) backends.Lease {
	defer c.offset.Add(int64(2 * time.Minute))
	return c.acquire(runID, attempts)
}

func (c *calendar) wantUnresolved(n int) {
	c.t.Helper()
	c.lockrun("metrics").wantStdout(c.t, 0, fmt.Sprintf("lockrun_unresolved_runs{key=\"k\"} %d\n", n))
}

func (got cliResult) omits(t *testing.T, text string) cliResult {
	t.Helper()
	if strings.Contains(got.out+got.err, text) {
		t.Errorf("got %+v, want no %q", got, text)
	}
	return got
}

func TestUnresolvedRunIsListedUntilItIsMarked(t *testing.T) {
	withManyRecords(t, func(t *testing.T, c *calendar, id string, addRecords func()) {
		c.interrupt(id, 1)
		c.wantUnresolved(1)
		c.lockrun("check").omits(t, "unresolved").wantStdout(t, 1, "--attempts 2") // the run is listed only as a failure

		if id == tenthAtTwo {
			c.at("11 02:00:00").finish("2026-10-11T02:00:00Z", 1, backends.Succeeded)
		}
		addRecords()

		for _, want := range []string{"k has an unresolved run: " + id, "started on web-1", id + " --attempts 2", "lockrun done k --run-id " + id} {
			c.lockrun("check").wantStdout(t, 0, want)
		}
		c.lockrun("check --quiet").omits(t, id).want(t, 0)
		c.lockrun("check k --succeeded-within 1h").omits(t, id).want(t, 0)
		c.lockrun("metrics").wantStdout(t, 0, `lockrun_job_healthy{key="k"} 1`)

		again := backends.Request{Key: "k", Owner: backends.NewOwner(), Slots: 1, RunID: id, Attempts: 1}
		if err := c.store.Open().Probe(t.Context(), core.Plain(again)); !strings.Contains(fmt.Sprint(err), "half done") {
			t.Errorf("got refusal %v, want one that mentions half done", err)
		}

		c.lockrun("done k --run-id "+id).want(t, 0)
		c.wantUnresolved(0)
		for i := range manyRecords {
			c.finish(fmt.Sprint("later-", i), 1, backends.Succeeded)
		}
		c.wantUnresolved(0)

		c.lockrun("forget k --run-id "+id).want(t, 0)
		c.wantUnresolved(1)
	})
}

func TestUnresolvedDependsOnHowTheLastAttemptEnded(t *testing.T) {
	for _, test := range []struct {
		end            backends.End
		attempts, want int
	}{
		{backends.End{Outcome: backends.Succeeded}, 1, 0},
		{backends.End{Outcome: backends.Failed}, 1, 0},
		{backends.End{Outcome: backends.Failed, ExitCode: new(128)}, 1, 0},
		{backends.End{Outcome: backends.Failed, ExitCode: new(255)}, 1, 0},
		{backends.End{Outcome: backends.Failed, ExitCode: new(137)}, 1, 1},
		{backends.End{Outcome: backends.Failed, ExitCode: new(137)}, 2, 0},
		{backends.End{Outcome: backends.NotStarted}, 1, 0},
		{backends.End{Outcome: backends.Lost}, 1, 0}, // before the job started
		{backends.End{Outcome: backends.Lost, Tries: 1}, 1, 1},
		{backends.End{Outcome: backends.TimedOut}, 1, 1},
		{backends.End{Outcome: backends.Stopped}, 1, 1},
		{backends.End{Outcome: backends.Failed, Signal: "TERM"}, 1, 1},
		{backends.End{Outcome: backends.Failed, Signal: "TERM"}, 2, 0},
		{backends.End{Outcome: backends.Failed, Signal: "TERM"}, 0, 0},
	} {
		t.Run(fmt.Sprint(test.end.Outcome, test.end.Signal, test.attempts), func(t *testing.T) {
			prompt := newCalendar(t)
			l := prompt.acquire("may", test.attempts)
			prompt.wantUnresolved(0)
			testutil.Must(core.LeaseOf(l).Report(t.Context(), test.end, 0))
			prompt.wantUnresolved(test.want)

			late := newCalendar(t)
			l = late.interrupt("may", test.attempts)
			late.manyRuns("may", backends.Succeeded)
			testutil.Must(core.LeaseOf(l).Report(t.Context(), test.end, time.Minute))
			late.wantUnresolved(test.want)
		})
	}
}

func TestUnresolvedRunNeedsASuccessfulRetry(t *testing.T) {
	c := newCalendar(t)
	c.interrupt("may", 1)
	c.finish("may", 2, backends.Failed)
	c.interrupt("may", 3)
	c.finish("june", 1, backends.Succeeded)
	c.wantUnresolved(1)
	c.lockrun("check").wantStdout(t, 0, "--run-id may --attempts 4")

	l := c.acquire("may", 4)
	c.lockrun("check").omits(t, "--attempts").wantStdout(t, 0, "running again on web-1")

	testutil.Must(core.LeaseOf(l).Report(t.Context(), backends.End{Outcome: backends.Succeeded}, 0))
	c.wantUnresolved(0)
}

func TestUnresolvedRunsAreLimited(t *testing.T) {
	c := newCalendar(t).at("01 00:00:00")
	for i := range 25 {
		c.interrupt(fmt.Sprint("order-", i), 1)
	}
	c.finish("healthy", 1, backends.Succeeded)
	c.wantUnresolved(20)
	c.lockrun("check").omits(t, "order-4\n").wantStdout(t, 0, "order-5\n")

	// A resolved run must not displace an unresolved run.
	c.lockrun("done k --run-id order-24").want(t, 0)
	c.interrupt("order-25", 1)
	c.at("30 23:00:00").wantUnresolved(20)
	c.at("31 02:00:00").wantUnresolved(0)
}

func TestUnresolvedRunSuppressesTheAdviceToForget(t *testing.T) {
	c := newCalendar(t).at("10 02:00:00")
	c.interrupt(tenthAtTwo, 1)
	c.at("11 02:00:00").finish("2026-10-11T02:00:00Z", 1, backends.Succeeded)

	c.at("13 09:00:00").lockrun("check").omits(t, "forget").wantStdout(t, 1, "is late")
}

func TestUnresolvedRunsAddNoRequestToAHealthyRun(t *testing.T) {
	requests := func(attempts int, options string) int64 {
		c := newCalendar(t).at("10 02:00:00")
		c.interrupt("may", attempts)
		c.manyRuns("may", backends.Succeeded)

		var n atomic.Int64
		store := &hookstore.Store{Store: c.store.Store, Before: func(_ context.Context, r hookstore.Request) error {
			if r.Op == hookstore.Load || r.Op == hookstore.Swap {
				n.Add(1)
			}
			return nil
		}}
		c.open = func(*config.Config) (core.Backend, error) { return core.Of(lease.New(store, backends.Options{})), nil }
		c.lockrun("--key k --run-id june --hook recovered=true "+options+" -- true").want(t, 0)
		return n.Load()
	}

	if plain, tracked := requests(0, ""), requests(1, "--attempts 1 --hook slow=true"); plain == 0 || tracked != plain {
		t.Errorf("the run made %d requests, want %d", tracked, plain)
	}
}

func TestSlowHookFiresOncePerHolderAndCause(t *testing.T) {
	var seconds atomic.Int64
	store, open := withClock(func() time.Time { return time.Unix(1_790_000_000+seconds.Load(), 0) })
	for range 3 {
		addRuns(t, store, "k", backends.End{Outcome: backends.Succeeded})
		seconds.Add(1)
	}

	hang := func(runID string) int64 {
		r := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "web-1", RunID: runID, Slots: 1, TTL: time.Hour}
		return testutil.Must(store.Open().Acquire(t.Context(), core.Plain(r))).Grant().Token
	}

	// alert starts a run that will be skipped, and returns the record that its hooks received, if
	// any.
	alert := func() (rec backends.Record) {
		file := filepath.Join(t.TempDir(), "record")
		hook := "/bin/cat >>" + file
		invoke(t, open, nil, "--key", "k", "--hook", "slow="+hook, "--hook", "problem="+hook, "--", "true")

		if text, err := os.ReadFile(file); err == nil && json.Unmarshal(text, &rec) != nil {
			t.Fatalf("the hooks received %s", text)
		}
		return rec
	}
	wantNone := func() {
		t.Helper()
		if rec := alert(); rec.Key != "" {
			t.Errorf("unexpected alert: %+v", rec)
		}
	}

	for _, runID := range []string{"may", "june"} {
		token := hang(runID)
		wantNone()

		for _, why := range []string{"may be hung: running for 20m", "may be dead: no heartbeat for 40m"} {
			seconds.Add(20 * 60)
			invoke(t, open, nil, "--key", "k", "--", "true").want(t, codeSkipped, "nothing ran") // this run has no hook

			rec := alert()
			if rec.Token != token || rec.Holder != "web-1" || rec.RunID != runID || rec.Outcome != "" || !strings.HasPrefix(rec.Reason, why) {
				t.Errorf("want %q about token %d, got %+v", why, token, rec)
			}

			for i := range 50 {
				testutil.Must(store.Open().FirstToWarn(t.Context(), "k", fmt.Sprint("ended ", i), "another run"))
			}
			wantNone()
		}
		testutil.Must(store.Open().Break(t.Context(), "k", token, "anna"))
	}
}
