package main

import (
	"fmt"
	"testing"

	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const (
	beforeMove, afterMove = "CRON_TZ=UTC 0 6 * * *", "CRON_TZ=UTC 0 3 * * *"
	movedTwinWarning      = `warning: nothing ran: the job has moved, .*"CRON_TZ=UTC 0 6 .*"CRON_TZ=UTC 0 3 .* started on new: .*cron.md#move-a-daily-job`
)

// move records a move as crontab --apply does.
func (c *calendar) move(from, to string) { c.change(from, to, true) }

func (c *calendar) change(from, to string, mayMove bool) {
	job := core.InstalledJob{Key: "k", Schedule: to, Zone: schedule.Recorded(to, "").Zone(), Attempts: 1,
		Changed: true, MayMove: mayMove, Previous: []core.ZonedSchedule{{Schedule: from, Zone: "UTC"}}}
	testutil.Check(c.t, c.store.Open().Expect(c.t.Context(), []core.InstalledJob{job}))
}

func TestOnlyTheHostThatWasLeftBehindWarns(t *testing.T) {
	for _, options := range []string{"", "--quiet", "--standby 1h", "--with db", "--catch-up 7d"} {
		onNew, onOld := "--attempts 1 --holder new "+options, "--attempts 1 --holder old "+options

		c := newCalendar(t)
		c.at("08 06:00:01").start(beforeMove, onOld).want(t, 0)
		c.at("08 12:00:00").move(beforeMove, afterMove)
		c.at("09 03:00:01").start(afterMove, onNew).wantDays(t, "09 ")

		for day := 10; day <= 12; day++ {
			c.at(fmt.Sprint(day, " 03:00:01")).start(afterMove, onNew).wantDays(t, fmt.Sprint(day, " ")).want(t, 0)
			c.at(fmt.Sprint(day, " 06:00:01")).start(beforeMove, onOld).wantDays(t, "").want(t, codeDone, movedTwinWarning)
		}
		c.lockrun("check").want(t, 0, `warning: a host was left behind by a move: old started "k" on the old schedule "CRON_TZ=UTC 0 6 .* at .*-12T06:00:00Z; if `)
		c.start(beforeMove, onOld+" --rerun").wantDays(t, "12 ")
	}
}

func TestCatchUpRunsNoTickWhoseTwinHasStarted(t *testing.T) {
	const options = "--attempts 1 --catch-up 7d"

	c := newCalendar(t)
	c.at("08 06:00:01").start(beforeMove, options).want(t, 0)
	c.at("08 12:00:00").move(beforeMove, afterMove)
	c.at("10 03:00:01").start(afterMove, options).wantDays(t, "10 ")
	c.at("11 03:00:01").start(afterMove, options).wantDays(t, "11 ")

	// Only the 9th has had no run.
	c.at("11 06:00:01").start(beforeMove, options).wantDays(t, "09 ")
	c.at("12 03:00:01").start(afterMove, options).wantDays(t, "12 ")
}

func TestARolloutThatSpansATickIsNotReportedOnceFinished(t *testing.T) {
	for _, later := range []string{"CRON_TZ=UTC 0 9 * * *", "CRON_TZ=Etc/GMT+3 0 6 * * *"} {
		c := newCalendar(t)
		c.at("08 06:00:01").start(beforeMove, "--attempts 1 --holder new").want(t, 0)
		c.at("08 23:00:00").move(beforeMove, later)
		c.at("09 06:00:01").start(beforeMove, "--attempts 1 --holder old").wantDays(t, "09 ")
		c.at("09 09:00:01").start(later, "--attempts 1 --holder new").want(t, codeDone, "the job has moved")

		c.at("09 12:00:00").move(beforeMove, later)
		c.at("10 09:00:01").start(later, "--attempts 1 --holder new").wantDays(t, "10 ").want(t, 0)
	}
}

func TestAnAppliedChangeDrawsNoWarning(t *testing.T) {
	const otherZone = "CRON_TZ=Etc/GMT+3 0 6 * * *"

	for _, tc := range []struct {
		options  string
		isMove   bool
		warnings []string
	}{
		{options: ""},
		{options: "--attempts 1", isMove: true},
		{options: "--attempts 1", warnings: []string{"may run once per zone"}},
	} {
		c := newCalendar(t)
		c.at("08 06:00:01").start(beforeMove, tc.options).want(t, 0)
		c.at("08 23:00:00").change(beforeMove, otherZone, tc.isMove)
		c.at("09 09:00:01").start(otherZone, tc.options).want(t, 0, tc.warnings...)
	}

	c := newCalendar(t)
	c.at("08 06:00:01").start(beforeMove, "").want(t, 0)
	c.at("08 12:00:00").move(beforeMove, afterMove)
	for day := 9; day <= 16; day++ {
		c.at(fmt.Sprintf("%02d 03:00:01", day)).start(afterMove, "").want(t, 0)
	}
	c.at("16 12:00:00").move(afterMove, beforeMove)
	c.at("17 06:00:01").start(beforeMove, "").want(t, 0)
}

func TestAMoveOnEveryHostDrawsNoWarning(t *testing.T) {
	for _, options := range []string{"", "--attempts 1", "--with db"} {
		for _, hasRunBefore := range []bool{false, true} {
			c, onA, onB := newCalendar(t), "--about pay --holder a "+options, "--about pay --holder b "+options
			if hasRunBefore {
				c.at("07 06:00:01").start(beforeMove, onA).want(t, 0)
			}
			c.at("08 06:00:01").start(beforeMove, onB).want(t, 0)
			c.at("08 12:00:00").move(beforeMove, afterMove)
			c.at("08 12:01:00").move(beforeMove, afterMove)

			c.at("09 03:00:01").start(afterMove, onA).wantDays(t, "09 ").want(t, 0)
			c.at("10 03:00:01").start(afterMove, onB).wantDays(t, "10 ").want(t, 0)
		}
	}
}

func TestAHostThatKeepsTheOldScheduleIsReportedByTheNextRun(t *testing.T) {
	const onA, onB = "--about pay --holder a", "--about pay --holder b"

	c := newCalendar(t)
	c.at("07 06:00:01").start(beforeMove, onA).want(t, 0)
	c.at("08 06:00:01").start(beforeMove, onB).want(t, 0)
	c.at("08 12:00:00").move(beforeMove, afterMove)
	c.at("09 03:00:01").start(afterMove, onA).wantDays(t, "09 ")
	c.at("09 06:00:01").start(beforeMove, onB).want(t, 0, "is scheduled on a .* may run on both schedules")
	c.at("10 03:00:01").start(afterMove, onA).want(t, 0, "still runs on b .* runs on both schedules")

	// If the old time comes first, its run supersedes the expectation, so the warning is not delayed.
	c = newCalendar(t)
	c.at("08 03:00:01").start(afterMove, onA).want(t, 0)
	c.at("08 12:00:00").move(afterMove, beforeMove)
	c.at("09 03:00:01").start(afterMove, onB).want(t, 0)
	c.at("09 06:00:01").start(beforeMove, onA).want(t, 0, "still runs on b .* runs on both schedules")
}

// A forced change records no move, so nothing keeps the two times apart.
func TestAForcedChangeOfAJobWithAttemptsStillWarns(t *testing.T) {
	c := newCalendar(t)
	c.at("08 06:00:01").start(beforeMove, "--attempts 1 --about pay --holder b").want(t, 0)
	c.at("08 12:00:00").change(beforeMove, afterMove, false)
	c.at("09 03:00:01").start(afterMove, "--attempts 1 --about pay --holder a").want(t, 0, "may run on both schedules")
}
