package schedule

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

func TestTwins(t *testing.T) {
	for _, tc := range []struct {
		name, a, tickA, b, tickB string // the ticks are in UTC in 2027, whose 1 March is a Monday
		want                     bool
	}{
		{"the same day", "0 6 * * *", "03-01 06:00", "0 3 * * *", "03-01 03:00", true},
		{"the next day", "0 6 * * *", "03-01 06:00", "0 3 * * *", "03-02 03:00", false},
		{"half a day is a tie", "0 6 * * *", "03-01 06:00", "0 18 * * *", "03-01 18:00", true},
		{"a tie on another day", "0 6 * * *", "03-02 06:00", "0 18 * * *", "03-01 18:00", false},
		{"over half a day", "0 6 * * *", "03-01 06:00", "1 18 * * *", "03-01 18:01", false},
		{"across midnight", "30 23 * * *", "03-01 23:30", "30 0 * * *", "03-02 00:30", false},
		{"nearest for only one", "0 6 * * *", "03-05 06:00", "0 20 * * 1-5", "03-05 20:00", false},
		{"daily and on working days", "0 6 * * *", "03-05 06:00", "0 9 * * 1-5", "03-05 09:00", true},
		{"the same week", "0 6 * * mon", "03-01 06:00", "0 6 * * thu", "03-04 06:00", true},
		{"over half a week", "0 6 * * mon", "03-01 06:00", "0 6 * * fri", "03-05 06:00", false},
		{"Sunday and Monday", "0 6 * * sun", "03-07 06:00", "0 6 * * mon", "03-08 06:00", false},
		{"the same month", "0 6 1 * *", "03-01 06:00", "0 6 10 * *", "03-10 06:00", true},
		{"the 28th and the 1st", "0 6 28 * *", "02-28 06:00", "0 6 1 * *", "03-01 06:00", false},
		{"yearly, on another date", "0 9 2 3 *", "03-02 09:00", "0 9 6 4 *", "04-06 09:00", false},
		{"yearly, at another hour", "0 9 2 3 *", "03-02 09:00", "0 17 2 3 *", "03-02 17:00", true},
		{"one of two dates changes", "0 3 1,15 * *", "03-15 03:00", "0 3 1,16 * *", "03-16 03:00", true},
		{"two dates become a weekday", "0 3 1,15 * *", "03-15 03:00", "0 3 * * 4", "03-18 03:00", false},
		{"two dates become three", "0 3 1,15 * *", "03-15 03:00", "0 3 1,10,20 * *", "03-20 03:00", false},
		{"twice a month, in one week", "0 6 1,15 * *", "03-15 06:00", "0 6 2,16 * *", "03-16 06:00", true},
		{"twice a month, in two weeks", "0 6 1,15 * *", "08-15 06:00", "0 6 2,16 * *", "08-16 06:00", false},
		{"daily and weekly", "0 6 * * *", "03-01 06:00", "0 7 * * mon", "03-01 07:00", false},
		{"hourly", "0 * * * *", "03-01 06:00", "5 * * * *", "03-01 06:05", false},
		{"not a tick", "0 6 * * *", "03-01 05:00", "0 3 * * *", "03-01 03:00", false},
		{"the same date in each zone", "0 6 * * *", "03-02 06:00", "CRON_TZ=Asia/Tokyo 0 6 * * *", "03-01 21:00", true},
		{"the same date only in UTC", "0 20 * * *", "03-01 20:00", "CRON_TZ=Asia/Tokyo 0 6 * * *", "03-01 21:00", false},
	} {
		tickA, errA := time.Parse("2006-01-02 15:04", "2027-"+tc.tickA)
		tickB, errB := time.Parse("2006-01-02 15:04", "2027-"+tc.tickB)
		if got := Twins(Recorded(tc.a, "UTC"), tickA, Recorded(tc.b, "UTC"), tickB); got != tc.want || errA != nil || errB != nil {
			t.Errorf("%s: got %t (%v, %v)", tc.name, got, errA, errB)
		}
	}
}

func TestTwinsAreSymmetricAndUnique(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	zones := []string{"UTC", "Europe/Berlin", "America/Los_Angeles", "Pacific/Auckland", "Asia/Kolkata"}

	generate := func(kind int) *Schedule {
		date, weekday := 1+random.IntN(14), random.IntN(7)
		days := []string{"* * *", "* * 1-5", fmt.Sprint("* * ", weekday), fmt.Sprintf("%d,%d * *", date, date+14),
			fmt.Sprint(2*date, " * *"), fmt.Sprint(date, " ", 1+random.IntN(12), " *")}

		return Recorded(fmt.Sprint(30*random.IntN(2), " ", random.IntN(24), " ", days[kind%len(days)]), zones[random.IntN(len(zones))])
	}

	found := 0
	for kind := range 2000 {
		a, b := generate(kind), generate(kind+random.IntN(2))
		tickA := a.After(time.Date(2027, 1, 1, random.IntN(365*24), 0, 0, 0, time.UTC))

		twins := 0
		for _, tickB := range []time.Time{b.Before(b.Before(tickA).Add(-time.Second)), b.Before(tickA), b.After(tickA), b.After(b.After(tickA))} {
			got := Twins(a, tickA, b, tickB)
			if twins += oneIf(got); got != Twins(b, tickB, a, tickA) || twins > 1 {
				t.Fatalf("%s and %s: got %t in one order only, or a second twin", tickA, tickB, got)
			}
		}
		found += twins
	}

	if found < 200 {
		t.Errorf("only %d pairs are twins", found)
	}
}
