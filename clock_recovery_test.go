package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// Each of these tests recovers from a wrong clock with and without one of the manual's
// instructions, to show that the instruction is both sufficient and necessary.

const clockYear = 365 * 24 * time.Hour

// wantInstruction requires the manual to contain instruction. The scenario returns the days on
// which the job ran, which must be followed if it obeys the instruction, and ignored otherwise.
func wantInstruction(t *testing.T, instruction, followed, ignored string, scenario func(follow bool) string) {
	t.Helper()
	_, section, _ := strings.Cut(readFile("docs/troubleshooting.md"), "## Recover from a wrong clock")
	if !strings.Contains(section, instruction) {
		t.Errorf("the manual lacks %q", instruction)
	}

	for follow, want := range map[bool]string{true: followed, false: ignored} {
		if got := scenario(follow); got != want {
			t.Errorf("follow=%v: the job ran for days %q, want %q", follow, got, want)
		}
	}
}

func (c *calendar) shift(d time.Duration) *calendar {
	c.offset.Add(int64(d))
	return c
}

func TestRecoveryOfCatchUpAfterAPause(t *testing.T) {
	const payment = "--standby 2h --attempts 1 "

	for _, test := range []struct{ pausedAt, pause, startedAt, ignored string }{
		{"10 03:00:00", "pause k", "31 02:00:01", ""},
		{"13 01:00:00", "pause k --for 2h", "13 02:00:01", "11 12 "},
	} {
		wantInstruction(t, "remove `--catch-up`", "11 12 13 ", test.ignored, func(follow bool) (days string) {
			c, options := newCalendar(t), payment+"--catch-up 7d"
			c.at("10 02:00:01").start(eachNight, options).wantDays(t, "10 ")
			c.at(test.pausedAt).lockrun(test.pause)

			// A converted line waits, and joining the queue stores the ticks so far as paused.
			testutil.Await(t, "a run has joined the queue", func() bool {
				c.at(test.startedAt).start(eachNight, options+" --wait 1s").wantDays(t, "")
				return c.hasQueue()
			})

			c.at("10 09:00:00").recoverFrom("a timed pause", "")
			if follow {
				options = payment
			}
			for day := 10; day <= 13; day++ {
				days += c.at(fmt.Sprint(day, " 09:00:01")).start(eachNight, options).out
			}

			if got := c.lockrun("check k --succeeded-within 20h"); (got.code == 0) != follow {
				t.Errorf("follow=%v: check gave %+v", follow, got)
			}
			return days
		})
	}
}

func TestForgettingTheKeyRepairsCatchUpAfterAPause(t *testing.T) {
	const report = "--standby 2h --catch-up 7d"

	wantInstruction(t, "you did not erase the whole key with `forget KEY`", "10 11 12 13 ", "10 13 ", func(follow bool) string {
		c, options := newCalendar(t), report
		c.at("09 02:00:01").start(eachNight, options).wantDays(t, "09 ")
		c.at("09 03:00:00").lockrun("pause k")
		testutil.Await(t, "a run has joined the queue", func() bool {
			c.at("31 02:00:01").start(eachNight, options+" --wait 1s").wantDays(t, "")
			return c.hasQueue()
		})

		c.at("10 01:00:00").recoverFrom("future runs, if the job is safe to repeat", "")
		if !follow {
			options = "--standby 2h"
		}
		return c.at("10 02:00:01").start(eachNight, options).out + c.at("13 02:00:01").start(eachNight, options).out
	})
}

func TestRecoveryBackfillsForgottenTicks(t *testing.T) {
	const report = "--catch-up 7d "

	wantInstruction(t, "[Backfill]", "13 10 11 12 ", "13 ", func(follow bool) string {
		c := newCalendar(t)
		c.at("09 02:00:01").start(eachNight, report).wantDays(t, "09 ")
		c.at("10 02:00:01").shift(clockYear).start(eachNight, report)

		c.at("12 09:00:00").recoverFrom("future runs, if the job is safe to repeat", "")
		days := c.at("13 02:00:01").start(eachNight, report).out
		c.lockrun("check").want(t, 0)

		for day := 10; follow && day <= 12; day++ {
			days += c.start(eachNight, tickOn(day)).out
		}
		return days
	})
}

func TestRecoveryRenewsAMarkThatWouldExpire(t *testing.T) {
	const payment, tick = withStandby + "--attempts 1", "2028-10-19T02:00:00Z"

	wantInstruction(t, "repeat this step just before it is due", "19 ", "19 19 ", func(follow bool) string {
		c := aheadOfTime(t)
		days := c.shift(2*clockYear).start(eachNight, payment).out

		c.at("10 01:00:00").recoverFrom("future runs, if the job is not safe to repeat", tick)
		c.at("10 02:00:01").start(eachNight, payment).wantDays(t, "10 ")
		c.at("19 02:00:01").shift(2*clockYear).start(eachNight, payment).wantDays(t, "18 ")
		if follow {
			c.recoverFrom("future runs, if the job is not safe to repeat", tick)
		}
		return days + c.shift(24*time.Hour).start(eachNight, payment).out
	})
}

// A job that reads its host's clock pays for the real day under last year's tick.
func TestRecoveryFromASlowClockMarksTheRealTick(t *testing.T) {
	const payment = "--attempts 1"

	wantInstruction(t, "Even if the clock was behind", "10 11 ", "10 10 11 ", func(follow bool) string {
		c := newCalendar(t)
		c.at("09 02:00:01").start(eachNight, payment).want(t, 0)
		days := c.at("10 02:00:01").shift(-clockYear).start(eachNight, payment).out

		c.at("10 09:00:00").lockrun("check").wantStdout(t, 1, "lockrun retry")
		if follow {
			c.lockrun("done k "+tickOn(10)).wantStdout(t, 0, "")
			c.lockrun("check").want(t, 0)
		}
		days += c.start(eachNight, payment).out
		return days + c.at("11 02:00:01").start(eachNight, payment).out
	})
}
