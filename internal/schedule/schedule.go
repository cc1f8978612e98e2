// Package schedule parses cron expressions and computes their ticks, the times at which they fire.
// The run id of a scheduled run is its tick.
package schedule

import "time"

// Schedule is a parsed cron expression.
type Schedule struct {
	times
	loc   *time.Location
	fixed bool // neither minute nor hour starts with *
}

// times is the set of wall-clock times that an expression selects.
type times struct {
	second, minute, hour, month set
	days                        days
}

const day = 24 * time.Hour

// RetryCaution precedes all advice to rerun a tick, even today's, because mail may be read later.
const RetryCaution = "if the job takes its date from the clock, a retry on a later day processes the wrong date"

// Tick returns the tick of a run that starts at now. This is normally the latest past tick, so that
// a manual rerun retries the previous run. If the next tick is imminent, Tick returns the next tick
// instead, because cron fires slightly early on some hosts.
func (s *Schedule) Tick(now time.Time) time.Time {
	last, next := s.Before(now), s.After(now)
	if last.IsZero() || !next.IsZero() && next.Sub(now) < min(time.Minute, next.Sub(last)/4) {
		return next
	}
	return last
}

// Before returns the last tick at or before now, or the zero time.
func (s *Schedule) Before(now time.Time) time.Time { return s.find(now, -time.Second) }

// After returns the first tick after now, or the zero time.
func (s *Schedule) After(now time.Time) time.Time { return s.find(now.Add(time.Second), time.Second) }

// AtMostDaily reports whether all ticks have the same wall-clock time.
func (s *Schedule) AtMostDaily() bool { return s.hour.size()*s.minute.size()*s.second.size() == 1 }

// SameDay reports whether a and b are on the same date in the schedule's time zone.
func (s *Schedule) SameDay(a, b time.Time) bool {
	return a.In(s.loc).Format(time.DateOnly) == b.In(s.loc).Format(time.DateOnly)
}

// Meets reports whether the two schedules have a wall-clock time in common. It checks only the days
// of one leap year.
func (s *Schedule) Meets(other *Schedule) bool {
	const year = 2028

	if s.second&other.second == 0 || s.minute&other.minute == 0 || s.hour&other.hour == 0 {
		return false
	}

	months := s.month & other.month
	for wall := time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC); wall.Year() == year; wall = wall.Add(day) {
		if months.has(int(wall.Month())) && s.days.match(wall) && other.days.match(wall) {
			return true
		}
	}
	return false
}

// find returns the nearest tick, searching forward if step is time.Second and backward if it is
// -time.Second.
func (s *Schedule) find(from time.Time, step time.Duration) time.Time {
	from = s.matchSecond(from.Truncate(time.Second), step)

	minute := s.search(from, 60*step)
	switch {
	case minute.IsZero():
		return minute
	case minute.Equal(from.Truncate(time.Minute)):
		return from.In(s.loc)
	case step < 0:
		return s.matchSecond(minute.Add(59*time.Second), step)
	}
	return s.matchSecond(minute, step)
}

func (s *Schedule) matchSecond(t time.Time, step time.Duration) time.Time {
	for !s.second.has(t.UTC().Second()) {
		t = t.Add(step)
	}
	return t
}

// longestGap exceeds the time between any two ticks. The rarest tick is February 29 on a given
// weekday, and its longest gap spans 2100, which is not a leap year.
const longestGap = 40 * 366 * day

// search returns the nearest minute that has a tick, starting with the minute of from. step is a
// minute, and is negative for a backward search.
func (s *Schedule) search(from time.Time, step time.Duration) time.Time {
	for t := from.Truncate(time.Minute).In(s.loc); t.Sub(from).Abs() < longestGap; t = t.Add(step * s.stride(t, step)) {
		if s.isTick(t) {
			return t
		}
	}
	return time.Time{}
}

// stride returns how many steps a search can advance from t without passing a tick. It consults the
// calendar first, because looking up a zone's offset is slow.
func (s *Schedule) stride(t time.Time, step time.Duration) time.Duration {
	const stepsPerDay = day / time.Minute
	sameOffset := func(steps time.Duration) bool { return offset(t.Add(steps*step)) == offset(t) }

	// A clock change shifts the wall clock by a day at most, so it only matters near either end.
	steps := s.toMatch(wallClock(t).Truncate(time.Minute), step).Abs() / time.Minute
	if steps > 3*stepsPerDay && sameOffset(stepsPerDay) {
		return steps - 2*stepsPerDay
	}

	// Cross a clock change with a single step, because isTick must see the first minute after it.
	steps = min(steps, stepsPerDay)
	for steps > 1 && !sameOffset(steps) {
		steps /= 2
	}
	return steps
}

// toMatch returns the distance from wall to the nearest other wall-clock minute that matches, in the
// direction of step. It gives up after longestGap.
func (s *Schedule) toMatch(wall time.Time, step time.Duration) time.Duration {
	direction := int(step / time.Minute)

	next := wall.Add(step)
	for next.Sub(wall).Abs() < longestGap {
		year, month, date := next.Date()
		hour, minute, _ := next.Clock()

		// Each case moves to the nearest time that its field allows. time.Date normalises a value
		// that is out of range, which carries the search into the adjacent unit.
		switch {
		case !s.month.has(int(month)):
			next = time.Date(year, time.Month(s.month.nearest(int(month), direction, months)), 1, 0, 0, 0, 0, time.UTC)
			if step < 0 {
				next = next.AddDate(0, 1, 0).Add(step)
			}
		case !s.days.match(next):
			next = edge(time.Date(year, month, date+direction, 0, 0, 0, 0, time.UTC), day, step)
		case !s.hour.has(hour):
			next = edge(time.Date(year, month, date, s.hour.nearest(hour, direction, hours), 0, 0, 0, time.UTC), time.Hour, step)
		case !s.minute.has(minute):
			next = next.Add(time.Duration(s.minute.nearest(minute, direction, sixty)-minute) * time.Minute)
		default:
			return next.Sub(wall)
		}
	}
	return longestGap
}

// edge returns the minute at which a search enters the unit that begins at start.
func edge(start time.Time, unit, step time.Duration) time.Time {
	if step < 0 {
		return start.Add(unit + step)
	}
	return start
}

// nearest returns the first member of s from n on in the given direction, or else the first value
// outside the range of f.
func (s set) nearest(n, direction int, f field) int {
	for f.min <= n && n <= f.max && !s.has(n) {
		n += direction
	}
	return n
}

// isTick reports whether cron starts the job in the minute t. A job with a wildcard hour or minute
// runs whenever the wall clock matches. A job at a fixed time runs exactly once when clocks change:
// immediately after a skipped hour, and only in the first occurrence of a repeated hour.
func (s *Schedule) isTick(t time.Time) bool {
	wall := wallClock(t)
	if !s.fixed {
		return s.mismatch(wall) == 0
	}
	for m, previous := wall, wallClock(t.Add(-time.Minute)); m.After(previous); m = m.Add(-time.Minute) {
		if s.mismatch(m) == 0 {
			setBack := offset(t.Add(-day)) - offset(t)
			repeated := setBack > 0 && wallClock(t.Add(-setBack)).Equal(wall)
			return !repeated
		}
	}
	return false
}

// mismatch returns the largest unit (day, hour or minute) in which wall does not match the
// schedule, or 0 if wall matches.
func (s *Schedule) mismatch(wall time.Time) time.Duration {
	switch {
	case !s.month.has(int(wall.Month())) || !s.days.match(wall):
		return day
	case !s.hour.has(wall.Hour()):
		return time.Hour
	case !s.minute.has(wall.Minute()):
		return time.Minute
	}
	return 0
}

// wallClock returns what a clock in t's zone shows, as a UTC time.
func wallClock(t time.Time) time.Time { return t.Add(offset(t)).UTC() }

func offset(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}
