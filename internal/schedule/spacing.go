package schedule

import "time"

// ShortestTwoIntervals returns the shortest time from a tick to the next tick but one, or an hour if
// that is shorter. It ignores clock changes, and the seconds field, which crontabs lack.
func (s *Schedule) ShortestTwoIntervals() time.Duration {
	end := time.Hour
	if s.hasAdjacentHours() {
		end = 2 * time.Hour
	}

	// Every hour with ticks has them at the same offsets, so two hours contain every case.
	shortest, last, beforeLast := time.Hour, -time.Hour, -time.Hour
	for minute := time.Duration(0); minute < end; minute += time.Minute {
		if s.minute.has(int(minute % time.Hour / time.Minute)) {
			shortest, last, beforeLast = min(shortest, minute-beforeLast), minute, last
		}
	}
	return shortest
}

// hasAdjacentHours reports whether two consecutive hours have ticks. Like Meets, it checks only the
// days of one leap year.
func (s *Schedule) hasAdjacentHours() bool {
	const year = 2028

	if s.hour&(s.hour>>1) != 0 {
		return true
	}
	if !s.hour.has(23) || !s.hour.has(0) {
		return false
	}

	for wall := time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC); wall.Year() == year; wall = wall.Add(day) {
		if s.mismatch(wall) < day && s.mismatch(wall.Add(day)) < day {
			return true
		}
	}
	return false
}
