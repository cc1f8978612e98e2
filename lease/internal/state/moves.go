package state

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/schedule"
)

// A key remembers the schedules between which its job has moved, so that their ticks can be twins
// (twin.go). A key is one job, so the job's command is irrelevant to a move.

// Remembered is core.Remembered as a part of a key's document.
type Remembered struct {
	core.Remembered
	unknown unknown
}

const maxRemembered = 4

// Remember updates d.Remembered after a host has installed job, and reports whether d has changed.
// began is when the caller first tried to record job, so that a repeated call changes nothing.
func (d *Document) Remember(job core.InstalledJob, began time.Time, at Moment) bool {
	m, before, own := &d.Remembered, d.Remembered, job.ZonedSchedule()
	isNewest := func() bool { return m.Index(own) >= 0 && !m.IsEarlier(own) }
	hasNewTime := len(job.Previous) > 0 && !slices.ContainsFunc(job.Previous, own.Same)

	if move := d.moveOf(job); move != nil {
		if all := m.afterMove(move.From, own); !slices.Equal(all, m.Schedules) || m.MovedAt < began.Unix() {
			m.Schedules, m.MovedAt = all, at.Now.Unix()
		}
	} else if job.Shared || (hasNewTime && !isNewest()) {
		m.Remembered = core.Remembered{}
	}
	if isNewest() {
		m.Limited = job.Attempts > 0
	}

	changed := !reflect.DeepEqual(*m, before)
	if changed {
		d.Did = "told of a host's schedule"
	}
	return changed
}

// moveOf returns the move that installing job records, or nil.
func (d *Document) moveOf(job core.InstalledJob) (move *core.Move) {
	switch {
	case !job.MayMove:
	case len(job.Previous) == 0:
		move = d.moveByNewLine(job)
	default:
		move = &core.Move{From: job.Previous[0]}
	}

	to := job.ZonedSchedule()
	if move == nil || move.From.Same(to) || move.From.Cron() == nil || to.Cron() == nil {
		return nil
	}

	// A schedule that has run may belong to another job, unless the move is a rollback.
	knowsBoth := d.Remembered.Index(move.From) >= 0 && d.Remembered.Index(to) >= 0
	if !knowsBoth && d.hasRunOn(to) {
		return nil
	}
	return move
}

// moveByNewLine returns the move from the key's last scheduled run to job, for which its host had no
// line, or nil.
func (d *Document) moveByNewLine(job core.InstalledJob) *core.Move {
	if job.Attempts == 0 || job.About == "" || d.Remembered.Index(job.ZonedSchedule()) >= 0 {
		return nil
	}

	last := d.Log.Newest(func(r backends.Record) bool { return health.JobRan(&r) && r.Schedule != "" })
	if last == nil || last.About != job.About || last.Zone == "" {
		return nil
	}

	// One line on hosts in two zones has not moved.
	if schedule.Same(last.Schedule, job.Schedule) && !schedule.HasZone(last.Schedule) && !schedule.HasZone(job.Schedule) {
		return nil
	}
	return &core.Move{From: core.ZonedSchedule{Schedule: last.Schedule, Zone: last.Zone}, Holder: last.Holder}
}

// afterMove returns the schedules to remember after a move.
func (m *Remembered) afterMove(from, to core.ZonedSchedule) (all []core.ZonedSchedule) {
	if m.Index(from) >= 0 {
		all = slices.DeleteFunc(slices.Clone(m.Schedules), func(s core.ZonedSchedule) bool { return s.Same(from) || s.Same(to) })
	}
	all = append(all, from, to)
	return all[max(len(all)-maxRemembered, 0):]
}

// hasRunOn reports whether the document shows a run with the schedule s. A mark is no run.
func (d *Document) hasRunOn(s core.ZonedSchedule) bool {
	c := Calendar{Schedule: s.Schedule, Zone: s.Zone}
	for _, runState := range d.Runs {
		if runState.Attempts > 0 && c.is(runState.Schedule, runState.Zone) {
			return true
		}
	}

	ran := func(r backends.Record) bool { return health.JobRan(&r) && c.is(r.Schedule, r.Zone) }
	return d.Ledger.find(s.Schedule, s.Zone) != nil || slices.ContainsFunc(d.Log.Records(), ran)
}

// PreviewMove returns the move that installing job at now would record, or nil.
func (d *Document) PreviewMove(job core.InstalledJob, now time.Time) *core.Move {
	move := d.moveOf(job)
	if move == nil {
		return nil
	}

	moved, next := *d, job.ZonedSchedule().Cron().After(now)
	moved.Remembered.Schedules = d.Remembered.afterMove(move.From, job.ZonedSchedule())

	twins := moved.movedTwinsOf(backends.Request{RunID: schedule.RunID(next), Schedule: job.Schedule, Zone: job.Zone, Attempts: job.Attempts})
	expires := func(id string) bool { return !d.keepsUntil(id, next) }
	if twins = slices.DeleteFunc(twins, expires); d.firstDone(twins) != "" && d.lastRunSucceeded() {
		move.Skipped = next
	}
	return move
}

// keepsUntil reports whether the state of a run id will not have expired at t.
func (d *Document) keepsUntil(id string, t time.Time) bool {
	return d.Retains(d.Runs[id], d.Retention(backends.Keep{}), Moment{Early: t})
}

// lastRunSucceeded reports whether the key's last run has succeeded. A run that is in progress or
// has crashed has not.
func (d *Document) lastRunSucceeded() bool {
	last := d.Log.Newest(func(r backends.Record) bool {
		return !r.Outcome.Note() && !r.Outcome.Refusal() && !health.IsUndoneMark(&r)
	})
	unfinished := d.FindSlot(func(l *Slot) bool { return !l.Released && !l.Recorded && !l.Provisional })
	return last != nil && last.Outcome == backends.Succeeded && unfinished == nil
}

// DoneTwins returns the ticks that have started and are done, if their twins are refused. It omits
// those that will expire before the newest schedule's next tick.
func (d *Document) DoneTwins(at Moment) (all []core.Twin) {
	m := &d.Remembered
	if !m.Limited || len(m.Schedules) == 0 {
		return nil
	}
	newest := m.Schedules[len(m.Schedules)-1].Cron()
	if newest == nil {
		return nil
	}

	next := newest.After(at.Now)
	for id, s := range d.Runs {
		if s.Attempts > 0 && !s.Done.IsZero() && d.keepsUntil(id, next) {
			all = append(all, core.Twin{RunID: id, ZonedSchedule: s.zonedSchedule()})
		}
	}
	return all
}

// LeftBehind returns the earlier remembered schedules that are still in use concurrently with the
// newest: the latest ticks of both have a run or a mark, the earlier schedule's after the last move.
func (d *Document) LeftBehind(at Moment) (all []core.LeftBehind) {
	m := &d.Remembered
	latestOf := func(s core.ZonedSchedule) (tick time.Time) {
		if cron := s.Cron(); cron != nil {
			tick = cron.Before(at.Now)
		}
		return tick
	}

	for _, s := range m.Schedules[:max(len(m.Schedules)-1, 0)] {
		tick := latestOf(s)
		id := schedule.RunID(tick)
		if runState := d.Runs[id]; tick.Unix() <= m.MovedAt || !runState.Started() || !s.Same(runState.zonedSchedule()) {
			continue
		}

		// An operator who marks the old schedule's tick as done is no sign of a host, unlike the mark
		// that version 1.10.0 writes for a refusal.
		isOperators := func(r *backends.Record) bool { return health.IsMark(r) && !reason.IsRepetition(r.Reason) }
		r := d.lastOf(id, func(r *backends.Record) bool { return r.Outcome.Started() && !isOperators(r) })
		byOperator := r.Holder == "" && d.lastOf(id, isOperators).RunID != ""
		if !byOperator && d.Runs[schedule.RunID(latestOf(m.Schedules[len(m.Schedules)-1]))].Started() {
			all = append(all, core.LeftBehind{ZonedSchedule: s, Holder: cmp.Or(r.Holder, d.Runs[id].Refused), At: tick.UTC()})
		}
	}
	return all
}

// LastRefusedTick returns the tick that was last refused because its twin had succeeded, or nil. It
// ignores the ticks of hosts that were left behind, so the result shows a schedule that the job has.
// The result has the form of an unfinished run that started at the time of the refusal.
func (d *Document) LastRefusedTick() (last *backends.Record) {
	for id, s := range d.Runs {
		if s.Refused == "" || d.Remembered.IsEarlier(s.zonedSchedule()) {
			continue
		}
		if last == nil || cmp.Or(s.Done.Compare(last.StartedAt), cmp.Compare(id, last.RunID)) > 0 {
			last = &backends.Record{RunID: id, Schedule: s.Schedule, Zone: s.Zone, StartedAt: s.Done}
		}
	}
	if last != nil && d.twinIsDueLater(last.RunID) {
		return nil
	}
	return last
}

// lastScheduled returns the newest record or refused tick that matches and shows a schedule of the
// job, or nil. A tick that another zone has refused does not show where the job last ran.
func (d *Document) lastScheduled(match func(expr, zone string) bool) *backends.Record {
	last := d.Log.Newest(func(r backends.Record) bool {
		return match(r.Schedule, r.Zone) && !health.IsLeftBehindMark(&r, &d.Remembered.Remembered)
	})

	refused := d.LastRefusedTick()
	hasMoved := refused != nil && d.refusingZoneTwin(refused.RunID) == ""
	if hasMoved && match(refused.Schedule, refused.Zone) && (last == nil || refused.StartedAt.After(last.EndedAt)) {
		return refused
	}
	return last
}
