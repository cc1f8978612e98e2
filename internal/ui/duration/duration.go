// Package duration formats durations for display. It is separate from package ui so that programs
// which import package lock do not get ui's dependencies.
package duration

import (
	"fmt"
	"time"
)

// Text formats d with at most two units: 44m12s, 1d3h, 250ms.
func Text(d time.Duration) string {
	const day = 24 * time.Hour
	if d < 0 {
		return "-" + Text(-d)
	}
	// Round first, to get 1h instead of 60m.
	if r := d.Round(10 * time.Millisecond); r < time.Minute {
		switch {
		case d < time.Millisecond:
			r = d
		case d < time.Second:
			r = d.Round(time.Millisecond)
		}
		return r.String()
	}
	if r := d.Round(time.Second); r < time.Hour {
		return twoUnits(int(r/time.Minute), "m", int(r%time.Minute/time.Second), "s")
	}
	if r := d.Round(time.Minute); r < day {
		return twoUnits(int(r/time.Hour), "h", int(r%time.Hour/time.Minute), "m")
	}
	r := d.Round(time.Hour)
	return twoUnits(int(r/day), "d", int(r%day/time.Hour), "h")
}

func twoUnits(a int, unitA string, b int, unitB string) string {
	if b == 0 {
		return fmt.Sprintf("%d%s", a, unitA)
	}
	return fmt.Sprintf("%d%s%d%s", a, unitA, b, unitB)
}
