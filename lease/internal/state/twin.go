package state

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Two ticks are twins if they stand for the same run, so that their job must run only once. That
// has three causes: hosts with different tzdata (twin_tzdata.go), hosts in different time zones
// (twin_zones.go), and a move, after which the key remembers two schedules that each have a tick in
// the same period (moves.go).
//
// The relation is symmetric, because a standby or --catch-up can request the earlier tick after the
// later one has started, and because --catch-up can request a tick that another host computed.

// twinsOf returns the run ids of the twins of r's tick that have been attempted.
func (d *Document) twinsOf(r backends.Request, at Moment) []string {
	twins := d.movedTwinsOf(r)
	if shifted := d.shiftedTwinOf(r); shifted != "" {
		twins = append(twins, shifted)
	}
	return append(twins, d.zoneTwinsOf(r, at)...)
}

// movedTwinsOf returns the attempted twins of r's tick on other remembered schedules, in order.
func (d *Document) movedTwinsOf(r backends.Request) (twins []string) {
	if d.Remembered.Schedules == nil || r.Attempts == 0 || r.Rerun {
		return nil
	}

	own, isTick := schedule.ParseTick(r.RunID)
	for id, runState := range d.Runs {
		other, otherIsTick := schedule.ParseTick(id)
		attempted := isTick && otherIsTick && id != r.RunID && runState.Attempts > 0

		if attempted && d.Remembered.Twins(scheduleOf(r), own, runState.zonedSchedule(), other) {
			twins = append(twins, id)
		}
	}
	slices.Sort(twins)
	return twins
}

func scheduleOf(r backends.Request) core.ZonedSchedule {
	return core.ZonedSchedule{Schedule: r.Schedule, Zone: r.Zone}
}

// firstDone returns the first of the run ids that is done, or "".
func (d *Document) firstDone(ids []string) string {
	if i := slices.IndexFunc(ids, func(id string) bool { return !d.Runs[id].Done.IsZero() }); i >= 0 {
		return ids[i]
	}
	return ""
}

// twinRefusal returns a *core.TwinError if a twin of r's tick prevents granting a lease. own is the
// refusal that r's own run id causes, or nil.
func (d *Document) twinRefusal(r backends.Request, own error, at Moment) error {
	twins, twin := d.twinsOf(r, at), r
	twin.RunID = d.firstDone(twins)

	var err error
	switch runState := d.Runs[r.RunID]; {
	case !runState.Done.IsZero() && runState.Attempts > 0: // the tick has run, so its twins do not matter
	case twin.RunID != "":
		err = d.ownRunRefusal(twin, at)
	case own == nil:
		for i := 0; i < len(twins) && err == nil; i++ {
			twin.RunID = twins[i]
			used := d.attemptsOf(r, at) + d.attemptsOfAll(r, twins, at) - d.attemptsOf(twin, at)
			err = d.unfinishedTwinRefusal(r, twin, used, at)
		}
	}
	if err == nil {
		return nil
	}
	return &core.TwinError{Refusal: err, Cause: d.twinCause(r, twin.RunID), Tick: r.RunID, Schedule: scheduleOf(r), Twin: *d.describeTwin(twin.RunID)}
}

// twinCause returns why the run id is a twin of r's tick.
func (d *Document) twinCause(r backends.Request, id string) core.TwinCause {
	switch tick, _ := schedule.ParseTick(r.RunID); {
	case d.isZoneTwin(scheduleOf(r), tick, id):
		return core.OtherZone
	case scheduleOf(r).Same(d.Runs[id].zonedSchedule()):
		return core.OtherTzdata
	}
	return core.Moved
}

func (d *Document) describeTwin(id string) *core.Twin {
	twin := &core.Twin{RunID: id, ZonedSchedule: d.Runs[id].zonedSchedule()}
	twin.Holder = d.lastOf(id, health.JobRan).Holder
	return twin
}

// lastOf returns the lease of a run id as a record, or else its newest record that matches. The
// result is empty if the document has neither. Two schedules can share a tick, so lastOf considers
// only the schedule in the run id's state.
func (d *Document) lastOf(id string, match func(*backends.Record) bool) backends.Record {
	isOwn := func(runID, expr string) bool { return runID == id && schedule.Same(expr, d.Runs[id].Schedule) }

	if l := d.FindSlot(func(l *Slot) bool { return isOwn(l.RunID, l.Schedule) && !l.Released }); l != nil {
		return l.Record(d.Key)
	}
	return *cmp.Or(d.Log.Newest(func(r backends.Record) bool { return isOwn(r.RunID, r.Schedule) && match(&r) }), &backends.Record{})
}

// attemptsOfAll returns the sum of attemptsOf for the run ids.
func (d *Document) attemptsOfAll(r backends.Request, ids []string, at Moment) (n int) {
	for _, r.RunID = range ids {
		n += d.attemptsOf(r, at)
	}
	return n
}

// unfinishedTwinRefusal refuses r while the job of twin may be running, or if no attempt is left.
// used counts the attempts of r's tick and of its other twins.
func (d *Document) unfinishedTwinRefusal(r, twin backends.Request, used int, at Moment) error {
	twin.Standby = false // a failure of the twin only counts as an attempt
	if r.Attempts > 0 {
		twin.Attempts -= used
		twin.Attempts = max(twin.Attempts, 1) // 0 would mean no limit
	}

	err := cmp.Or(d.ownRunRefusal(twin, at), d.unreportedRefusal(twin, at))
	if held, isHeld := errors.AsType[*backends.HeldError](err); isHeld && held.Attempts > 0 && used > 0 {
		held.Attempts += used
		held.Reason = reason.OutOfAttempts(r.RunID, held.Attempts, r.Attempts)
	}
	return err
}

// ShareAttempts lowers the attempt limit of r's new lease l by the attempts of its tick's twins, so
// that an interrupted last attempt is reported.
func (d *Document) ShareAttempts(l *Slot, r backends.Request, at Moment) {
	if l.MaxAttempts > 0 {
		l.MaxAttempts = max(1, l.MaxAttempts-d.attemptsOfAll(r, d.twinsOf(r, at), at))
	}
}

// CloseTwin records that r's tick need not run if a twin refuses r for good, and reports whether
// the document changed. If the twin has succeeded, the tick becomes done, without a record. If the
// twins have used all attempts, the tick is only removed from the ledger, so that a higher limit can
// still run it.
//
// seen is the refusal that r has received from any of its stores. Only the store that remembers a
// move can recognise its twins, and a store may lack the run of another zone, so the other stores
// rely on seen.
func (d *Document) CloseTwin(r backends.Request, seen *core.TwinError, at Moment) bool {
	refusal, isTwin := errors.AsType[*core.TwinError](d.RunRefusal(r, at))
	if !isTwin && seen.OtherScheduleSucceeded() {
		refusal, isTwin = seen, true
	}
	if !isTwin || !d.Runs[r.RunID].Done.IsZero() {
		return false
	}

	changed := true
	if held, isHeld := errors.AsType[*backends.HeldError](refusal); isHeld {
		tick, _ := schedule.ParseTick(r.RunID)
		changed = held.Attempts > 0 && d.CloseTicks([]time.Time{tick})
	} else {
		d.setDone(r.RunID, r.Schedule, r.Zone, at)
	}

	if refusal.OtherScheduleSucceeded() {
		runState := d.Runs[r.RunID]
		runState.Refused = r.Holder
		d.SetRunState(r.RunID, runState)
	}
	d.Did = "found repeated by " + r.Holder
	return changed
}

// withoutTwinsOf returns c's open ticks without the missed or skipped twin of the started tick id.
func (d *Document) withoutTwinsOf(id string, c *Calendar, open stretches, at Moment) stretches {
	if len(open) == 0 || (!d.Remembered.Limited && d.Runs[id].Zone == c.Zone) {
		return open
	}
	tick, isTick := schedule.ParseTick(id)
	if !isTick {
		return open
	}

	own := core.ZonedSchedule{Schedule: c.Schedule, Zone: c.Zone}
	isServed := func(twin time.Time) bool {
		byMove := d.Remembered.Limited && d.Remembered.Twins(own, twin, d.Runs[id].zonedSchedule(), tick)
		return byMove || (d.repeatsInOtherZone(own, twin, id, at) && d.refusedByZone() != nil)
	}

	for _, twin := range []time.Time{c.cron().Before(tick), c.cron().After(tick)} {
		if is := open.at(twin.Unix()); (is == missed || is == skipped) && isServed(twin) {
			open = open.with(c.cron(), absent, twin.Unix(), twin.Unix())
		}
	}
	return open
}
