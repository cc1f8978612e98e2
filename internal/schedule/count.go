package schedule

import (
	"math/bits"
	"time"
)

// Has reports whether t is a tick.
func (s *Schedule) Has(t time.Time) bool {
	return t.Nanosecond() == 0 && s.second.has(t.UTC().Second()) && s.isTick(t.Truncate(time.Minute).In(s.loc))
}

// Count returns the number of ticks from first to last, inclusive. Its cost is proportional to the
// number of days, not of ticks.
func (s *Schedule) Count(first, last time.Time) (n int) {
	end := last.Truncate(time.Second).Add(time.Second)

	for t := first.Add(time.Second - 1).Truncate(time.Second).In(s.loc); t.Before(end); {
		ticks, unit := s.countUnit(t, end.Sub(t))
		n += ticks
		t = t.Add(unit)
	}

	return n
}

// countUnit counts the ticks in the largest wall-clock unit (day, hour, minute or second) that
// begins at t and is no longer than most.
func (s *Schedule) countUnit(t time.Time, most time.Duration) (ticks int, unit time.Duration) {
	wall := wallClock(t)
	fits := func(unit time.Duration) bool { return unit <= most && wall.Truncate(unit).Equal(wall) }
	// A clock change in the preceding day can move or suppress ticks; see isTick.
	steady := func(unit time.Duration) bool { return offset(t.Add(-day)) == offset(t.Add(unit)) }

	switch {
	case fits(day) && steady(day):
		return oneIf(s.mismatch(wall) < day) * s.hour.size() * s.minute.size() * s.second.size(), day
	case fits(time.Hour) && steady(time.Hour):
		return oneIf(s.mismatch(wall) < time.Hour) * s.minute.size() * s.second.size(), time.Hour
	case fits(time.Minute):
		return oneIf(s.isTick(t)) * s.second.size(), time.Minute
	}
	return oneIf(s.Has(t)), time.Second
}

func (s set) size() int { return bits.OnesCount64(uint64(s)) }

func oneIf(yes bool) int {
	if yes {
		return 1
	}
	return 0
}
