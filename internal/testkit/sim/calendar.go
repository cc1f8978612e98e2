package sim

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// calendar describes a schedule without lockrun's cron parser. Unlike a cadence, it can have a zone
// and irregular intervals. Each field must be * or a list of numbers, at most one of the two day
// fields may be restricted, and no tick may fall in an hour that daylight saving skips or repeats.
type calendar struct {
	zone                                   *time.Location
	minutes, hours, days, months, weekdays []int // for the last three, nil means every value

	period period // the longest in which the schedule fires at most once
}

// period is a unit of the calendar.
type period int

const (
	noPeriod period = iota
	oneDay
	oneWeek
	oneMonth
	oneYear
)

// of returns a value that two times share exactly if they are in one period, each by its own zone.
func (p period) of(t time.Time) [2]int {
	switch p {
	case oneDay:
		return [2]int{t.Year(), t.YearDay()}
	case oneWeek:
		year, week := t.ISOWeek()
		return [2]int{year, week}
	case oneMonth:
		return [2]int{t.Year(), int(t.Month())}
	}
	return [2]int{t.Year()}
}

// zoneOf returns the name of the schedule's zone, and its five fields.
func zoneOf(schedule string) (zone, fields string) {
	if rest, found := strings.CutPrefix(schedule, "CRON_TZ="); found {
		zone, fields, _ = strings.Cut(rest, " ")
		return zone, fields
	}
	return "UTC", schedule
}

var calendars sync.Map // by schedule

func calendarOf(schedule string) *calendar {
	if c, found := calendars.Load(schedule); found {
		return c.(*calendar)
	}

	name, text := zoneOf(schedule)
	zone, err := time.LoadLocation(name)
	if err != nil {
		panic(err)
	}

	var fields [5][]int
	for i, field := range strings.Fields(text) {
		for word := range strings.SplitSeq(field, ",") {
			if n, err := strconv.Atoi(word); err == nil {
				fields[i] = append(fields[i], n)
			}
		}
	}

	c := &calendar{zone: zone, minutes: fields[0], hours: fields[1], days: fields[2], months: fields[3], weekdays: fields[4]}
	ticks := c.ticks(span{0, 400 * day})
	for p := oneDay; p <= oneYear; p++ {
		samePeriod := func(a, b time.Duration) bool { return p.of(c.local(a)) == p.of(c.local(b)) }
		if len(slices.CompactFunc(slices.Clone(ticks), samePeriod)) == len(ticks) {
			c.period = p
		}
	}

	calendars.Store(schedule, c)
	return c
}

func (c *calendar) local(t time.Duration) time.Time { return epoch.Add(t).In(c.zone) }

// ticks returns the ticks in s, in order.
func (c *calendar) ticks(s span) (all []time.Duration) {
	allows := func(values []int, n int) bool { return values == nil || slices.Contains(values, n) }

	for date := epoch.Add(s.from - day).Truncate(day); date.Sub(epoch) < s.to+day; date = date.Add(day) {
		year, month, dayOfMonth := date.Date()
		if !allows(c.days, dayOfMonth) || !allows(c.months, int(month)) || !allows(c.weekdays, int(date.Weekday())) {
			continue
		}

		for _, hour := range c.hours {
			for _, minute := range c.minutes {
				if tick := time.Date(year, month, dayOfMonth, hour, minute, 0, 0, c.zone).Sub(epoch); s.has(tick) {
					all = append(all, tick)
				}
			}
		}
	}
	return all
}

func (c *calendar) has(tick time.Duration) bool { return len(c.ticks(span{tick, tick + 1})) > 0 }

// next returns the first tick after t.
func (c *calendar) next(t time.Duration) time.Duration {
	for ahead := day; ; ahead *= 8 {
		if ticks := c.ticks(span{t + 1, t + ahead}); len(ticks) > 0 {
			return ticks[0]
		}
	}
}

// latest returns the last tick at or before t.
func (c *calendar) latest(t time.Duration) time.Duration {
	for back := day; ; back *= 8 {
		if ticks := c.ticks(span{t - back, t + 1}); len(ticks) > 0 {
			return ticks[len(ticks)-1]
		}
	}
}

// countInMonth returns the number of ticks in the month of t.
func (c *calendar) countInMonth(t time.Duration) int {
	year, month, _ := c.local(t).Date()
	first := time.Date(year, month, 1, 0, 0, 0, 0, c.zone)
	return len(c.ticks(span{first.Sub(epoch), first.AddDate(0, 1, 0).Sub(epoch)}))
}

// sharesTick reports whether c and o have one zone, and a tick in common. Each day of the month
// falls on each weekday within three years.
func (c *calendar) sharesTick(o *calendar) bool {
	return c.zone.String() == o.zone.String() && slices.ContainsFunc(c.ticks(span{0, 3 * 365 * day}), o.has)
}

// hasNearer reports whether c has a tick that is strictly nearer to t than tick is.
func (c *calendar) hasNearer(t, tick time.Duration) bool {
	distance := (t - tick).Abs()
	return len(c.ticks(span{t - distance + 1, t + distance})) > 0
}

// frequency returns a value that two schedules share if they list equally many hours and dates.
func (c *calendar) frequency() [4]int {
	return [4]int{len(c.hours), len(c.days), len(c.months), len(c.weekdays)}
}
