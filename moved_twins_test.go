package main

import (
	"fmt"
	"testing"

	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const (
	beforeMove, afterMove = "CRON_TZ=UTC 0 6 * * *", "CRON_TZ=UTC 0 3 * * *"
	movedTwinWarning      = `warning: nothing ran: the job has moved, .*"CRON_TZ=UTC 0 6 .*"CRON_TZ=UTC 0 3 .* started on new: .*cron.md#move-a-daily-job`
)

// move records a move as crontab --apply does.
func (c *calendar) move(from, to string) {
	job := core.InstalledJob{Key: "k", Schedule: to, Zone: "UTC", Attempts: 1,
		Changed: true, MayMove: true, Previous: []core.ZonedSchedule{{Schedule: from, Zone: "UTC"}}}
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
		c.lockrun("check").want(t, 0, `warning: a host was left behind by a move: old still starts "k" on the old schedule "CRON_TZ=UTC 0 6 `)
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
