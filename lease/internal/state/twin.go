package state

import (
	"cmp"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Hosts with different tzdata compute different ticks, and therefore different run ids, for the same
// local time. Two such ticks are twins, and their job must run only once.
//
// The relation is symmetric, because a standby or --catch-up can request the earlier tick after the
// later one has started, and because --catch-up can request a tick that another host computed.

// maxTwinDistance is the largest change of a zone's UTC offset that is recognised.
const maxTwinDistance = 2 * time.Hour

// twinOf returns the run id of the nearest twin of r's tick that has been attempted, or "".
func (d *Document) twinOf(r backends.Request) (twin string) {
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

// twinRefusal returns a *core.TwinError if the twin of r's tick prevents granting a lease. own is
// the refusal that r's own run id causes, or nil.
func (d *Document) twinRefusal(r backends.Request, own error, at Moment) error {
	twin := r
	if twin.RunID = d.twinOf(r); twin.RunID == "" {
		return nil
	}

	var err error
	switch runState := d.Runs[r.RunID]; {
	case !runState.Done.IsZero() && runState.Attempts > 0: // the tick has run, so its twin does not matter
	case !d.Runs[twin.RunID].Done.IsZero():
		err = d.ownRunRefusal(twin, at)
	case own == nil:
		err = d.unfinishedTwinRefusal(r, twin, at)
	}
	if err == nil {
		return nil
	}
	return &core.TwinError{Refusal: err, Tick: r.RunID, Twin: twin.RunID, Zone: r.Zone}
}

// unfinishedTwinRefusal refuses r while the job of twin may be running, or if the two ticks together
// have used all attempts.
func (d *Document) unfinishedTwinRefusal(r, twin backends.Request, at Moment) error {
	used := d.attemptsOf(r, at)
	twin.Standby = false // a failure of the twin only counts as an attempt
	if r.Attempts > 0 {
		twin.Attempts -= used // positive, because r's own run id has an attempt left
	}

	err := cmp.Or(d.ownRunRefusal(twin, at), d.unreportedRefusal(twin, at))
	if held, isHeld := errors.AsType[*backends.HeldError](err); isHeld && held.Attempts > 0 && used > 0 {
		held.Attempts += used
		held.Reason = reason.OutOfAttempts(r.RunID, held.Attempts, r.Attempts)
	}
	return err
}

// ShareAttempts lowers the attempt limit of r's new lease l by the attempts of its tick's twin, so
// that an interrupted last attempt is reported.
func (d *Document) ShareAttempts(l *Slot, r backends.Request, at Moment) {
	if l.MaxAttempts == 0 {
		return
	}
	if r.RunID = d.twinOf(r); r.RunID != "" {
		l.MaxAttempts = max(1, l.MaxAttempts-d.attemptsOf(r, at))
	}
}

// CloseTwin records that r's tick need not run if its twin refuses r for good, and reports whether
// the document changed. If the twin has succeeded, the tick is marked as done. If the twin has used
// all attempts, the tick is only removed from the ledger, so that a higher limit can still run it.
func (d *Document) CloseTwin(r backends.Request, at Moment) bool {
	err := d.RunRefusal(r, at)
	if !errors.As(err, new(*core.TwinError)) || !d.Runs[r.RunID].Done.IsZero() {
		return false
	}

	changed := false
	if held, isHeld := errors.AsType[*backends.HeldError](err); !isHeld {
		d.countAttempts(r.RunID, 0, time.Time{}, at)
		d.noteSchedule(r.RunID, r.Schedule, r.Zone)
		d.countAttempts(r.RunID, 0, at.Now, at)
		changed = true
	} else if tick, _ := schedule.ParseTick(r.RunID); held.Attempts > 0 {
		changed = d.CloseTicks([]time.Time{tick})
	}

	d.Did = "found repeated by " + r.Holder
	return changed
}
