package schedule

import (
	"sync"
	"time"
)

// Period is a unit of the calendar. Longer units compare greater.
type Period int

// A week is an ISO week, which begins on Monday.
const (
	NoPeriod Period = iota
	Day
	Week
	Month
	Year
)

// start returns the first day of the period that contains the wall-clock time.
func (p Period) start(wall time.Time) time.Time {
	year, month, date := wall.Date()

	switch p {
	case Week:
		date -= (int(wall.Weekday()) + 6) % 7
	case Month:
		date = 1
	case Year:
		month, date = time.January, 1
	}
	return time.Date(year, month, date, 0, 0, 0, 0, time.UTC)
}

// SamePeriod reports whether a and b are in the same period p in the schedule's time zone.
func (s *Schedule) SamePeriod(p Period, a, b time.Time) bool {
	return p != NoPeriod && p.start(a.In(s.loc)).Equal(p.start(b.In(s.loc)))
}

// periods caches the results of Period by times, because each takes a search of the calendar.
var periods sync.Map

// Period returns the longest period in which s fires at most once, or NoPeriod.
func (s *Schedule) Period() Period {
	p, known := periods.Load(s.times)
	if !known {
		p = CommonPeriod(s, s)
		periods.Store(s.times, p)
	}
	return p.(Period)
}

// CommonPeriod returns the longest period in which both a and b fire at most once, or NoPeriod.
func CommonPeriod(a, b *Schedule) (p Period) {
	for p = Year; p > NoPeriod && !(a.atMostOncePer(p) && b.atMostOncePer(p)); p-- {
	}
	return p
}

// atMostOncePer reports whether no period p has two ticks. It checks only four years.
func (s *Schedule) atMostOncePer(p Period) bool {
	const first, last = 2028, 2031

	if !s.AtMostDaily() {
		return false
	}

	var previous time.Time
	for wall := time.Date(first, 1, 1, 0, 0, 0, 0, time.UTC); p != Day && wall.Year() <= last; wall = wall.Add(day) {
		if s.mismatch(wall) >= day {
			continue
		}
		if p.start(wall).Equal(previous) {
			return false
		}
		previous = p.start(wall)
	}
	return true
}

// ByDates reports whether the schedule selects its days by date, regardless of the weekday.
func (s *Schedule) ByDates() bool { return s.days.ofWeek == everyDay.ofWeek && !s.days.either }

// MonthOf returns the month that contains t in the schedule's time zone.
func (s *Schedule) MonthOf(t time.Time) (year int, month time.Month) {
	year, month, _ = t.In(s.loc).Date()
	return year, month
}

// Month returns the first and the last second of a month in the schedule's time zone.
func (s *Schedule) Month(year int, month time.Month) (first, last time.Time) {
	first = time.Date(year, month, 1, 0, 0, 0, 0, s.loc)
	return first, time.Date(year, month+1, 1, 0, 0, 0, 0, s.loc).Add(-time.Second)
}
