package state

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Hosts with different tzdata compute different ticks, and therefore different run ids, for the
// same local time. Such ticks are twins (twin.go).

// maxTwinDistance is the largest change of a zone's UTC offset that is recognised.
const maxTwinDistance = 2 * time.Hour

// shiftedTwinOf returns the run id of the nearest attempted tick that is r's tick by other tzdata,
// or "".
func (d *Document) shiftedTwinOf(r backends.Request) (twin string) {
	if r.Schedule == "" || r.Zone == "" || r.Rerun {
		return ""
	}

	own, isTick := schedule.ParseTick(r.RunID)
	nearest := maxTwinDistance
	for id, runState := range d.Runs {
		other, otherIsTick := schedule.ParseTick(id)
		distance := other.Sub(own).Abs()
		isNearer := distance < nearest || (distance == nearest && (twin == "" || id < twin))

		if isTick && otherIsTick && id != r.RunID && isNearer && runState.Attempts > 0 && areTwins(r, own, runState, other) {
			twin, nearest = id, distance
		}
	}
	return twin
}

// areTwins reports whether r's tick, own, is a twin of the tick other, whose state is runState.
func areTwins(r backends.Request, own time.Time, runState RunState, other time.Time) bool {
	// Version 0.2.0 stores no zone, and SameTicks would take that for UTC.
	if runState.Zone == "" || !isShifted(schedule.Recorded(r.Schedule, r.Zone), own, other) ||
		!schedule.SameTicks(runState.Schedule, runState.Zone, r.Schedule, r.Zone) {
		return false
	}

	// Rule out two causes other than tzdata. A copy of /etc/localtime is recorded as only its last
	// POSIX rule, and equivalent expressions such as "*" and "0-23" differ at a daylight saving
	// transition.
	if local, err := schedule.Parse(r.Schedule); err == nil && local.Zone() == r.Zone && !isShifted(local, own, other) {
		return false
	}
	return isShifted(schedule.Recorded(runState.Schedule, runState.Zone), own, other)
}

// isShifted reports whether exactly one of a and b is a tick of cron, and the other is less than
// halfway from there to the neighbouring tick.
func isShifted(cron *schedule.Schedule, a, b time.Time) bool {
	if cron == nil || cron.Has(a) == cron.Has(b) {
		return false
	}

	tick, shifted := a, b
	if cron.Has(b) {
		tick, shifted = b, a
	}

	neighbour := cron.After(tick)
	if shifted.Before(tick) {
		neighbour = cron.Before(tick.Add(-time.Second))
	}
	return shifted.Sub(tick).Abs() < neighbour.Sub(tick).Abs()/2
}
