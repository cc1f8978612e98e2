package schedule

import (
	"testing"
	"time"
)

func TestCommonPeriod(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want Period
	}{
		{"*/2 * * * *", "0 3 * * *", NoPeriod},
		{"0 2,3 1 * *", "0 3 1 * *", NoPeriod},
		{"0 2 * * *", "0 3 * * mon", Day},
		{"0 2 * * sat,sun", "0 3 * * mon", Day},
		{"0 2 1,31 * *", "0 3 * * mon", Day},
		{"0 2 * * fri", "0 3 1 * *", Week},
		{"0 2 1,15 * *", "0 3 1 * *", Week},
		{"0 2 5 * *", "0 3 1 */3 *", Month},
		{"0 2 5 3 *", "@yearly", Year},
	} {
		if got := CommonPeriod(Recorded(c.a, "UTC"), Recorded(c.b, "UTC")); got != c.want {
			t.Errorf("%q and %q: period %d, want %d", c.a, c.b, got, c.want)
		}
	}
}

func TestSamePeriodUsesTheZoneAndISOWeeks(t *testing.T) {
	sunday := time.Date(2027, 1, 31, 20, 0, 0, 0, time.UTC) // Monday, February 1, in Tokyo
	saturday := sunday.Add(-day)

	for p, inUTC := range map[Period]bool{NoPeriod: false, Day: false, Week: true, Month: true} {
		if got := Recorded("@daily", "UTC").SamePeriod(p, saturday, sunday); got != inUTC {
			t.Errorf("period %d in UTC: got %t", p, got)
		}
		if Recorded("@daily", "Asia/Tokyo").SamePeriod(p, saturday, sunday) {
			t.Errorf("period %d is the same in Tokyo", p)
		}
	}
}
