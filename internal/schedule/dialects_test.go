package schedule

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// 2026 starts on a Thursday.
func TestFirstTicksOfTheYear(t *testing.T) {
	for expr, want := range map[string]string{
		"*/60 */24 * * *":    "2026-01-02T00:00:00 2026-01-03T00:00:00",
		"0 0 1 * * ?":        "2026-01-01T01:00:00 2026-01-02T01:00:00",
		"10,40 */2 * * * *":  "2026-01-01T00:00:10 2026-01-01T00:00:40 2026-01-01T00:02:10",
		"0 0 0 13 * FRI":     "2026-02-13T00:00:00 2026-03-13T00:00:00 2026-11-13T00:00:00",
		"0 0 0 * * */2":      "2026-01-02T00:00:00 2026-01-04T00:00:00 2026-01-05T00:00:00",
		"0 0 * * SAT-SUN":    "2026-01-03T00:00:00 2026-01-04T00:00:00 2026-01-10T00:00:00",
		"0 0 L * *":          "2026-01-31T00:00:00 2026-02-28T00:00:00",
		"0 0 L-3 * *":        "2026-01-28T00:00:00 2026-02-25T00:00:00",
		"0 0 LW 1,3,5 *":     "2026-01-30T00:00:00 2026-03-31T00:00:00 2026-05-29T00:00:00",
		"0 0 15W 1,2,8 *":    "2026-01-15T00:00:00 2026-02-16T00:00:00 2026-08-14T00:00:00",
		"0 0 1W august *":    "2026-08-03T00:00:00",
		"0 0 * * SUN#1,FRIL": "2026-01-04T00:00:00 2026-01-30T00:00:00 2026-02-01T00:00:00",
		"0 0 * 2 MON#5":      "2044-02-29T00:00:00",
		"TZ=CST-8 0 9 * * *": "2026-01-01T01:00:00",
	} {
		s, err := ParseIn(expr, "UTC")
		if err != nil {
			t.Fatalf("%s: %v", expr, err)
		}

		last := at(t, "2026-01-01T00:00:00Z")
		for i, text := range strings.Fields(want) {
			tick := at(t, text+"Z")
			if got := s.After(last); !got.Equal(tick) {
				t.Errorf("%s: got %v, want %v", expr, got, tick)
			}
			if got := s.Before(tick.Add(-time.Millisecond)); i > 0 && !got.Equal(last) {
				t.Errorf("%s: wrong tick before %v: got %v", expr, tick, got)
			}
			last = tick
		}
	}
}

func TestParseErrorsSuggestACorrection(t *testing.T) {
	for expr, want := range map[string]string{
		"*-*-* 04:00:00":       "OnCalendar; write '0 4 * * *'",
		"Mon..Fri 09:30":       "'30 9 * * Mon-Fri'",
		"Sat *-*-1..7 18:00":   "'0 0 18 1-7 * Sat'",
		"daily":                "'@daily'",
		"0 15 10 ? * 6#3 *":    "'0 15 10 ? * FRI#3'",
		"cron(0 9 ? * 2-6 *)":  "'0 9 ? * MON-FRI'",
		"0 12 * * ? *":         "'0 12 * * ?'",
		"@every 5m":            "'*/5 * * * *'",
		"0 22-2 * * *":         "22-23,0-2",
		`"0 1 * * 2"`:          "'0 1 * * 2'",
		"CRON_TZ=UTC+8 @daily": "sign of the UTC offset",

		"CRON_TZ=Asia/Tokyo 0 15 10 ? * 6#3 *": "'CRON_TZ=Asia/Tokyo 0 15 10 ? * FRI#3'",
		"TZ=Asia/Tokyo Mon 09:30":              "'TZ=Asia/Tokyo 30 9 * * Mon'",
		"*-*-* 04:00:00 Europe/Berlin":         "'CRON_TZ=Europe/Berlin 0 4 * * *'",
		"OnCalendar=*-*-* 04:00:00 UTC":        "'CRON_TZ=UTC 0 4 * * *'",
		"OnCalendar=quarterly":                 "'0 0 1 */3 *'",
		`"CRON_TZ=UTC 0 1 * * 2"`:              "'CRON_TZ=UTC 0 1 * * 2'",
	} {
		if _, err := Parse(expr); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", expr, err, want)
		}
	}
}

func TestSame(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"@weekly", "CRON_TZ=Asia/Tokyo 00 0 * * 7"}: true,
		{"0 0 1 * * ?", "0 1 * * *"}:                 true,
		{"0 0 0 * * SUN-SUN", "@daily"}:              true,
		{"0 0 5 * 0-6", "@daily"}:                    true,
		{"0 0 13 * 5", "0 0 0 13 * 5"}:               false,
		{"0 1 * * *", "0 2 * * *"}:                   false,
		{"", "@daily"}:                               false,
	} {
		if Same(pair[0], pair[1]) != want {
			t.Errorf("%q: want %v", pair, want)
		}
	}
}

func TestSameZone(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"Etc/UTC", "UTC0"}:                            true,
		{"Europe/Paris", "CET-1CEST,M3.5.0,M10.5.0/3"}: true,
		{"Europe/London", "UTC"}:                       false,
		{"Mars/Base", "UTC"}:                           false,
	} {
		if SameZone(pair[0], pair[1]) != want {
			t.Errorf("%q: want %v", pair, want)
		}
	}
}

func TestHostWithAPOSIXRule(t *testing.T) {
	t.Setenv("TZ", "CST-8")

	s, err := Parse("@daily")
	if err != nil || !SameZone(s.Zone(), "Asia/Shanghai") {
		t.Errorf("got %v, %v", s, err)
	}
}

func TestNameOfAZoneFile(t *testing.T) {
	const tokyo = "/usr/share/zoneinfo/Asia/Tokyo"
	data, err := os.ReadFile(tokyo)
	if err != nil {
		testserver.Missing(t, "the time zone database is missing")
	}

	dir := t.TempDir()
	for _, err := range []error{
		os.Symlink(tokyo, dir+"/link"),
		os.WriteFile(dir+"/copy", data, 0o600),
		os.Mkdir(dir+"/zoneinfo", 0o700),
		os.WriteFile(dir+"/zoneinfo/UTC", data, 0o600),
		os.Symlink("zoneinfo/UTC", dir+"/mounted"),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}

	for file, want := range map[string]string{"link": "Asia/Tokyo", "copy": "JST-9", "mounted": "JST-9", "none": "UTC"} {
		if got := nameOfFile(filepath.Join(dir, file)); got != want {
			t.Errorf("%s: got %q, want %q", file, got, want)
		}
	}
}
