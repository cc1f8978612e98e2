package catchup

import (
	"errors"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

func TestWhichRunDeterminesTheSeriesResult(t *testing.T) {
	var (
		success = End{Outcome: backends.Succeeded}
		failure = End{Outcome: backends.Failed}
		done    = End{Outcome: backends.Done, Refusal: &backends.DoneError{}}
		running = End{Outcome: backends.Skipped, Refusal: &backends.HeldError{SameRun: true}}
		spent   = End{Outcome: backends.Skipped, Refusal: &backends.HeldError{SameRun: true, Final: true}}
		paused  = End{Outcome: backends.Skipped, Refusal: &backends.HeldError{Paused: true}}
		drained = End{Outcome: backends.Skipped, Refusal: &backends.HeldError{Paused: true, Final: true}}
		down    = End{Outcome: backends.Unavailable, Refusal: errors.New("down")}
	)

	for name, c := range map[string]struct {
		ends           []End // the last element is the current tick's
		runs, resultOf int
	}{
		"the first failure":                    {[]End{success, failure, failure, success}, 4, 2},
		"a success before a tick that is done": {[]End{success, spent, done}, 3, 1},
		"nothing left to do":                   {[]End{done, done}, 2, 2},
		"another host continues":               {[]End{success, running, success}, 2, 1},
		"another host has begun":               {[]End{running, success}, 1, 1},
		"a pause":                              {[]End{success, paused, success}, 2, 2},
		"a tick that is not owed":              {[]End{success, {Outcome: backends.Skipped, Refusal: ErrNotOwed}}, 2, 1},
		"a drain":                              {[]End{drained, success}, 1, 1},
		"an outage":                            {[]End{success, down, success}, 2, 2},
		"a failure before an outage":           {[]End{failure, down, success}, 2, 1},
		"a stop":                               {[]End{{Outcome: backends.Stopped}, success}, 1, 1},
		"a command that cannot start":          {[]End{{Outcome: backends.NotStarted}, success}, 1, 1},
	} {
		runs := 0
		result := Run(time.Hour, func(s *Series) (int, End) {
			runs++
			if runs < len(c.ends) {
				s.owed = time.Unix(int64(runs), 0)
			}
			return runs, c.ends[runs-1]
		})

		if runs != c.runs || result != c.resultOf {
			t.Errorf("%s: got the result of run %d of %d, want run %d of %d", name, result, runs, c.resultOf, c.runs)
		}
	}
}

func TestAYearOfMinutesTakesNoMoreMemoryThanADay(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

	allocations := func(days int) float64 {
		gap := core.Stretch{Fate: core.TickMissed, Schedule: "* * * * *", Zone: "UTC", First: now.AddDate(0, 0, -days), Last: now}
		key := &core.Entry{Ledger: []core.Stretch{gap}}

		return testing.AllocsPerRun(10, func() {
			if got := newLedger(gap.Schedule, gap.Zone, key).owedBetween(gap.First, now); got.Sub(gap.First) != time.Minute {
				t.Errorf("first owed tick after %v is %v, want one minute later", gap.First, got)
			}
		})
	}

	if day, year := allocations(1), allocations(365); year > day {
		t.Errorf("%g allocations for a year, and %g for a day", year, day)
	}
}
