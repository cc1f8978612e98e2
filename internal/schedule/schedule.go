// Package schedule parses cron expressions and finds their ticks. A scheduled run is named after its tick.
package schedule

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/ui"
)

// Schedule is a parsed cron expression.
type Schedule struct {
	minute, hour, dom, month, dow uint64 // bit n is set if the value n matches

	loc       *time.Location
	eitherDay bool // both day fields are restricted, so one match is enough, as in crontab(5)
	fixed     bool // neither minute nor hour starts with *
}

const day = 24 * time.Hour

// TickOf returns the run id for now, which is its tick in UTC.
func TickOf(expr string, now time.Time) (string, error) {
	s, err := Parse(expr)
	if err != nil {
		return "", err
	}
	return s.tick(now).UTC().Format(time.RFC3339), nil
}

// tick returns the last tick that has passed, so that a manual rerun repairs the previous run. If the next tick is very close, it
// returns that one, because cron starts a little early on some hosts.
func (s *Schedule) tick(now time.Time) time.Time {
	last, next := s.Before(now), s.After(now)
	if last.IsZero() || !next.IsZero() && next.Sub(now) < min(time.Minute, next.Sub(last)/4) {
		return next
	}
	return last
}

// Parse parses five cron fields or a nickname like @daily. Times are in the host's zone, unless CRON_TZ=ZONE comes first.
func Parse(expr string) (*Schedule, error) {
	if strings.Contains(expr, "@every") {
		return nil, errors.New("uses @every, which ticks differently on each host; use */N")
	}
	s, err := parseCron(strings.Fields(expr))
	switch {
	case err != nil:
		return nil, fmt.Errorf("is not a cron expression: %w; write it like '0 1 * * *' or @daily", err)
	case s.After(time.Now()).IsZero() && s.Before(time.Now()).IsZero():
		return nil, errors.New("never matches; check the day and the month")
	case s.loc == time.Local:
		return s, checkLocalZone()
	}
	return s, nil
}

// checkLocalZone rejects a TZ that cannot be loaded. Go silently uses UTC instead, so this host would disagree with the others.
func checkLocalZone() error {
	tz := strings.TrimPrefix(os.Getenv("TZ"), ":")
	_, err := time.LoadLocation(tz)
	if filepath.IsAbs(tz) {
		data, _ := os.ReadFile(tz) // no data is rejected too
		_, err = time.LoadLocationFromTZData(tz, data)
	}
	if err != nil {
		return fmt.Errorf("needs the host's time zone, but TZ=%s is unknown (is tzdata installed?); "+
			"set TZ to a name like Europe/Berlin, or write CRON_TZ=UTC before the expression", ui.Quoted(tz))
	}
	return nil
}

// Before returns the last tick at or before now, or the zero time.
func (s *Schedule) Before(now time.Time) time.Time { return s.search(now, -time.Minute) }

// After returns the first tick after now, or the zero time.
func (s *Schedule) After(now time.Time) time.Time { return s.search(now.Add(time.Minute), time.Minute) }

// search steps through the minutes until it finds a tick. It skips days and hours that do not match.
func (s *Schedule) search(from time.Time, step time.Duration) time.Time {
	const longestGap = 8 * 366 * day // February 29 around 2100, which is not a leap year
	for t := from.Truncate(time.Minute).In(s.loc); t.Sub(from).Abs() < longestGap; t = t.Add(step) {
		if s.isTick(t) {
			return t
		}
		wall := wallClock(t)
		unit := max(s.mismatch(wall), time.Minute)
		skip := wall.Truncate(unit).Sub(wall) // to the first minute of the unit
		if step > 0 {
			skip += unit - time.Minute // or to its last
		}
		if offset(t.Add(skip+step)) == offset(t) { // never skip a clock change
			t = t.Add(skip)
		}
	}
	return time.Time{}
}

// isTick reports whether cron starts the job at t. A job with wildcards runs whenever the wall clock matches. A job at a fixed time
// runs exactly once when clocks change: right after a skipped hour, and only in the first pass of a repeated one.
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

// mismatch returns the largest unit of a wall clock time that does not match, or 0 if all of them do.
func (s *Schedule) mismatch(wall time.Time) time.Duration {
	dom, dow := s.dom>>wall.Day()&1 != 0, s.dow>>wall.Weekday()&1 != 0
	dayMatches := dom && dow || s.eitherDay && (dom || dow)
	switch {
	case !dayMatches || s.month>>wall.Month()&1 == 0:
		return day
	case s.hour>>wall.Hour()&1 == 0:
		return time.Hour
	case s.minute>>wall.Minute()&1 == 0:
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
