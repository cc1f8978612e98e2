package main

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// In these tests, the store's clock usually jumps from 10 October to the 20th, and is corrected.

const (
	clockSection   = "docs/troubleshooting.md#recover-from-a-wrong-clock"
	blockedByClock = "warning: this run is blocked: .*dated in the future.*" + clockSection
	startsAnyway   = "warning: run .* is starting, but .*dated in the future.*" + clockSection

	futureTick  = "2026-10-20T02:00:00Z"
	withStandby = "--standby 1ms "
)

// aheadOfTime returns a store on which a nightly job has run, and whose clock then jumps forward.
func aheadOfTime(t *testing.T) *calendar {
	c := newCalendar(t)
	c.at("09 02:00:01").start(eachNight, "").want(t, 0)
	return c.at("20 02:00:01")
}

// wantClockAlert requires the given health, and a check that cites the manual and has no command.
func (c *calendar) wantClockAlert(health string) {
	c.t.Helper()
	c.lockrun("check").omits(c.t, "lockrun ").wantStdout(c.t, 1, clockSection)
	c.lockrun("status --json").wantStdout(c.t, 0, `"health":"`+health+`"`)
	c.lockrun("metrics").wantStdout(c.t, 0, `lockrun_job_healthy{key="k"} 0`)
}

// recoverFrom runs the commands in the manual's row for an obstacle. The last one must succeed.
func (c *calendar) recoverFrom(obstacle, tick string) {
	c.t.Helper()
	codes := ""
	row := regexp.MustCompile(`(?m)^\| ` + obstacle + `.*`).FindString(readFile("docs/troubleshooting.md"))
	for _, command := range regexp.MustCompile("`lockrun (.*?)`").FindAllStringSubmatch(row, -1) {
		codes += fmt.Sprint(c.lockrun(strings.NewReplacer("KEY", "k", "TICK", tick).Replace(command[1])).code)
	}
	if !strings.HasSuffix(codes, "0") {
		c.t.Fatalf("the commands of %q exited with %q", row, codes)
	}
}

func TestFutureTickWarnsHourly(t *testing.T) {
	c := aheadOfTime(t)
	c.start(eachNight, withStandby).want(t, 0)

	c.at("11 02:00:01").wantClockAlert("late")
	c.start(eachNight, withStandby+"--quiet").wantDays(t, "").want(t, codeSkipped, blockedByClock)
	c.at("11 02:59:00").start(eachNight, withStandby).want(t, codeSkipped)
	c.at("11 03:00:01").start(eachNight, withStandby).want(t, codeSkipped, blockedByClock)
	c.lockrun("history").omits(t, "dated in the future").wantStdout(t, 0, "is left undone")

	c.at("20 01:54:00").wantClockAlert("late")
	c.at("20 01:56:00").lockrun("check").want(t, 0)
	c.at("20 02:00:01").start(eachNight, withStandby).wantDays(t, "").want(t, codeDone)
}

func TestRecoveryFromFutureObstacles(t *testing.T) {
	const lock, pause = "a minimum hold", "a timed pause"

	for name, test := range map[string]struct{ line, health, row string }{
		"hold":        {"--key k --hold-at-least 30s -- true", "late", lock},
		"dead holder": {"acquire --key k --ttl 1m", "late", lock},
		"lock delay":  {"--key k --lock-delay 30s --timeout 10ms -- sleep 60", "failed", lock},
		"timed pause": {"pause k --for 1m", "late", pause},
	} {
		for _, options := range []string{withStandby, "--wait 20ms", "--hold-at-least 30s", "--attempts 1 --catch-up 7d"} {
			t.Run(name+" "+options, func(t *testing.T) {
				c := aheadOfTime(t)
				c.lockrun(test.line)

				c.at("10 02:00:01").start(eachNight, options).wantDays(t, "").want(t, codeSkipped, blockedByClock)
				c.start(eachNight, options).want(t, codeSkipped)
				c.wantClockAlert(test.health)

				c.recoverFrom(test.row, "")
				if excused := test.row == pause && strings.Contains(options, "--catch-up"); !excused {
					c.start(eachNight, options).wantDays(t, "10 ")
				}
				c.start(eachNight, options).wantDays(t, "")
				c.at("11 02:00:01").start(eachNight, options).wantDays(t, "11 ").want(t, 0)

				if test.health != "failed" {
					c.lockrun("check").want(t, 0)
					c.at("12 09:00:00").lockrun("check").wantStdout(t, 1, "k is late")
				}
			})
		}
	}
}

// Neither obstacle has the usual dates: the guard backdates the expiry, and the delay belongs to a
// lease from before the jump.
func TestLeaseThatEndedInTheFutureWarns(t *testing.T) {
	r := backends.Request{Key: "k", Owner: backends.NewOwner(), Slots: 1, TTL: 10 * time.Minute}
	c := aheadOfTime(t)
	testutil.Must(c.store.Open().Acquire(t.Context(), core.Plain(r)))
	testutil.Check(t, c.store.Open().Expire(t.Context(), "k", r.Owner))
	c.at("10 02:00:01").lockrun("--key k -- true").want(t, codeSkipped, blockedByClock)

	c = newCalendar(t).at("10 02:00:00")
	token := holdElsewhere(t, c.store, backends.Request{Key: "k", Attachable: true, LockDelay: 9000 * time.Hour}).Grant().Token
	held := testutil.Must(c.at("10 02:50:00").store.Open().Attach(t.Context(), "k", token))
	testutil.Check(t, held.Release(t.Context(), backends.End{Outcome: backends.TimedOut}))
	c.lockrun("--key k -- true").want(t, codeSkipped)
	c.at("10 02:01:00").lockrun("--key k -- true").want(t, codeSkipped, blockedByClock)
}

func TestRecoveryAfterSuccessesHaveExpired(t *testing.T) {
	const payment = withStandby + "--attempts 1 --catch-up 7d"
	c := newCalendar(t)
	c.at("10 02:00:01").start(eachNight, payment).wantDays(t, "10 ")
	c.offset.Add(int64(731 * 24 * time.Hour))
	early := c.start(eachNight, payment).out

	c.at("10 09:00:00").lockrun("done k "+tickOn(10)).wantStdout(t, 0, "")
	for day := range strings.FieldsSeq(early) {
		c.recoverFrom("future runs, if the job is not safe to repeat", "2028-10-"+day+"T02:00:00Z")
	}
	c.start(eachNight, payment).wantDays(t, "")
	c.at("11 02:00:01").start(eachNight, payment).wantDays(t, "11 ")
}

func TestRecoveryOfARepeatableJob(t *testing.T) {
	c := aheadOfTime(t)
	for day := 14; day <= 31; day++ {
		c.at(fmt.Sprint(day, " 02:00:01")).start(eachNight, withStandby, "test $day != 31")
	}
	c.at("11 02:00:01").start(eachNight, withStandby).want(t, codeSkipped, blockedByClock)
	c.wantClockAlert("failed")

	c.recoverFrom("future runs, if the job is safe to repeat", "")
	for day := 12; day <= 31; day++ {
		c.at(fmt.Sprint(day, " 02:00:01")).start(eachNight, withStandby).wantDays(t, fmt.Sprint(day, " ")).want(t, 0)
		c.lockrun("check").want(t, 0)
	}
}

// Each day must be paid exactly once, including the days that were paid early.
func TestRecoveryOfAPayment(t *testing.T) {
	for _, options := range []string{"", "--catch-up 3d"} {
		for _, end := range []string{"true", "test $day != 20", "crash"} {
			t.Run(options+" "+end, func(t *testing.T) {
				c, options := aheadOfTime(t), withStandby+"--attempts 1 "+options
				paid := "20 "
				if end == "crash" {
					c.acquire(futureTick, 1)
					c.at("10 01:00:00").recoverFrom("a minimum hold", "")
				} else {
					paid = c.start(eachNight, options, end).out
				}

				c.at("10 01:10:00")
				for day := range strings.FieldsSeq(paid) {
					c.recoverFrom("future runs, if the job is not safe to repeat", "2026-10-"+day+"T02:00:00Z")
				}
				paid += c.start(eachNight, options).out

				for day := 10; day <= 22; day++ {
					paid += c.at(fmt.Sprint(day, " 02:00:01")).start(eachNight, options).out
					if n := strings.Count(paid, fmt.Sprint(day)); n != 1 || strings.Contains(paid, "09") {
						t.Fatalf("on day %d, the job has paid for %s", day, paid)
					}
					if day < 17 { // later ticks may have run early
						c.lockrun("check").wantStdout(t, 0, "")
					}
				}
			})
		}
	}
}

// A job that reads its host's clock does the real day's work under the future tick's name.
func TestRecoveryKeepsCatchUpFromRepeatingTheRealDay(t *testing.T) {
	const payment = "--attempts 1 --catch-up 7d"
	c := aheadOfTime(t)
	c.start(eachNight, "--attempts 1 --hold-at-least 30s").want(t, 0)

	c.at("10 09:00:00").lockrun("done k "+tickOn(10)).wantStdout(t, 0, "")
	c.recoverFrom("a minimum hold", "")
	c.recoverFrom("future runs, if the job is not safe to repeat", futureTick)
	c.at("12 02:00:01").start(eachNight, payment).wantDays(t, "11 12 ").want(t, 0, startsAnyway)
	c.at("20 02:00:01").start(eachNight, "--attempts 1 --rerun").wantDays(t, "20 ")
}

func TestFutureSuccessHidesNothing(t *testing.T) {
	const within = "check k --succeeded-within 26h"
	c := aheadOfTime(t)
	c.start(eachNight, "").want(t, 0)

	c.at("11 02:00:01").lockrun(within).wantStdout(t, 1, clockSection)
	c.lockrun("pause k")
	c.lockrun("check").want(t, 0)
	c.lockrun(within).wantStdout(t, 1, clockSection)
	c.lockrun("resume k")

	c.start(eachNight, "", "exit 3").want(t, 3, startsAnyway)
	c.lockrun("check").wantStdout(t, 1, "lockrun retry k "+tickOn(11))
	c.lockrun(within).wantStdout(t, 1, "has not succeeded")

	c.at("12 02:00:01").start(eachNight, "").want(t, 0)
	c.lockrun("check").want(t, 0)
	c.lockrun(within).want(t, 0)
	c.at("13 09:00:00").lockrun("check").wantStdout(t, 1, "k is late")
}

func TestFutureSuccessHidesNoFailureOfAnUnscheduledJob(t *testing.T) {
	for _, failure := range []string{"--key k -- false", "--key k -- /nonexistent", "acquire --key k --ttl 1m"} {
		c := newCalendar(t)
		c.at("20 02:00:01").lockrun("--key k -- true").want(t, 0)
		c.at("10 02:00:01").lockrun("check").want(t, 0)

		c.lockrun(failure).omits(t, "future")
		c.at("10 03:00:00").lockrun("check").wantStdout(t, 1, "k has failed")
	}
}

func TestFutureFailureHidesNoAutomaticPause(t *testing.T) {
	c := aheadOfTime(t)
	c.start(eachNight, "--pause-after 1", "exit 3").wantDays(t, "20 ")

	c.at("10 02:00:01").wantClockAlert("failed")
	c.lockrun("check").wantStdout(t, 1, "--pause-after has paused the job")

	c.recoverFrom("a timed pause, or `--pause-after`", "")
	c.lockrun("check").omits(t, "--pause-after")
	c.recoverFrom("future runs, if the job is not safe to repeat", futureTick)
	c.start(eachNight, "--pause-after 1").wantDays(t, "10 ")
	c.lockrun("check").want(t, 0)
}

func TestRecoveredHookFiresOnceAfterAFutureFailure(t *testing.T) {
	c, events := aheadOfTime(t), tempFile(t, "")
	c.start(eachNight, "", "exit 3").want(t, 3)
	c.at("10 01:00:00").recoverFrom("future runs, if the job is not safe to repeat", futureTick)

	for day := 10; day <= 12; day++ {
		c.at(fmt.Sprint(day, " 02:00:01")).start(eachNight, "--hook recovered=echo>>"+events).wantDays(t, fmt.Sprint(day, " "))
		if got := strings.Count(readFile(events), "\n"); got != 1 {
			t.Fatalf("by day %d, the hook has run %d times", day, got)
		}
	}
}

func TestFutureDatesThatBlockNothing(t *testing.T) {
	c := aheadOfTime(t)
	c.lockrun("pause k")
	c.at("10 02:00:01").start(eachNight, withStandby).want(t, codeSkipped)
	c.lockrun("check").want(t, 0)

	c = newCalendar(t).at("20 02:00:01")
	service := holdElsewhere(t, c.store, backends.Request{Key: "k", Attachable: true})
	c.at("10 02:00:01").lockrun(fmt.Sprint("renew --key k --token ", service.Grant().Token)).want(t, 0)
	c.lockrun("--key k -- true").want(t, codeSkipped)
	c.lockrun("check").want(t, 0)
}

// A service's wait never ends, so the warning must come before the refusal is final.
func TestWaitBehindAFutureLeaseWarns(t *testing.T) {
	c := aheadOfTime(t)
	holdElsewhere(t, c.store, backends.Request{Key: "k"})
	c.at("10 02:00:01")

	ended := make(chan cliResult)
	go func() { ended <- c.lockrun("--key k --wait forever -- true") }()
	c.awaitWaiter()
	c.lockrun("unlock k --force")
	(<-ended).want(t, 0, blockedByClock)
}

func (c *calendar) awaitWaiter() {
	testutil.Await(c.t, "a run waits", func() bool { return strings.Contains(c.lockrun("status --json").out, `"waiters":1`) })
}

func (c *calendar) hasQueue() bool {
	items, _, _ := c.store.Load(c.t.Context(), "k/k")
	return strings.Contains(string(items[0].Data), `"queue"`)
}

// killWaiter queues r behind the key's holder, and leaves its queue entry behind.
func (c *calendar) killWaiter(r backends.Request) {
	r.Key, r.Owner, r.Slots, r.TTL = "k", backends.NewOwner(), 1, time.Minute
	r.Holder = r.Owner

	ctx, kill := context.WithCancel(c.t.Context())
	ended := make(chan error)
	go func() { ended <- c.store.Open().Wait(ctx, core.Plain(r)) }()

	testutil.Await(c.t, "the waiter is queued, and the key's document has a queue", func() bool {
		return c.hasQueue() && strings.Contains(c.lockrun("status --json").out, r.Holder)
	})
	kill()
	<-ended
}

func TestKilledWaiterIsReportedOnlyIfItBlocks(t *testing.T) {
	standby := backends.Request{RunID: futureTick, Standby: true}

	for name, test := range map[string]struct {
		waiters []backends.Request
		blocks  bool
	}{
		"a standby whose tick is done":  {[]backends.Request{standby}, false},
		"another waiter behind it":      {[]backends.Request{standby, {}}, true},
		"a rerun of that tick":          {[]backends.Request{{RunID: futureTick, Rerun: true}}, true},
		"a replacer whose tick is done": {[]backends.Request{{RunID: futureTick, Replace: true}}, true},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCalendar(t).at("20 02:00:01")
			holder := holdElsewhere(t, c.store, backends.Request{Key: "k", RunID: futureTick})
			for _, r := range test.waiters {
				c.killWaiter(r)
			}
			testutil.Check(t, holder.Release(t.Context(), backends.End{Outcome: backends.Succeeded}))

			if c.at("10 02:00:01"); test.blocks {
				c.lockrun("--key k -- true").want(t, codeSkipped, "is reserved for")
				c.wantClockAlert("late")
				return
			}
			c.start(eachNight, "").wantDays(t, "10 ")
			c.lockrun("check").want(t, 0)
			c.lockrun("metrics").wantStdout(t, 0, `lockrun_job_healthy{key="k"} 1`)
		})
	}
}

func TestKilledStandbyFromTheFutureHidesNoInterruption(t *testing.T) {
	c := newCalendar(t).at("20 02:00:01")
	holder := holdElsewhere(t, c.store, backends.Request{Key: "k", RunID: futureTick})
	c.killWaiter(backends.Request{RunID: futureTick, Standby: true})
	testutil.Check(t, holder.Release(t.Context(), backends.End{Outcome: backends.Succeeded}))
	c.at("10 01:00:00").recoverFrom("future runs, if the job is not safe to repeat", futureTick)

	interrupted := backends.End{Outcome: backends.Failed, ExitCode: new(143), Signal: "TERM", Tries: 1}
	holder = holdElsewhere(t, c.at("10 02:00:01").store, backends.Request{Key: "k", RunID: "2026-10-10T02:00:00Z"})
	testutil.Check(t, holder.Release(t.Context(), interrupted))
	c.lockrun("check").wantStdout(t, 1, "has failed")

	// A waiter that is dated in the present still counts as a successor.
	holder = holdElsewhere(t, c.store, backends.Request{Key: "k"})
	c.killWaiter(backends.Request{})
	testutil.Check(t, holder.Release(t.Context(), interrupted))
	c.lockrun("check").want(t, 0)
}

func TestKilledWaiterFromTheFuture(t *testing.T) {
	c := newCalendar(t).at("20 02:00:01")
	holder := holdElsewhere(t, c.store, backends.Request{Key: "k"})
	c.killWaiter(backends.Request{})
	testutil.Check(t, holder.Release(t.Context(), backends.End{Outcome: backends.Succeeded}))

	c.at("10 02:00:01").lockrun("--key k -- true").want(t, codeSkipped, "is reserved for .*"+clockSection)
	c.wantClockAlert("late")
	c.lockrun("--key renamed -- true").want(t, 0)
	c.recoverFrom("a killed waiter", "")
	c.lockrun("check").want(t, 0)
}

// The remaining tests set the clock behind, or correct it between two hosts' starts. Ignoring the
// future dates would then repeat work or hide a failure.

func TestStandbyNeverRunsAnOlderTick(t *testing.T) {
	for _, now := range []string{"2026-10-10", "2026-10-01", "1970-01-02"} {
		c := aheadOfTime(t)
		c.start(eachNight, withStandby).want(t, 0)

		c.offset.Store(int64(time.Until(testutil.Must(time.Parse(time.DateTime, now+" 02:00:01")))))
		c.start(eachNight, withStandby).wantDays(t, "").want(t, codeSkipped, blockedByClock)
	}
}

func TestRefusalByAFutureDateKeepsItsTypeAndReason(t *testing.T) {
	c := aheadOfTime(t)
	holdElsewhere(t, c.store, backends.Request{Key: "k"})
	r := core.Plain(backends.Request{Key: "k", Owner: backends.NewOwner(), Slots: 1, TTL: time.Minute})
	_, before := c.store.Open().Acquire(t.Context(), r)

	_, err := c.at("10 02:00:01").store.Open().Acquire(t.Context(), r)
	if _, isHeld := err.(*backends.HeldError); !isHeld || err.Error() != before.Error() {
		t.Errorf("got %T %[1]v, want %v", err, before)
	}

	result := tempFile(t, "")
	c.lockrun("--key k --result-file "+result+" -- true").want(t, codeSkipped, blockedByClock)
	if got := readFile(result); strings.Contains(got, "future") || !strings.Contains(got, "held by somebody") {
		t.Errorf("the result is %s", got)
	}
}

func TestBackfillUnderASlowClockClearsNoFailure(t *testing.T) {
	c := aheadOfTime(t)
	c.start(eachNight, "", "exit 3").want(t, 3)
	c.at("20 01:50:00").start(eachNight, tickOn(19)).want(t, 0, startsAnyway)
	c.lockrun("check").wantStdout(t, 1, "k has failed")
}

// Without its future run, the job would look new, and --catch-up would run the latest tick.
func TestCatchUpStillSeesFutureRuns(t *testing.T) {
	c := newCalendar(t)
	c.at("20 02:00:01").start(eachNight, "").want(t, 0)
	c.at("10 09:00:00").lockrun("done k " + tickOn(9))
	c.start(eachNight, "--attempts 1 --catch-up 7d").wantDays(t, "").want(t, codeDone)
}
