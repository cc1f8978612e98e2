package schedule

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// Parse rejects a systemd calendar expression and suggests a cron expression. The suggestion must
// have the same ticks as systemd computes for the original.
func TestSuggestedCronExpressionsMatchSystemd(t *testing.T) {
	tier.Only(t, tier.Tools)
	testserver.Need(t, "systemd-analyze")

	for _, calendar := range []string{
		"minutely", "hourly", "daily", "Daily", "weekly", "monthly", "quarterly", "semiannually", "semi-annually", "yearly", "annually",
		"daily Europe/Berlin", "*:0/15", "*:*", "*:*:0/20", "0/6:00", "8..18/2:30", "06,18:00", "*-*-* *:00:00", "*-*-* 4:05:30 UTC",
		"Mon", "Sat,Sun", "Monday 03:00", "Mon, 03:00", "Mon-Fri 09:00", "Fri..Sun 23:00", "Mon..Wed,Sat *-*-* 01:00", "Sun *-*-*",
		"*-*-01", "*-01,07-01", "*-*-1/2 05:00", "*-1/3-15 05:00", "12-25 08:00", "*-02-29", "Fri *-*-13", "Sat *-*-1..7 18:00",
		"*-*~01 23:00", "*-02~03", "*-*~1,3", "Mon *-05~07/1", "Fri *-*~1..7 17:00", "Mon..Fri *-*~01",
	} {
		_, err := Parse(calendar)
		advice := regexp.MustCompile(`OnCalendar; write '(.*)'$`).FindStringSubmatch(err.Error())
		if advice == nil {
			t.Errorf("%s: got error %v, want a suggested cron expression", calendar, err)
			continue
		}

		s, err := ParseIn(advice[1], "UTC")
		if err != nil {
			t.Fatalf("%s: %v", calendar, err)
		}

		last := at(t, "2026-01-01T00:00:00Z")
		for _, want := range systemdTicks(t, calendar, last) {
			if got := s.After(last); !got.Equal(want) {
				t.Errorf("%s as %s: After(%v) = %v, want %v", calendar, advice[1], last, got, want)
				break
			}
			last = want
		}
	}
}

func systemdTicks(t *testing.T, calendar string, after time.Time) (ticks []time.Time) {
	cmd := exec.Command("systemd-analyze", "calendar", "--iterations=20", "--base-time="+after.Format(time.DateTime), calendar)
	cmd.Env = []string{"TZ=UTC"}

	out, err := cmd.CombinedOutput()
	for _, text := range regexp.MustCompile(`(?m)^ *(?:Next elapse|Iter\S* #\d+): \w+ (.*) UTC$`).FindAllStringSubmatch(string(out), -1) {
		ticks = append(ticks, at(t, strings.Replace(text[1], " ", "T", 1)+"Z"))
	}

	if err != nil || len(ticks) != 20 {
		t.Fatalf("%s: %v: %s", calendar, err, out)
	}
	return ticks
}
