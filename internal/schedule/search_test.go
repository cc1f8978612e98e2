package schedule

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// A search skips most minutes, so compare it with a scan of every minute around a clock change.
func TestSearchSkipsNoTick(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(values ...any) any { return values[random.IntN(len(values))] }

	for zone, change := range map[string]string{
		"Europe/Berlin":       "2026-03-29T01:00:00Z",
		"America/New_York":    "2026-11-01T06:00:00Z",
		"America/Havana":      "2026-11-01T05:00:00Z", // repeats the first hour of a month
		"America/Santiago":    "2026-04-05T03:00:00Z", // returns to the previous day
		"Australia/Lord_Howe": "2026-10-03T15:30:00Z",
		"Pacific/Apia":        "2011-12-30T10:00:00Z", // skips a day
	} {
		for range 40 {
			wall := at(t, change).Add(-time.Minute).In(testutil.Must(time.LoadLocation(zone)))
			expr := fmt.Sprintln(pick(0, 15, 59, "*/20"), pick("*", 0, 2, 23, wall.Hour()),
				pick("*", "L", wall.Day(), wall.Day()+1), pick("*", int(wall.Month())), "*")
			s := testutil.Must(ParseIn(expr, zone))

			first, last := wall.Add(-5*day), wall.Add(5*day)
			var ticks []time.Time
			for minute := first; minute.Before(last); minute = minute.Add(time.Minute) {
				if s.Has(minute) {
					ticks = append(ticks, minute)
				}
			}

			forward, backward := s.After(first.Add(-time.Second)), s.Before(last.Add(-time.Second))
			for i, tick := range ticks {
				if mirrored := ticks[len(ticks)-1-i]; !forward.Equal(tick) || !backward.Equal(mirrored) {
					t.Fatalf("%q in %s: found %v and %v, want %v and %v", expr, zone, forward, backward, tick, mirrored)
				}
				forward, backward = s.After(forward), s.Before(backward.Add(-time.Second))
			}
			if forward.Before(last) || !backward.Before(first) {
				t.Errorf("%q in %s: found %v and %v, of which one is no tick", expr, zone, forward, backward)
			}
		}
	}
}
