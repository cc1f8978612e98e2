package schedule

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestShortestTwoIntervals(t *testing.T) {
	for expr, want := range map[string]time.Duration{
		"* * * * *": 2 * time.Minute, "*/5 * * * *": 10 * time.Minute, "*/7 * * * *": 11 * time.Minute, "*/7 3 * * *": 14 * time.Minute,
		"0,5 2 * * *": time.Hour, "*/30 * * * *": time.Hour, "@hourly": time.Hour, "@yearly": time.Hour, "0-2 0 29 2 *": 2 * time.Minute,
		"0,1,59 0,23 * * *": 2 * time.Minute, "0,1,59 0,23 * * mon": 59 * time.Minute, "0,1,59 0,23 1,31 1,12 *": 2 * time.Minute,
	} {
		s, err := ParseIn(expr, "UTC")
		testutil.Check(t, err)

		if got := s.ShortestTwoIntervals(); got != want {
			t.Errorf("%s: got %v, want %v", expr, got, want)
		}
	}
}

func TestShortestTwoIntervalsMatchesTheTicks(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	hour := func() int { return (22 + random.IntN(5)) % 24 }

	for range 300 {
		expr := fmt.Sprintf("%d,%d,%d %d,%d * * %d,%d", random.IntN(60), random.IntN(60), random.IntN(60), hour(), hour(), random.IntN(7), random.IntN(7))
		s, err := ParseIn(expr, "UTC")
		testutil.Check(t, err)

		want, start := time.Hour, time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
		for tick := s.After(start); tick.Sub(start) < 8*day; tick = s.After(tick) {
			want = min(want, s.After(s.After(tick)).Sub(tick))
		}
		if got := s.ShortestTwoIntervals(); got != want {
			t.Errorf("%s: got %v, want %v", expr, got, want)
		}
	}
}
