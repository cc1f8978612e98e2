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

// TickOf returns the run id of a run that starts at now: its tick, formatted as RFC 3339 in UTC.
func TickOf(expr string, now time.Time) (string, error) {
	s, err := Parse(expr)
	if err != nil {
		return "", err
	}
	return s.Tick(now).UTC().Format(time.RFC3339), nil
}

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

// search steps through the minutes until it finds a tick. It skips days and hours that do not
// match.
func (s *Schedule) search(from time.Time, step time.Duration) time.Time {
	// The rarest tick is February 29 on a given weekday. Its longest gap spans 2100, which is not a
	// leap year.
	const longestGap = 40 * 366 * day
	for t := from.Truncate(time.Minute).In(s.loc); t.Sub(from).Abs() < longestGap; t = t.Add(step) {
		if s.isTick(t) {
			return t
		}
		wall := wallClock(t)
		unit := max(s.mismatch(wall), time.Minute)
		skip := wall.Truncate(unit).Sub(wall) // to the first minute of the unit
		if step > 0 {
			skip += unit - time.Minute // or, going forward, to the last minute
		}
		if offset(t.Add(skip+step)) == offset(t) { // never skip a clock change
			t = t.Add(skip)
		}
	}
	return time.Time{}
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
