package schedule

import (
	"math/rand/v2"
	"testing"
	"time"
)

// Count and Has must agree with iterating over the ticks, including across daylight saving time
// changes of 30 or 60 minutes.
func TestCountAndHasMatchIteration(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))

	for _, expr := range []string{"*/7 * * * *", "30 2 * * *", "0,30 1-3 * * *", "15 * * * 0", "*/20 10 */2 * * *", "0 0 L * *"} {
		for _, zone := range []string{"UTC", "Europe/Berlin", "Australia/Lord_Howe", "America/Santiago"} {
			s := Recorded(expr, zone)

			for _, date := range []string{"2026-03-27", "2026-04-03", "2026-09-04", "2026-10-02", "2026-10-23"} {
				first, _ := time.Parse(time.DateOnly, date)
				first = first.Add(time.Duration(random.Int64N(int64(day))))
				last := first.Add(time.Duration(random.Int64N(int64(6 * day))))

				walked := 0
				for tick := s.After(first); !tick.After(last); tick = s.After(tick) {
					walked++
					if !s.Has(tick) || s.Has(tick.Add(time.Second)) || s.Has(tick.Add(time.Millisecond)) || s.Count(tick, tick) != 1 {
						t.Fatalf("%q in %s: Has or Count is wrong for the tick %v", expr, zone, tick)
					}
				}

				if got := s.Count(first, last); got != walked {
					t.Errorf("%q in %s from %v to %v: %d ticks, want %d", expr, zone, first, last, got, walked)
				}
			}
		}
	}
}
