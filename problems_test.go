package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// crash leaves a lease that has run out.
func (c *calendar) crash(pauseAfter int) backends.Lease {
	r := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "dead", Slots: 1, TTL: time.Minute, PauseAfter: pauseAfter}
	l := must(c.store.Open().Acquire(c.t.Context(), core.Plain(r)))
	c.offset.Add(int64(time.Hour))
	return l
}

func TestAJobPausesItselfAndStaysFailed(t *testing.T) {
	c := newCalendar(t)
	const fails, works = "--key k --pause-after 2 -- /bin/false", "--key k --pause-after 2 -- /bin/true"

	c.lockrun(fails).want(t, 1)
	c.lockrun(works).want(t, 0)
	c.lockrun(fails).want(t, 1)

	// Neither a stop nor a missing program counts.
	ran(t, c.store, "k", backends.End{Outcome: backends.Stopped})
	c.lockrun("--key k --pause-after 2 -- /no/such/program").want(t, 127, "program")

	c.lockrun(fails).want(t, 1, `"k" is now paused because 2 runs in a row .* lockrun resume k`)
	c.lockrun(works).want(t, codeSkipped)

	c.lockrun("check").says(t, 1, "lockrun resume k")
	c.lockrun("metrics").says(t, 0, `lockrun_job_healthy{key="k"} 0`)
	c.lockrun("metrics").says(t, 0, `lockrun_paused{key="k"} 1`)
	if rows := c.lockrun("history k --json --outcome paused").out; strings.Count(rows, `"holder":"--pause-after"`) != 1 {
		t.Errorf("the history has these pauses: %s", rows)
	}

	c.lockrun("resume k").want(t, 0)
	c.lockrun(fails).want(t, 1)
	c.lockrun(fails).want(t, 1, "is now paused")

	// An operator who pauses it knows.
	c.lockrun("pause k").want(t, 0)
	c.lockrun("check").want(t, 0)
}

func TestTheRunThatFindsOneCrashTooManyDoesNotStart(t *testing.T) {
	c := newCalendar(t)
	c.crash(2)
	c.crash(2)

	c.lockrun("--key k -- /bin/true").want(t, codeSkipped, "is now paused because 2 runs")
	c.lockrun("--key k -- /bin/true").want(t, codeSkipped)
	c.lockrun("check").says(t, 1, "outcome crashed")
}

func TestALateSuccessEndsThePauseThatItsCrashCaused(t *testing.T) {
	c := newCalendar(t)
	cutOff := c.crash(1)
	c.lockrun("--key k -- /bin/true").want(t, codeSkipped, "is now paused")

	must(core.LeaseOf(cutOff).Report(t.Context(), backends.End{Outcome: backends.Succeeded}, 59*time.Minute))
	c.lockrun("history k --json --outcome resumed").says(t, 0, "had succeeded")
	c.lockrun("--key k -- /bin/true").want(t, 0)
}

func TestHooksForProblemsAndRecoveries(t *testing.T) {
	c := newCalendar(t)

	events := func(line string) string {
		log := tempFile(t, "")
		note := `read -r record; holder=${record#*'"holder":"'}; echo "$LOCKRUN_EVENT $LOCKRUN_OUTCOME ${holder%%'"'*}" >>` + log
		invoke(t, c.open, nil, append([]string{"--key", "k", "--holder", "me", "--hook", "problem=" + note, "--hook", "recovered=" + note},
			strings.Fields(line)...)...)
		return strings.ReplaceAll(strings.TrimSpace(string(must(os.ReadFile(log)))), "\n", ", ")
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

	ran(t, c.store, "k", backends.End{Outcome: backends.Stopped})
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

func TestAJobHasRecoveredOnceItIsNoLongerFailed(t *testing.T) {
	log := tempFile(t, "")
	hook := tempFile(t, "#!/bin/sh\necho $LOCKRUN_RUN_ID >>"+log+"\n")
	if err := os.Chmod(hook, 0o700); err != nil {
		t.Fatal(err)
	}

	withHook := "--hook recovered=" + hook + " "
	wantRecoveries := func(want ...string) {
		t.Helper()
		if got := strings.Fields(string(must(os.ReadFile(log)))); !slices.Equal(got, want) {
			t.Errorf("the hook heard of %q, want %q", got, want)
		}
	}

	c := newCalendar(t)
	c.at("01 02:00:01").start(eachNight, withHook).want(t, 0)
	c.at("03 02:00:01").start(eachNight, withHook, "exit 3").want(t, 3)

	c.start(eachNight, withHook+tickOn(2)).want(t, 0)
	wantRecoveries()

	c.at("04 02:00:01").start(eachNight, withHook).want(t, 0)
	wantRecoveries("2026-10-04T02:00:00Z")

	// The first tick that is made up fails, and many follow it.
	c.at("25 02:00:01").start(eachNight, withHook+"--catch-up 30d", "test $day != 05").want(t, 1)
	wantRecoveries("2026-10-04T02:00:00Z")

	c.at("26 02:00:01").start(eachNight, withHook).want(t, 0)
	c.at("27 02:00:01").start(eachNight, withHook).want(t, 0)
	wantRecoveries("2026-10-04T02:00:00Z", "2026-10-26T02:00:00Z")
}
