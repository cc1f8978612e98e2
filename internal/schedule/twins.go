package schedule

import "time"

// Twins reports whether tickA of schedule a and tickB of schedule b stand for the same run of a job
// that has moved between the two schedules. The relation is symmetric.
//
// Each condition keeps a run that is not a repetition. A job that changes its frequency does other
// work at each tick. Every period needs a run of its own, so 23:30 does not replace 00:30 of the
// next day. And after a move from 20:00 to 06:00, the morning's run may stand for the evening
// before, so it does not replace the same day's evening.
//
// A one-off line gets a new date in order to run again, so yearly ticks must be on one date.
func Twins(a *Schedule, tickA time.Time, b *Schedule, tickB time.Time) bool {
	period := a.Period()
	if period == NoPeriod || period != b.Period() {
		return false
	}
	if period == Year {
		period = Day
	}

	return period.start(tickA.In(a.loc)).Equal(period.start(tickB.In(b.loc))) &&
		a.isNearest(tickA, tickB) && b.isNearest(tickB, tickA) && !changesFrequency(a, b, Latest(tickA, tickB))
}

// changesFrequency reports whether a and b keep a tick, but fire unequally often in the month of t,
// as the days 1,15 and 1,10,20 do.
func changesFrequency(a, b *Schedule, t time.Time) bool {
	if !a.Meets(b) || !SameZone(a.Zone(), b.Zone()) {
		return false
	}

	first, last := a.Month(a.MonthOf(t))
	return a.Count(first, last) != b.Count(first, last)
}

// isNearest reports whether tick is a tick of s, and no other tick is closer to t.
func (s *Schedule) isNearest(tick, t time.Time) bool {
	return s.Has(tick) && tick.Sub(t).Abs() <= min(t.Sub(s.Before(t)).Abs(), s.After(t).Sub(t).Abs())
}
