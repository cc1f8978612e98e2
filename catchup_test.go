package main

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
)

// calendar is a store whose clock a test sets, in October 2026. The clock runs on from there.
type calendar struct {
	t      *testing.T
	offset atomic.Int64
	store  *sharedMemory
	open   opener
}

func newCalendar(t *testing.T) *calendar {
	c := &calendar{t: t}
	c.store, c.open = withClock(c.now)
	return c
}

func (c *calendar) now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

// at sets the clock to a day and a time in UTC, like "10 02:00:00".
func (c *calendar) at(when string) *calendar {
	c.offset.Store(int64(time.Until(must(time.Parse(time.DateTime, "2026-10-"+when)))))
	return c
}

func (c *calendar) lockrun(line string) spoken {
	return invoke(c.t, c.open, nil, strings.Fields(line)...)
}

// start runs a job that notes the day of its tick, and then does what more says. The days take the place of the output.
func (c *calendar) start(expr, options string, more ...string) spoken {
	days := tempFile(c.t, "")
	job := `day=${LOCKRUN_RUN_ID%T*}; day=${day##*-}; printf '%s ' $day >>"$DAYS"; ` + strings.Join(more, "; ")
	argv := append(strings.Fields(options), "--key", "k", "--schedule", expr, "--", "/bin/sh", "-c", job)

	got := invoke(c.t, c.open, []string{"DAYS=" + days}, argv...)
	got.out = string(must(os.ReadFile(days)))
	return got
}

func (got spoken) ran(t *testing.T, want string) spoken {
	t.Helper()
	if got.out != want {
		t.Errorf("ran the days %q, want %q", got.out, want)
	}
	return got
}

func (got spoken) says(t *testing.T, code int, want string) {
	t.Helper()
	if got.code != code || !strings.Contains(got.out, want) {
		t.Errorf("got %+v, want %d and %q", got, code, want)
	}
}

const eachNight = "CRON_TZ=UTC 0 2 * * *"

func tickOn(day int) string { return fmt.Sprintf("--run-id 2026-10-%02dT02:00:00Z", day) }

func TestOneDayMakesUpForLastNight(t *testing.T) {
	c := newCalendar(t)
	c.at("09 02:00:01").start(eachNight, "--catch-up 1d").ran(t, "09 ").want(t, 0)
	c.at("12 02:00:01").start(eachNight, "--catch-up 1d").ran(t, "11 12 ").want(t, 0)

	const berlin = "CRON_TZ=Europe/Berlin 0 4 * * *" // the 25th has 25 hours
	c = newCalendar(t)
	c.at("23 02:00:01").start(berlin, "--catch-up 1d").want(t, 0)
	c.at("25 03:00:01").start(berlin, "--catch-up 1d").ran(t, "24 25 ").want(t, 0)
}

func TestCatchUpRunsNoTickBeforeItIsDue(t *testing.T) {
	c := newCalendar(t)
	c.at("10 01:59:59.7").start(eachNight, "--catch-up 1d").ran(t, "10 ").want(t, 0)

	run := must(c.store.Open().History(t.Context(), backends.Query{Key: "k"}))[0]
	if run.StartedAt.Hour() != 2 {
		t.Errorf("the tick %s started at %v", run.RunID, run.StartedAt)
	}
}

func TestCatchUpChoosesItsTickAgainAfterAWait(t *testing.T) {
	c := newCalendar(t).at("10 02:00:00")
	dying := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "ann", Slots: 1, TTL: 24*time.Hour + time.Second,
		RunID: "2026-10-10T02:00:00Z", Schedule: eachNight, Zone: "UTC"}
	must(c.store.Open().Acquire(t.Context(), core.Plain(dying)))

	c.at("11 02:00:00.5").start(eachNight, "--catch-up 7d --wait 1m").ran(t, "10 11 ").want(t, 0, "is starting again, because attempt 1 on ann was interrupted")
}

func TestNothingIsOwedFromBeforeASchedule(t *testing.T) {
	const tenth, eleventh = "CRON_TZ=UTC 0 2 10 * *", "CRON_TZ=UTC 0 2 11,20 * *"

	c := newCalendar(t)
	c.at("10 02:00:01").start(tenth, "--catch-up 7d").ran(t, "10 ").want(t, 0)
	c.at("12 09:00:00").start(eleventh, "--catch-up 7d").ran(t, "").want(t, codeDone)
	c.at("12 09:01:00").start(eleventh, "--catch-up 7d").ran(t, "").want(t, codeDone)

	// The store has seen the schedule since then, although no start ever comes at a tick.
	c.at("21 09:00:00").start(eleventh, "--catch-up 7d").ran(t, "20 ").want(t, 0)

	// A start at the tick of a new schedule is a usual one.
	c.at("22 02:03:00").start(eachNight, "--catch-up 7d").ran(t, "22 ").want(t, 0)
}

func TestAFirstStartBetweenTicksSaysWhatItRuns(t *testing.T) {
	c := newCalendar(t)
	c.at("10 15:00:00").start(eachNight, "--catch-up 7d --quiet").ran(t, "10 ").want(t, 0, "first invocation .* 2026-10-10T02:00:00Z.* 13h")
	c.at("11 15:00:00").start(eachNight, "--catch-up 7d").ran(t, "11 ").want(t, 0)
}

func TestSchedulesThatShareAKeyKeepTheirGapsOrWarn(t *testing.T) {
	const weekdays, saturday = "CRON_TZ=UTC 0 2 * * 1-5", "CRON_TZ=UTC 0 2 * * 6"

	c := newCalendar(t)
	c.at("07 02:00:01").start(weekdays, "--catch-up 7d").want(t, 0)
	c.at("10 02:00:01").start(saturday, "--catch-up 7d").want(t, 0)
	c.lockrun("history k --json --outcome missed").says(t, 0, `"ticks":2`)
	c.at("12 02:00:01").start(weekdays, "--catch-up 7d").ran(t, "08 09 12 ").want(t, 0)

	// Nobody counts Saturdays while the other schedule is in force.
	c.at("24 02:00:01").start(saturday, "--catch-up 7d").ran(t, "24 ").want(t, 0, "runs from 2026-10-17T02:00:00Z .* not be reported as missed.* its own key")
}

func TestGapsStayWhileAnotherTaskUsesTheKey(t *testing.T) {
	c := newCalendar(t)
	c.at("10 02:00:01").start(eachNight, "--catch-up 7d").want(t, 0)
	for day := 11; day <= 15; day++ {
		c.at(fmt.Sprint(day, " 12:00:00")).lockrun("--key k -- /bin/true").want(t, 0)
	}

	c.lockrun("history k --json --outcome missed").says(t, 0, `"ticks":4`)
	c.at("16 02:00:01").start(eachNight, "--catch-up 7d").ran(t, "11 12 13 14 16 ").want(t, 0, "runs from 2026-10-15T02:00:00Z .* not be reported as missed")
}

func TestAFrequentJobHearsOfTicksThatAnotherTaskHasHidden(t *testing.T) {
	const eachMinute = "CRON_TZ=UTC * * * * *"

	c := newCalendar(t)
	c.at("10 16:00:01").start(eachMinute, "--catch-up 1h").want(t, 0)
	for minute := 1; minute <= 5; minute++ {
		c.at(fmt.Sprintf("10 16:%02d:30", minute)).lockrun("--key k -- /bin/true").want(t, 0)
	}

	c.at("10 16:06:01").start(eachMinute, "--catch-up 1h").want(t, 0, "runs from 2026-10-10T16:04:00Z .* not be reported as missed")
}

func TestBackfillsHideNoFailure(t *testing.T) {
	c := newCalendar(t)
	c.at("01 02:00:01").start(eachNight, "").want(t, 0)
	c.at("20 02:00:01").start(eachNight, "", "exit 3").want(t, 3)

	for day := 2; day < 20; day++ { // more than the key's document keeps
		c.start(eachNight, tickOn(day)).want(t, 0)
	}
	c.lockrun("check").says(t, 1, "exit code 3")

	c.start(eachNight, tickOn(20)).want(t, 0)
	c.lockrun("check").want(t, 0)
}

func TestAMadeUpTickThatFailedShowsUntilItSucceedsOrTheNextStart(t *testing.T) {
	for _, heal := range []func(*calendar) spoken{
		func(c *calendar) spoken { return c.start(eachNight, tickOn(2)) },
		func(c *calendar) spoken { return c.at("21 02:00:01").start(eachNight, "--catch-up 30d") },
	} {
		c := newCalendar(t)
		c.at("01 02:00:01").start(eachNight, "").want(t, 0)
		c.at("20 02:00:01").start(eachNight, "--catch-up 30d --keep-output 1KB", "test $day != 02 || { echo broken; exit 3; }").want(t, 3)
		c.lockrun("check").says(t, 1, "exit code 3")
		c.lockrun("check").says(t, 1, "broken")

		heal(c).want(t, 0)
		c.lockrun("check").want(t, 0)
	}
}

func TestABackfillOfATickToComeWarns(t *testing.T) {
	c := newCalendar(t).at("10 12:00:00")
	c.start(eachNight, tickOn(10)).want(t, 0)
	c.start(eachNight, tickOn(11)+" --quiet").want(t, 0, "tick 2026-10-11T02:00:00Z .* is not due yet")
}

func TestATickThatAMinimumHoldDropsWarns(t *testing.T) {
	const hourly = "CRON_TZ=UTC 0 * * * *"

	c := newCalendar(t)
	c.at("10 02:01:00").start(hourly, "--hold-at-least 1h").want(t, 0)
	c.at("10 03:00:00").start(hourly, "--hold-at-least 1h").want(t, codeSkipped, "tick 2026-10-10T03:00:00Z .* dropped.* --hold-at-least")

	c.at("10 04:00:00").start(hourly, "--hold-at-least 90m").want(t, 0)
	c.at("10 05:00:00").start(hourly, "--hold-at-least 90m").want(t, codeSkipped)
}

func TestATickThatRanInTheOldStoreIsNotOwedInTheNewOne(t *testing.T) {
	c := newCalendar(t)
	_, openOld := withClock(c.now)
	_, openNew := withClock(c.now)
	c.open = func(cfg *config.Config) (core.Backend, error) {
		if strings.Contains(cfg.Backends[0].Shown(), "old") {
			return named{must(openOld(cfg)), "old"}, nil
		}
		return named{must(openNew(cfg)), "new"}, nil
	}
	const onlyOld, onlyNew = "-b redis://old ", "-b redis://new "

	c.at("10 02:00:01").start(eachNight, onlyOld+onlyNew).want(t, 0)
	c.at("11 02:00:01").start(eachNight, onlyOld).want(t, 0)
	c.at("12 02:00:01").start(eachNight, onlyOld, "exit 3").want(t, 3)
	c.at("14 02:00:01").start(eachNight, onlyOld+onlyNew).want(t, 0)
	c.at("15 02:00:01").start(eachNight, onlyNew+"--catch-up 7d").ran(t, "13 15 ").want(t, 0)
}

// named tells two stores in memory apart.
type named struct {
	core.Backend
	name string
}

func (n named) Name() string { return n.name }
