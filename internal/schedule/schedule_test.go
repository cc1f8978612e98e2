package schedule

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func at(t testing.TB, s string) time.Time {
	t.Helper()
	v, err := time.Parse(time.RFC3339, s)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestTickOf(t *testing.T) {
	const berlin = "CRON_TZ=Europe/Berlin "
	for _, c := range []struct{ expr, now, want string }{
		// A run that starts less than a minute early belongs to the upcoming tick. Any earlier run,
		// such as a manual rerun, belongs to the previous tick.
		{"CRON_TZ=UTC 0 1 * * *", "2026-11-30T00:59:00Z", "2026-11-29T01:00:00Z"},
		{"CRON_TZ=UTC 0 1 * * *", "2026-11-30T00:59:01Z", "2026-11-30T01:00:00Z"},
		{"CRON_TZ=UTC 0 1 * * *", "2026-11-30T01:00:00Z", "2026-11-30T01:00:00Z"},
		{"CRON_TZ=UTC 0 1 * * *", "2026-11-30T01:03:59Z", "2026-11-30T01:00:00Z"},
		{"CRON_TZ=UTC 0 1 * * *", "2026-11-30T16:30:00Z", "2026-11-30T01:00:00Z"},
		{"CRON_TZ=UTC */5 * * * *", "2026-11-30T10:07:00Z", "2026-11-30T10:05:00Z"},
		{"CRON_TZ=UTC */5 * * * *", "2026-11-30T10:08:55Z", "2026-11-30T10:05:00Z"},
		{"CRON_TZ=UTC */5 * * * *", "2026-11-30T10:09:01Z", "2026-11-30T10:10:00Z"},
		{"CRON_TZ=UTC * * * * *", "2026-11-30T10:07:45Z", "2026-11-30T10:07:00Z"}, // the margin is at most 1/4 of the interval
		{"CRON_TZ=UTC * * * * *", "2026-11-30T10:07:46Z", "2026-11-30T10:08:00Z"},
		{"CRON_TZ=UTC @daily", "2026-11-30T23:58:00Z", "2026-11-30T00:00:00Z"},
		{"CRON_TZ=UTC @hourly", "2026-11-30T23:20:00Z", "2026-11-30T23:00:00Z"},
		{"CRON_TZ=UTC @yearly", "2026-11-30T00:00:00Z", "2026-01-01T00:00:00Z"},
		{"CRON_TZ=UTC 30 6 * jan-mar mon-fri", "2026-11-30T00:00:00Z", "2026-03-31T06:30:00Z"},
		{"CRON_TZ=UTC 0 0 29 2 *", "2101-06-01T00:00:00Z", "2096-02-29T00:00:00Z"},
		{"CRON_TZ=UTC 0 0 29 2 *", "2099-06-01T00:00:00Z", "2096-02-29T00:00:00Z"},
		{"CRON_TZ=UTC 0 12 * * 7", "2026-11-30T00:00:00Z", "2026-11-29T12:00:00Z"},
		// As in cron, if both the day of the month and the day of the week are restricted, either
		// may match.
		{"CRON_TZ=UTC 0 12 13 * 5", "2026-11-06T12:30:00Z", "2026-11-06T12:00:00Z"},
		{"CRON_TZ=UTC 0 12 15 * 5", "2026-11-15T13:00:00Z", "2026-11-15T12:00:00Z"},
		{"CRON_TZ=UTC 0 12 */2 * 5", "2026-11-14T11:00:00Z", "2026-11-13T12:00:00Z"}, // with a star, both must match

		// Time zones, in winter and in summer.
		{berlin + "0 6 * * *", "2026-01-15T05:10:00Z", "2026-01-15T05:00:00Z"},
		{berlin + "0 6 * * *", "2026-07-15T04:10:00Z", "2026-07-15T04:00:00Z"},
		{"CRON_TZ=Asia/Kolkata 0 0 * * *", "2026-07-14T18:31:00Z", "2026-07-14T18:30:00Z"},

		// On 2026-03-29 at 01:00Z, Berlin's clocks go from 02:00 to 03:00. A job with a fixed time
		// in the skipped hour is due immediately after the change, whether the run starts before or
		// after it.
		{berlin + "30 2 * * *", "2026-03-29T00:59:30Z", "2026-03-29T01:00:00Z"},
		{berlin + "30 2 * * *", "2026-03-29T01:00:00Z", "2026-03-29T01:00:00Z"},
		{berlin + "30 2 * * *", "2026-03-29T01:29:00Z", "2026-03-29T01:00:00Z"},
		{berlin + "30 2 * * *", "2026-03-29T01:31:00Z", "2026-03-29T01:00:00Z"},
		{berlin + "30 2 * * *", "2026-03-28T01:31:00Z", "2026-03-28T01:30:00Z"},
		{berlin + "30 2 * * *", "2026-03-30T00:31:00Z", "2026-03-30T00:30:00Z"},
		// A schedule with a star in its time has no tick for the skipped hour: 03:00 follows 01:45.
		{berlin + "*/15 * * * *", "2026-03-29T00:46:00Z", "2026-03-29T00:45:00Z"},
		{berlin + "*/15 * * * *", "2026-03-29T00:59:30Z", "2026-03-29T01:00:00Z"},
		{berlin + "30 * * * *", "2026-03-29T01:29:30Z", "2026-03-29T01:30:00Z"},

		// On 2026-10-25 at 01:00Z, Berlin's clocks go from 03:00 back to 02:00. A job with a fixed
		// time in the repeated hour is due only the first time.
		{berlin + "30 2 * * *", "2026-10-25T00:31:00Z", "2026-10-25T00:30:00Z"},
		{berlin + "30 2 * * *", "2026-10-25T01:31:00Z", "2026-10-25T00:30:00Z"},
		{berlin + "30 * * * *", "2026-10-25T01:29:30Z", "2026-10-25T01:30:00Z"},
		{berlin + "30 * * * *", "2026-10-25T00:29:30Z", "2026-10-25T00:30:00Z"},
		// A skipped midnight: Cairo goes from 00:00 to 01:00 on 2026-04-24, at 2026-04-23T22:00Z.
		{"CRON_TZ=Africa/Cairo 0 0 * * *", "2026-04-23T22:10:00Z", "2026-04-23T22:00:00Z"},
		// A 30-minute change: Lord Howe Island goes from 02:00 to 02:30 on 2026-10-04, at
		// 2026-10-03T15:30Z.
		{"CRON_TZ=Australia/Lord_Howe 15 2 * * *", "2026-10-03T15:31:00Z", "2026-10-03T15:30:00Z"},
		// A skipped day: Samoa went from 29 to 31 December 2011, at 10:00Z.
		{"CRON_TZ=Pacific/Apia 0 12 30 12 *", "2011-12-30T11:00:00Z", "2011-12-30T10:00:00Z"},
	} {
		got, err := runIDOf(c.expr, at(t, c.now))
		if err != nil || got != c.want {
			t.Errorf("%s at %s: %s, %v; want %s", c.expr, c.now, got, err, c.want)
		}
	}
}

// Hosts must agree on the tick regardless of when they compute it, even around daylight saving time
// changes.
func TestTicksDoNotDependOnTheStartingPoint(t *testing.T) {
	for _, expr := range []string{"CRON_TZ=Europe/Berlin 30 2 * * *", "CRON_TZ=America/New_York 15,45 1-3 * * *", "CRON_TZ=Africa/Cairo 0 0 * * *",
		"CRON_TZ=Australia/Lord_Howe */20 * * * *"} {
		s, err := Parse(expr)
		if err != nil {
			t.Fatal(err)
		}
		for _, around := range []string{"2026-03-08", "2026-03-29", "2026-04-05", "2026-04-24", "2026-10-04", "2026-10-25", "2026-10-30", "2026-11-01"} {
			tick := s.After(at(t, around+"T00:00:00Z").Add(-24 * time.Hour))
			for range 60 {
				next := s.After(tick)
				if !next.After(tick) || !s.Before(next).Equal(next) || !s.Before(next.Add(-time.Second)).Equal(tick) {
					t.Fatalf("%s: the tick after %v is %v, but the tick before that is %v", expr, tick, next, s.Before(next.Add(-time.Second)))
				}
				early := min(time.Minute, next.Sub(tick)/4)
				for now, want := range map[time.Time]time.Time{tick: tick, tick.Add(time.Second): tick, next.Add(-early): tick, next.Add(time.Second - early): next} {
					if got := s.Tick(now); !got.Equal(want) {
						t.Fatalf("%s at %v: %v, want %v", expr, now, got, want)
					}
				}
				tick = next
			}
		}
	}
}

func TestParseRejectsInvalidSchedules(t *testing.T) {
	for expr, why := range map[string]string{
		"": "not a cron expression", "every day": "not a cron expression", "* * * *": "not a cron expression", "* * * * * * *": "not a cron expression",
		"61 * * * *": "not a cron expression", "* * * * 8": "not a cron expression", "@every 5m": "uses @every, which fires at different times", "@reboot": "has no scheduled times",
		"CRON_TZ=Mars/Base * * * * *": "Mars/Base", "TZ=": "not a cron expression", "TZ=0": "not a cron expression", "CRON_TZ= * * * * *": "not a cron expression",
		"CRON_TZ=../../etc/passwd * * * * *": "not a cron expression", "0 0 31 2 *": "never matches; check the day", "H * * * *": "not a cron expression",
		"*/0 * * * *": "not a cron expression", "5-1/0 * * * *": "not a cron expression", "* * * foo *": "not a cron expression",
	} {
		if _, err := Parse(expr); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%q: %v", expr, err)
		}
	}
}

func TestScheduleErrorsNameTheField(t *testing.T) {
	for expr, why := range map[string]string{
		"5-1 * * * *":                  `minute: the range "5-1" is reversed`,
		"* * * * fri-mon":              `day of the week: the range "fri-mon" is reversed`,
		"1,2,,3 * * * *":               `minute: "" is not between 0 and 59`,
		"* 1, * * *":                   `hour: "" is not between 0 and 23`,
		"* * +5 * *":                   `day of the month: "+5" is not between 1 and 31`,
		"* * * 13 *":                   `month: "13" is not between 1 and 12`,
		"*/x * * * *":                  `minute: the step "x" is not a positive number`,
		"1-2-3 * * * *":                `minute: "2-3" is not between 0 and 59`,
		"1/2/3 * * * *":                `minute: the step "2/3" is not a positive number`,
		"99999999999999999999 * * * *": `minute: "99999999999999999999" is not between 0 and 59`,
		"* * * *":                      "it has 4 fields instead of five",
		"@nightly":                     `"@nightly" is not one of @annually`,
		"CRON_TZ=Mars/Base 1 * * * *":  `the time zone "Mars/Base" is unknown`,
		"ZONE=UTC 1 * * * *":           `"ZONE=UTC" does not have the form CRON_TZ=ZONE`,
	} {
		_, err := Parse(expr)
		if err == nil || !strings.HasPrefix(err.Error(), "is not a cron expression: "+why) || !strings.Contains(err.Error(), "; ") {
			t.Errorf("%q: %v", expr, err)
		}
	}
	for _, expr := range []string{"*/59 * * * *", "5/15 * * * *", "0-59/1,7 0 1 JAN-feb,12 sun,7", "? 0 ? * 5-7", "TZ=UTC @weekly", "CRON_TZ=UTC 1,2,3 * * * *"} {
		if _, err := Parse(expr); err != nil {
			t.Errorf("%q: %v", expr, err)
		}
	}
}

func FuzzSchedule(f *testing.F) {
	for _, s := range []string{"0 1 * * *", "@daily", "CRON_TZ=Europe/Berlin 30 2 * * 1-5", "TZ=0", "*/7 1-3,5 ? jan *", "22-2 * * * fri-mon", "59/1 0 31 2 1"} {
		f.Add(s, int64(1_800_000_000))
	}
	for _, s := range []string{"*/20 0 1 LW,L-2,3W * ?", "0 0 * * 5L,1#5", "TZ=CST-8 @daily", "Mon *-*-1 4:00", "0 0 ? * 2 *"} {
		f.Add(s, int64(1_800_000_007))
	}

	f.Fuzz(func(t *testing.T, expr string, unix int64) {
		now := time.Unix(unix%(1<<36), 0)
		id, err := runIDOf(expr, now)
		if err != nil {
			return
		}
		tick := at(t, id)
		if again, err := runIDOf(expr, tick); err != nil || again != id {
			t.Errorf("%q: the tick of %s is %s, %v", expr, id, again, err)
		}
	})
}

// Go treats an unknown time zone as UTC, so hosts would compute different run ids.
func TestUnknownLocalZoneIsRejected(t *testing.T) {
	if _, err := time.LoadLocation("Europe/Berlin"); err != nil {
		testserver.Missing(t, "the time zone database is missing")
	}
	for _, tz := range []string{"Mars/Olympus", "CET-1CEST,M3", "/nonexistent/zone", "/etc/hostname", ":Mars/Olympus"} {
		t.Setenv("TZ", tz)
		if _, err := Parse("0 1 * * *"); err == nil || !strings.Contains(err.Error(), "set TZ to a name") {
			t.Errorf("TZ=%s: %v", tz, err)
		}
		if _, err := Parse("CRON_TZ=UTC 0 1 * * *"); err != nil {
			t.Errorf("TZ=%s, with CRON_TZ in the schedule: %v", tz, err)
		}
	}
	for _, tz := range []string{"", "UTC", "Europe/Berlin", ":Europe/Berlin", "/usr/share/zoneinfo/Europe/Berlin"} {
		t.Setenv("TZ", tz)
		if _, err := Parse("0 1 * * *"); err != nil {
			t.Errorf("TZ=%s: %v", tz, err)
		}
	}
}

func TestMeets(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want bool
	}{
		{"0 2 * * *", "*/15 * * * *", true},
		{"0 2 13 * *", "0 2 * * fri", true},
		{"0 2 29 2 *", "0 2 L * *", true},
		{"0 2 * * *", "1 2 * * *", false},
		{"0 2 * * *", "0 3 * * *", false},
		{"0 2 * * mon", "0 2 * * tue", false},
		{"0 2 * 1 *", "0 2 * 2 *", false},
	} {
		a, errA := ParseIn(c.a, "UTC")
		b, errB := ParseIn(c.b, "UTC")
		if errA != nil || errB != nil || a.Meets(b) != c.want {
			t.Errorf("%s and %s: want %t; %v, %v", c.a, c.b, c.want, errA, errB)
		}
	}
}

// runIDOf returns the run id of a run that starts at now: its tick, formatted as RFC 3339 in UTC.
func runIDOf(expr string, now time.Time) (string, error) {
	s, err := Parse(expr)
	if err != nil {
		return "", err
	}
	return s.Tick(now).UTC().Format(time.RFC3339), nil
}
