package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// Until 25 October, 02:00 is at 00:00 UTC in Berlin, and at 06:00 UTC in New York.
const (
	twoLocal, payment = "0 2 * * *", "--attempts 1"

	berlin, newYork, tokyo, utc = "Europe/Berlin", "America/New_York", "Asia/Tokyo", "UTC"

	lastRanElsewhere = "last ran in the time zone"
)

// in starts the line on a host in zone, which is also the holder's name.
func (c *calendar) in(zone, expr, options string, more ...string) cliResult {
	c.t.Setenv("TZ", zone)
	return c.start(expr, "--holder "+zone+" "+options, more...)
}

// on is like at, for any date.
func (c *calendar) on(when string) *calendar {
	c.offset.Store(int64(time.Until(testutil.Must(time.Parse(time.DateTime, when)))))
	return c
}

func (got cliResult) wantOneRun(t *testing.T) {
	t.Helper()
	if got.code != 0 || len(strings.Fields(got.out)) != 1 {
		t.Errorf("got %+v, want one successful run", got)
	}
}

func (got cliResult) wantRefusal(t *testing.T, code int, own, other string) {
	t.Helper()
	got.wantDays(t, "").want(t, code, fmt.Sprintf("warning: nothing ran: tick [^ ]* in the time zone %s repeats the tick [^ ]* "+
		"in the time zone %s, which started on %[2]s: .*; see docs/time-zones.md#if-the-zones-differ", own, other))
}

func (c *calendar) wantNoMissedTick() {
	c.t.Helper()
	if got := c.lockrun("history k --json --outcome missed"); strings.Contains(got.out, "missed") || got.code != 0 {
		c.t.Errorf("at %v, history lists %+v", c.now(), got)
	}
}

func refusedZone(own, other string) string {
	return fmt.Sprintf(`warning: a job was started in two time zones: %s was refused the tick .* of "k" in %[1]s, because the job had succeeded in %s; see `, own, other)
}

func TestHostsInTwoZonesPayOnce(t *testing.T) {
	for _, options := range []string{"", "--quiet", "--standby 1h", "--slots 3", "--with db", "--catch-up 7d"} {
		c, options := newCalendar(t), payment+" "+options
		for day := 10; day <= 24; day++ {
			c.at(fmt.Sprint(day, " 00:00:01")).in(berlin, twoLocal, options).wantDays(t, fmt.Sprint(day, " ")).want(t, 0)
			c.at(fmt.Sprint(day, " 02:00:01")).in(utc, twoLocal, options).wantRefusal(t, codeDone, utc, berlin)
			c.at(fmt.Sprint(day, " 23:00:00")).lockrun("check").want(t, 0, refusedZone(utc, berlin))
		}
		c.wantNoMissedTick()

		c.at("25 00:00:01").in(berlin, twoLocal, options).want(t, 0)
		c.at("25 02:00:01").lockrun("check").want(t, 0)
	}
}

func TestALineThatIsPastedInAnotherZoneIsRefused(t *testing.T) {
	for _, paste := range []struct{ zone, at, until string }{
		{utc, "11 09:00:00", "12 02:00:00"},
		{newYork, "11 03:00:00", "11 06:00:00"}, // there, the latest tick is yesterday's
		{tokyo, "11 09:00:00", "11 17:00:00"},
	} {
		c := newCalendar(t)
		c.at("10 00:00:01").in(berlin, twoLocal, payment).want(t, 0)
		c.at("11 00:00:01").in(berlin, twoLocal, payment).want(t, 0)
		c.at(paste.at).in(paste.zone, twoLocal, payment).wantRefusal(t, codeDone, paste.zone, berlin)
		c.lockrun("check").want(t, 0, refusedZone(paste.zone, berlin))

		// The job is not late for the tick that the pasted line would have had next.
		if got := c.at("11 23:59:00").lockrun("check"); got.code != 0 || (got.err != "") != (paste.until > "11 23:59:00") {
			t.Errorf("after a start in %s, check gives %+v", paste.zone, got)
		}
		c.at("12 00:00:01").in(berlin, twoLocal, payment).wantDays(t, "12 ").want(t, 0)
		c.at("12 02:00:01").lockrun("check").want(t, 0)
	}
}

func TestAFleetThatMovesWestPaysOnce(t *testing.T) {
	c := newCalendar(t)
	c.at("10 00:00:01").in(berlin, twoLocal, payment).want(t, 0)
	c.at("10 06:00:01").in(newYork, twoLocal, payment).wantRefusal(t, codeDone, newYork, berlin)
	c.at("11 05:59:00").lockrun("check").want(t, 0, refusedZone(newYork, berlin))
	c.at("11 06:00:01").in(newYork, twoLocal, payment).wantDays(t, "11 ").want(t, 0, lastRanElsewhere)
	c.lockrun("check").want(t, 0)
	c.wantNoMissedTick()
}

func TestZonesShareTheirAttempts(t *testing.T) {
	c := newCalendar(t)
	c.at("10 00:00:01").in(berlin, twoLocal, payment, "exit 3").want(t, 3)
	c.at("10 02:00:01").in(utc, twoLocal, payment).wantRefusal(t, codeSkipped, utc, berlin)
	c.in(utc, twoLocal, "--attempts 2").wantDays(t, "10 ").want(t, 0, lastRanElsewhere)
	c.in(berlin, twoLocal, "--attempts 3").wantRefusal(t, codeDone, berlin, utc)
}

// Cron still fires at 02:00 in Berlin, so lockrun computes the previous period's tick.
func TestACrontabThatGainsAZonePaysEachPeriod(t *testing.T) {
	for expr, starts := range map[string][]string{
		twoLocal:      {"2026-10-08", "2026-10-09", "2026-10-10", "2026-10-11"},
		"0 2 * * 1-5": {"2026-10-08", "2026-10-09", "2026-10-12", "2026-10-13"},
		"0 2 1 * *":   {"2026-06-01", "2026-07-01", "2026-08-01", "2026-09-01"},
	} {
		c := newCalendar(t)
		for i, zone := range []string{berlin, berlin, utc, utc} {
			c.on(starts[i]+" 00:00:01").in(zone, expr, payment).wantOneRun(t)
		}
	}
}

func TestARunThatOutwaitsItsZonesNextTickStillPays(t *testing.T) {
	c := newCalendar(t)
	c.at("09 00:00:01").in(berlin, twoLocal, payment).want(t, 0)
	c.at("10 02:30:00").in(utc, twoLocal, payment+" "+tickOn(9)).wantOneRun(t)
}

func TestANewZoneReachesTwoHostsOnSuccessiveDays(t *testing.T) {
	const options = payment + " --catch-up 7d"

	c := newCalendar(t)
	c.at("09 00:00:01").in(berlin, twoLocal, options).wantOneRun(t)
	c.at("10 00:00:01").in(berlin, twoLocal, options).wantOneRun(t)
	c.at("10 00:00:02").in(utc, twoLocal, options).wantDays(t, "").want(t, codeDone)

	for day := 11; day <= 13; day++ {
		c.at(fmt.Sprint(day, " 00:00:01")).in(utc, twoLocal, options).wantOneRun(t)
		c.in(utc, twoLocal, options).wantDays(t, "")
	}
}

func TestEitherZonesHostCanDie(t *testing.T) {
	const options = payment + " --catch-up 30d"

	both := func(c *calendar, day int) {
		c.at(fmt.Sprintf("%02d 00:00:01", day)).in(berlin, twoLocal, options).wantOneRun(c.t)
		c.at(fmt.Sprintf("%02d 06:00:01", day)).in(newYork, twoLocal, options).wantRefusal(c.t, codeDone, newYork, berlin)
	}

	for survivor, clock := range map[string]string{berlin: "00:00:01", newYork: "06:00:01"} {
		c := newCalendar(t)
		both(c, 1)
		for day := 2; day <= 19; day++ {
			c.at(fmt.Sprintf("%02d %s", day, clock)).in(survivor, twoLocal, options).wantOneRun(t)
			c.wantNoMissedTick()
		}
		both(c, 20)
		both(c, 21)
	}
}

func TestARefusedZoneCatchesUpItsLatestTick(t *testing.T) {
	const options = payment + " --catch-up 7d"

	c := newCalendar(t)
	c.at("10 00:00:01").in(berlin, twoLocal, options).want(t, 0)
	c.at("10 06:00:01").in(newYork, twoLocal, options).wantRefusal(t, codeDone, newYork, berlin)

	// A second line of the key must not hide the first line's refusal.
	c.at("10 12:00:01").in(berlin, "0 14 * * *", options).wantOneRun(t)
	c.at("10 18:00:01").in(newYork, "0 14 * * *", options).wantRefusal(t, codeDone, newYork, berlin)

	c.at("11 15:00:00").in(newYork, twoLocal, options).wantOneRun(t)
}

func TestARefusedTickStaysDoneIfCatchUpWouldDeclineIt(t *testing.T) {
	const options = payment + " --catch-up 2h"

	c := newCalendar(t)
	c.at("10 00:00:01").in(berlin, twoLocal, options).want(t, 0)
	for _, when := range []string{"10 06:00:01", "10 06:30:00", "10 12:00:00"} {
		c.at(when).in(newYork, twoLocal, options).wantRefusal(t, codeDone, newYork, berlin)
	}
}

// Ignoring the mark would let a western host repeat a paid day whenever the eastern host has missed
// its next tick. The loss must therefore be reported.
func TestAPastedLineUsesUpTheTickOfACrontabThatGainsItsZone(t *testing.T) {
	c := newCalendar(t)
	c.at("09 00:00:01").in(berlin, twoLocal, payment).want(t, 0)
	c.at("09 09:00:00").in(utc, twoLocal, payment).wantRefusal(t, codeDone, utc, berlin)

	c.at("10 00:00:01").in(utc, twoLocal, payment).wantDays(t, "").want(t, codeDone, "warning: .*after its tick")
	c.at("10 04:00:00").lockrun("check").wantStdout(t, 1, "is late")
	c.at("11 00:00:01").in(utc, twoLocal, payment).wantOneRun(t)
}

// Without a refusal, nothing shows that the job has --attempts or is started in both zones.
func TestAnotherZonesRunAloneExcusesNoTick(t *testing.T) {
	c := newCalendar(t)
	c.at("09 00:00:01").in(berlin, twoLocal, "").want(t, 0)
	c.at("10 06:00:01").in(newYork, twoLocal, "").wantOneRun(t)
	c.lockrun("history k --outcome missed").wantStdout(t, 0, "2026-10-10T00:00:00Z")
}

func TestCheckPassesIfALineIsAppliedInTwoZones(t *testing.T) {
	for _, applied := range []string{"09 23:00:00", "10 03:00:00"} {
		for _, zones := range [][]string{{berlin, newYork}, {newYork, berlin}} {
			c := newCalendar(t)
			apply := func() {
				for _, zone := range zones {
					job := core.InstalledJob{Key: "k", Schedule: twoLocal, Zone: zone, Attempts: 1, MayMove: true}
					testutil.Check(t, c.store.Open().Expect(t.Context(), []core.InstalledJob{job}))
					c.offset.Add(int64(time.Minute))
				}
			}

			if c.at(applied); applied < "10" {
				apply()
			}
			c.at("10 00:00:01").in(berlin, twoLocal, payment).wantOneRun(t)
			if c.at(applied); applied > "10" {
				apply()
			}

			c.at("10 06:00:01").in(newYork, twoLocal, payment).wantRefusal(t, codeDone, newYork, berlin)
			c.at("10 23:00:00").lockrun("check").want(t, 0, refusedZone(newYork, berlin))
			c.wantNoMissedTick()
		}
	}
}

func TestZonesPayOnceWhenTheClocksChange(t *testing.T) {
	for _, zones := range [][]string{{berlin, utc}, {"Europe/London", utc}, {"Europe/London", berlin}, {"Etc/UTC", utc}, {berlin, "Europe/Oslo"}} {
		for _, first := range []string{"2026-03-27", "2026-10-23"} {
			c := newCalendar(t)
			for day := range 5 {
				date, runs := testutil.Must(time.Parse(time.DateOnly, first)).AddDate(0, 0, day), ""

				for at := date; at.Hour() < 3; at = at.Add(time.Hour) {
					for _, zone := range zones {
						if (core.ZonedSchedule{Schedule: twoLocal, Zone: zone}).Cron().Has(at) {
							runs += c.on(at.Add(time.Second).Format(time.DateTime)).in(zone, twoLocal, payment).out
						}
					}
				}
				if runs != date.Format("02 ") {
					t.Errorf("on %v, %v ran for the days %q", date, zones, runs)
				}
			}
		}
	}
}

func TestWhatStillRunsInBothZones(t *testing.T) {
	for name, tc := range map[string]struct{ first, second, zone, options string }{
		"no --attempts":    {twoLocal, twoLocal, utc, ""},
		"--rerun":          {twoLocal, twoLocal, utc, payment + " --rerun"},
		"CRON_TZ":          {"CRON_TZ=Europe/Berlin " + twoLocal, "CRON_TZ=UTC " + twoLocal, utc, payment},
		"one CRON_TZ":      {"CRON_TZ=Europe/Berlin " + twoLocal, twoLocal, utc, payment},
		"other times":      {twoLocal, "0 3 * * *", utc, payment},
		"twice a day":      {"0 2,23 * * *", "0 2,23 * * *", utc, payment},
		"over half a day":  {twoLocal, twoLocal, "Pacific/Pago_Pago", payment},
		"a later backfill": {twoLocal, twoLocal, utc, payment + " " + tickOn(9)},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCalendar(t)
			c.at("10 00:00:01").in(berlin, tc.first, payment).wantOneRun(t)
			c.at("10 13:00:01").in(tc.zone, tc.second, tc.options).wantOneRun(t)
		})
	}
}

func TestAMarkInOneZoneRefusesNoOtherUnlessItsTickHasStarted(t *testing.T) {
	c := newCalendar(t)
	c.at("09 00:00:01").in(berlin, twoLocal, payment, "exit 3").want(t, 3)
	c.lockrun("done k --run-id 2026-10-09T00:00:00Z").wantStdout(t, 0, "")
	c.at("09 02:00:01").in(utc, twoLocal, payment).wantRefusal(t, codeDone, utc, berlin)

	c.lockrun("done k --run-id 2026-10-10T00:00:00Z").wantStdout(t, 0, "")
	c.at("10 02:00:01").in(utc, twoLocal, payment).wantOneRun(t)
}

func TestARunningTwinInAnotherZoneBlocksTheOtherSlots(t *testing.T) {
	c := newCalendar(t).at("10 01:30:00")
	holdElsewhere(t, c.store, backends.Request{Key: "k", Holder: berlin, Slots: 2, Attempts: 1, RunID: "2026-10-10T00:00:00Z", Schedule: twoLocal, Zone: berlin})
	c.at("10 02:00:01").in(utc, twoLocal, payment+" --slots 2").wantRefusal(t, codeSkipped, utc, berlin)
}

// The exceptions for a scheduler in the twin's zone do not apply to a move between zones.
func TestAMoveBetweenZonesKeepsItsOwnRules(t *testing.T) {
	for _, options := range []string{"", "--catch-up 7d"} {
		c := newCalendar(t)
		c.at("09 00:00:01").in(berlin, twoLocal, payment).want(t, 0)

		job := core.InstalledJob{Key: "k", Schedule: twoLocal, Zone: utc, Attempts: 1, Changed: true, MayMove: true,
			Previous: []core.ZonedSchedule{{Schedule: twoLocal, Zone: berlin}}}
		testutil.Check(t, c.store.Open().Expect(t.Context(), []core.InstalledJob{job}))

		c.at("10 00:00:01").in(utc, twoLocal, payment+" "+options).wantDays(t, "").want(t, codeDone, "the job has moved")
		c.lockrun("check").want(t, 0)
	}
}
