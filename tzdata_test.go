package main

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const (
	inTokyo       = "CRON_TZ=Asia/Tokyo 30 13 * * *" // 04:30 UTC
	twinWarning   = `warning: nothing ran: tick .* repeats the tick .* different tzdata.*time-zones.md#keep-tzdata-up-to-date`
	tzdataWarning = `warning: "k" last ran on other for the tick .* different tzdata.*time-zones.md#keep-tzdata-up-to-date`
)

// otherRun starts a run on the host "other", for a tick that the calendar's clock has just reached.
// If that time is not a tick here, the run is like that of a host with different tzdata.
func (c *calendar) otherRun(s *sharedMemory, expr, zone string) backends.Lease {
	return holdElsewhere(c.t, s, backends.Request{Key: "k", Holder: "other", Slots: 2,
		RunID: c.now().UTC().Truncate(time.Minute).Format(time.RFC3339), Schedule: expr, Zone: zone})
}

func (c *calendar) succeed(l backends.Lease) {
	testutil.Check(c.t, l.Release(c.t.Context(), backends.End{Outcome: backends.Succeeded}))
}

// otherSucceeds completes a run on a host whose tzdata puts Tokyo three hours further east, which is
// too far for the two ticks to be twins.
func (c *calendar) otherSucceeds(day int) {
	c.succeed(c.at(fmt.Sprintf("%02d 01:30:01", day)).otherRun(c.store, inTokyo, "Asia/Tokyo"))
}

// twin starts a run on a host whose tzdata puts Tokyo an hour further east.
func (c *calendar) twin(day int) backends.Lease {
	return c.at(fmt.Sprint(day, " 03:30:01")).otherRun(c.store, inTokyo, "Asia/Tokyo")
}

func TestDifferentTzdataStartsATickOnce(t *testing.T) {
	for _, options := range []string{"", "--quiet", "--attempts 1 --standby 1h", "--slots 3", "--with db", "--catch-up 7d"} {
		c := newCalendar(t)
		for day := 10; day <= 12; day++ {
			c.succeed(c.twin(day))
			c.at(fmt.Sprint(day, " 04:30:01")).start(inTokyo, options).wantDays(t, "").want(t, codeDone, twinWarning)
		}
		c.lockrun("check").want(t, 0)

		// Hosts that do not know about twins rely on the done-mark.
		c.lockrun("--key k --run-id 2026-10-12T04:30:00Z -- /bin/true").want(t, codeDone)
		c.start(inTokyo, "--rerun").wantDays(t, "12 ").want(t, 0, tzdataWarning)
	}
}

func TestATwinIsRecognisedDespiteAnotherNotation(t *testing.T) {
	c := newCalendar(t)
	c.succeed(c.twin(10))
	c.at("10 04:30:01").start("CRON_TZ=Japan 30 13 * * 0-6", "").want(t, codeDone, twinWarning)
}

func TestALaterTwinPreventsABackfill(t *testing.T) {
	c := newCalendar(t)
	c.succeed(c.at("10 05:30:01").otherRun(c.store, inTokyo, "Asia/Tokyo"))
	c.start(inTokyo, "--run-id 2026-10-10T04:30:00Z").wantDays(t, "").want(t, codeDone, twinWarning)
}

func TestARunningTwinBlocksTheOtherSlots(t *testing.T) {
	c := newCalendar(t)
	c.at("10 04:00:01").otherRun(c.store, inTokyo, "Asia/Tokyo")
	for _, options := range []string{"--slots 2", "--replace"} {
		c.at("10 04:30:01").start(inTokyo, options).wantDays(t, "").want(t, codeSkipped, twinWarning)
	}
}

func TestTwinsShareTheirAttempts(t *testing.T) {
	c := newCalendar(t)
	testutil.Check(t, c.twin(10).Release(t.Context(), backends.End{Outcome: backends.Failed}))

	c.at("10 04:30:01").start(inTokyo, "--attempts 1").wantDays(t, "").want(t, codeSkipped, twinWarning)
	c.start(inTokyo, "--attempts 2", `test $LOCKRUN_RUN_ID = 2026-10-10T04:30:00Z && exit 3`).want(t, 3, tzdataWarning)
	c.start(inTokyo, "--attempts 2").wantDays(t, "").want(t, codeSkipped, twinWarning)
	c.start(inTokyo, "--attempts 3").wantDays(t, "10 ").want(t, 0)
}

// The copied zone's last rule is not yet in force, and has a tick at only one of the two times.
func TestCopiedZoneFileHasNoTwins(t *testing.T) {
	t.Setenv("TZ", copiedZone(t, time.Date(2026, 10, 13, 0, 0, 0, 0, time.UTC)))

	c := newCalendar(t)
	for _, when := range []string{"10 12:30:01", "10 13:30:01"} {
		c.at(when).start("30 4,5 * * *", "").wantDays(t, "10 ")
	}
}

func TestDistantTicksOfDifferentTzdataWarnOfEachRepeat(t *testing.T) {
	for _, options := range []string{"", "--quiet", "--attempts 1 --standby 1h", "--slots 3", "--with db"} {
		c := newCalendar(t)
		for day := 10; day <= 12; day++ {
			c.otherSucceeds(day)
			c.at(fmt.Sprint(day, " 04:30:01")).start(inTokyo, options).wantDays(t, fmt.Sprint(day, " ")).want(t, 0, tzdataWarning)
		}
		c.lockrun("check").want(t, 0)
	}
}

func TestDifferentTzdataWarnsDespiteAnotherNotation(t *testing.T) {
	c := newCalendar(t)
	c.otherSucceeds(10)
	c.at("10 04:30:01").start("CRON_TZ=Japan 30 13 * * 0-6", "").want(t, 0, tzdataWarning)
}

func TestDifferentTzdataWarnsIfTheOtherRunHasNotReported(t *testing.T) {
	for name, started := range map[string]string{"running": "10 07:00:01", "crashed": "10 02:30:01"} {
		t.Run(name, func(t *testing.T) {
			c := newCalendar(t)
			c.at("09 04:30:01").start(inTokyo, "").want(t, 0)
			c.at(started).otherRun(c.store, inTokyo, "Asia/Tokyo")
			c.at("10 07:30:01").start(inTokyo, "--slots 2").want(t, 0, tzdataWarning)
		})
	}
}

func TestDifferentTzdataWarnsDespiteLaterRecords(t *testing.T) {
	c := newCalendar(t)
	c.otherSucceeds(10)
	c.lockrun("done k --run-id 2026-10-09T04:30:00Z").wantStdout(t, 0, "")
	c.at("10 04:00:00").lockrun("--key k -- /bin/true").want(t, 0)

	unused := c.at("10 04:30:01").otherRun(c.store, inTokyo, "Asia/Tokyo")
	testutil.Check(t, unused.Release(t.Context(), backends.End{Outcome: backends.NotStarted}))
	c.start(inTokyo, "").want(t, 0, tzdataWarning)
}

func TestLateTzdataUpdateWarnsOnce(t *testing.T) {
	silentAfterwards := func(c *calendar, options string) {
		for day := 12; day <= 31; day++ {
			c.at(fmt.Sprint(day, " 04:30:01")).start(inTokyo, options).want(c.t, 0)
		}
	}

	t.Run("with --catch-up", func(t *testing.T) {
		c := newCalendar(t)
		c.otherSucceeds(8)
		c.at("09 04:30:01").start(inTokyo, "--catch-up 7d").want(t, 0, tzdataWarning)
		c.at("11 04:30:01").start(inTokyo, "--catch-up 7d").wantDays(t, "10 11 ").want(t, 0)
		silentAfterwards(c, "--catch-up 7d")
	})

	t.Run("the fallback store has no newer run", func(t *testing.T) {
		c := newCalendar(t)
		c.otherSucceeds(8)

		openFallback := c.open
		c.open = func(cfg *config.Config) (core.Backend, error) {
			if strings.Contains(cfg.Backends[0].Shown(), "main") {
				return unreachable(cfg)
			}
			return openFallback(cfg)
		}
		c.at("20 04:30:01").start(inTokyo, "-b redis://main --on-unavailable fallback --fallback redis://local").want(t, 0, "using the fallback")
	})

	t.Run("an earlier run is recorded later", func(t *testing.T) {
		c := newCalendar(t)
		slow := c.at("11 07:00:01").otherRun(c.store, inTokyo, "Asia/Tokyo")
		c.at("11 07:30:01").start(inTokyo, "--slots 2").want(t, 0, tzdataWarning)
		c.succeed(slow)
		silentAfterwards(c, "--slots 2")
	})

	t.Run("a crashed run keeps a slot that no run needs", func(t *testing.T) {
		c := newCalendar(t).at("11 02:30:01")
		lowest := holdElsewhere(t, c.store, backends.Request{Key: "k", Slots: 2})
		c.otherRun(c.store, inTokyo, "Asia/Tokyo")
		c.succeed(lowest)
		c.at("11 04:30:01").start(inTokyo, "--slots 2").want(t, 0, tzdataWarning)

		for range 20 { // these runs move the record of the scheduled run to the archive
			c.lockrun("--key k --slots 2 -- /bin/true").want(t, 0)
		}
		silentAfterwards(c, "--slots 2")
	})
}

func TestDifferentTzdataWithSeveralStores(t *testing.T) {
	c := newCalendar(t)
	second, openSecond := withClock(c.now)
	openFirst := c.open
	c.open = func(cfg *config.Config) (core.Backend, error) {
		if strings.Contains(cfg.Backends[0].Shown(), "second") {
			return named{testutil.Must(openSecond(cfg)), "second"}, nil
		}
		return named{testutil.Must(openFirst(cfg)), "first"}, nil
	}
	const both = "-b redis://first -b redis://second"

	c.at("08 04:30:01").start(inTokyo, both).want(t, 0)
	c.at("09 04:30:01").start(inTokyo, both).want(t, 0)

	c.succeed(c.at("10 01:30:01").otherRun(second, inTokyo, "Asia/Tokyo"))
	c.at("10 04:30:01").start(inTokyo, both).want(t, 0, tzdataWarning)

	// The second store's latest run is not the job's latest run.
	c.succeed(c.at("11 03:30:01").otherRun(second, inTokyo, "Asia/Tokyo"))
	c.at("11 04:30:01").start(inTokyo, "-b redis://first").want(t, 0)
	c.at("12 04:30:01").start(inTokyo, both).want(t, 0)

	c.succeed(c.at("13 03:30:01").otherRun(second, inTokyo, "Asia/Tokyo"))
	c.at("13 04:30:01").start(inTokyo, both).wantDays(t, "").want(t, codeDone, twinWarning)
}

func TestTicksThatDifferentTzdataDoesNotMoveAreSilent(t *testing.T) {
	for _, expr := range []string{"CRON_TZ=Asia/Tokyo 30 * * * *", "CRON_TZ=Asia/Tokyo * * * * *"} {
		c := newCalendar(t)
		c.succeed(c.at("10 03:30:01").otherRun(c.store, expr, "Asia/Tokyo"))
		c.at("10 04:30:01").start(expr, "").want(t, 0)
	}
}

// copiedZone returns the path of a zone file that does not reveal the zone's name, like a copy of
// /etc/localtime. The zone is UTC-8 until the given time, and afterwards follows the file's POSIX
// rule, which is UTC-7.
func copiedZone(t *testing.T, until time.Time) string {
	header := func(transitions, types, chars uint32) []byte {
		return testutil.Must(binary.Append(append([]byte("TZif2"), make([]byte, 27)...), binary.BigEndian, []uint32{transitions, types, chars}))
	}
	type localTime struct {
		Offset      int32
		IsDST, Name uint8
	}

	file := append(header(0, 0, 0), header(1, 2, 8)...)
	for _, part := range []any{until.Unix(), uint8(1), []localTime{{-8 * 3600, 0, 0}, {-7 * 3600, 0, 4}}, []byte("XST\x00YST\x00\nYST7\n")} {
		file = testutil.Must(binary.Append(file, binary.BigEndian, part))
	}
	return tempFile(t, string(file))
}

func TestCopiedZoneFileIsSilent(t *testing.T) {
	const expr = "30 4 * * *"
	t.Setenv("TZ", copiedZone(t, time.Date(2026, 10, 13, 0, 0, 0, 0, time.UTC)))

	c := newCalendar(t)
	for _, when := range []string{"10 12:30:01", "11 12:30:01", "12 12:30:01", "13 11:30:01", "14 11:30:01"} {
		c.at(when).start(expr, "").wantDays(t, when[:3]).want(t, 0)
	}

	c.start(expr, "--run-id 2026-10-09T12:30:00Z").want(t, 0)
	c.at("15 11:30:01").start(expr, "").want(t, 0)

	c.succeed(c.at("16 10:30:01").otherRun(c.store, expr, "YST7"))
	c.at("16 11:30:01").start(expr, "").want(t, codeDone, twinWarning)
}

func TestDaylightSavingTimeIsSilent(t *testing.T) {
	transitions := []time.Time{time.Date(2026, 3, 29, 1, 0, 0, 0, time.UTC), time.Date(2026, 10, 25, 1, 0, 0, 0, time.UTC)}

	for _, zone := range []string{"Europe/Berlin", "CET-1CEST,M3.5.0,M10.5.0/3"} {
		t.Setenv("TZ", zone)

		for _, expr := range []string{"30 2 * * *", "0,30 1-3 * * *", "30 * * * *"} {
			for _, transition := range transitions {
				c := newCalendar(t)
				cron := testutil.Must(schedule.Parse(expr))

				tick := cron.Before(cron.Before(transition.Add(-time.Hour)).Add(-time.Second))
				for range 7 {
					c.offset.Store(int64(time.Until(tick.Add(time.Second))))
					c.start(expr, "").want(t, 0)
					tick = cron.After(tick)
				}
			}
		}
	}
}

// In each scenario, the hosts have the same tzdata, although the earlier run's id is not a tick of
// the later run's schedule.
func TestOtherCausesDoNotBlameTzdata(t *testing.T) {
	for name, s := range map[string]struct{ when, expr, zone, laterWhen, laterExpr string }{
		"a changed schedule": {"10 03:30:01", "CRON_TZ=Asia/Tokyo 30 12 * * *", "Asia/Tokyo", "10 04:30:01", inTokyo},
		"another zone":       {"10 13:30:01", "30 13 * * *", "UTC", "11 04:30:01", inTokyo},
		"no stored zone":     {"10 00:00:01", "0 2 * * *", "", "10 02:00:01", eachNight},
		"a notation that runs in the repeated hour": {
			"25 01:30:01", "CRON_TZ=Europe/Berlin 30 * * * *", "Europe/Berlin", "25 02:30:01", "CRON_TZ=Europe/Berlin 30 0-23 * * *"},
		"the same, twice an hour": {
			"25 01:30:01", "CRON_TZ=Europe/Berlin 0,30 * * * *", "Europe/Berlin", "25 02:00:01", "CRON_TZ=Europe/Berlin 0,30 0-23 * * *"},
	} {
		c := newCalendar(t)
		c.succeed(c.at(s.when).otherRun(c.store, s.expr, s.zone))

		if got := c.at(s.laterWhen).start(s.laterExpr, ""); got.code != 0 || strings.Contains(got.err, "tzdata") {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestBackfillsAndManualSuccessesAreSilent(t *testing.T) {
	c := newCalendar(t)
	c.at("10 04:30:01").start(inTokyo, "").want(t, 0)
	c.start(inTokyo, "--run-id 2026-10-02T13:30:00+09:00").want(t, 0)
	c.lockrun("--key k --run-id 2026-10-10T05:00:00Z -- /bin/true").want(t, 0)
	c.at("11 04:30:01").start(inTokyo, "").want(t, 0)

	c.at("12 09:00:00").lockrun("done k --run-id 2026-10-12T04:30:00Z").wantStdout(t, 0, "")
	c.at("15 04:30:01").start(inTokyo, "--catch-up 7d --with db --slots 2").wantDays(t, "13 14 15 ").want(t, 0)
}
