package state

import (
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
// (twin.go). Two jobs may also share a key on purpose, and taking them for a move would drop the
// runs of one. A move is therefore recorded only on narrow evidence, and any sign of a second job
// drops all remembered schedules.

// Remembered is core.Remembered as a part of a key's document.
type Remembered struct {
	core.Remembered

	// Taken is a schedule that two jobs on the key may share, until it runs a tick that is later than
	// the Unix time TakenUntil. One job's hosts may be about to leave it. Their move must not be
	// recorded, because the other job would then look like a host that was left behind.
	Taken      core.ZonedSchedule `json:"taken,omitzero"`
	TakenUntil int64              `json:"taken_until,omitempty"`

	unknown unknown
}

const maxRemembered = 4

// Remember updates d.Remembered after a host has installed job, and reports whether d has changed.
// began is when the caller first tried to record job, so that a repeated call changes nothing.
func (d *Document) Remember(job core.InstalledJob, began time.Time, at Moment) bool {
	m, before, own := &d.Remembered, d.Remembered, job.ZonedSchedule()
	isNewest := func() bool { return m.Index(own) >= 0 && !m.IsEarlier(own) }

	if moved := d.schedulesAfterMove(job); moved != nil {
		if !slices.Equal(moved, m.Schedules) || m.MovedAt < began.Unix() {
			m.Schedules, m.MovedAt = moved, at.Now.Unix()
		}
	} else if !d.Gone() { // a key that does not exist has no job that could move
		keepsTime := slices.ContainsFunc(job.Previous, own.Same)

		if taken, found := d.scheduleTakenBy(job); found && taken.Cron() != nil {
			// A deployment may span one tick. By the next, the first job's new schedule has run.
			m.Taken, m.TakenUntil = taken, taken.Cron().After(began).Unix()
		} else if keepsTime && job.NewCommand && job.Attempts > 0 && !d.isTaken(own) {
			// A copy of the line may get its own command now, and its own time next.
			m.Taken, m.TakenUntil = own, began.Unix()
		}

		isOtherJob := !isNewest() && !keepsTime
		if isOtherJob || job.NewCommand || job.Shared {
			m.Remembered = core.Remembered{}
		}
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

// scheduleTakenBy returns the schedule that job, which is no move, may give to a second job.
func (d *Document) scheduleTakenBy(job core.InstalledJob) (_ core.ZonedSchedule, found bool) {
	m, own := &d.Remembered, job.ZonedSchedule()

	// job describes only one of the host's lines, so assume that the added line has the schedule on
	// which the first job has run so far.
	if job.Shared && len(job.Previous) == 1 {
		had := job.Previous[0]
		if i := m.Index(had); i > 0 && !d.hasRunOn(had) {
			had = m.Schedules[i-1]
		}
		return had, true
	}

	hadMovedJob := slices.ContainsFunc(job.Previous, func(s core.ZonedSchedule) bool { return m.Index(s) >= 0 })
	joinsOtherJob := !slices.ContainsFunc(job.Previous, own.Same) && d.lastRanOtherJob(own, job.About)
	return own, (m.IsEarlier(own) && !hadMovedJob) || d.hasAlternated(job) || joinsOtherJob
}

// hasAlternated reports whether job changes between two schedules whose runs have alternated.
func (d *Document) hasAlternated(job core.InstalledJob) bool {
	if len(job.Previous) != 1 {
		return false
	}

	from, to := d.Ledger.find(job.Previous[0].Schedule, job.Previous[0].Zone), d.Ledger.find(job.Schedule, job.Zone)
	return from != nil && to != nil && from != to && from.Latest > to.Since && to.Latest > from.Since
}

// settleTaken drops Remembered.Taken once it has expired. The ledger must be up to date.
func (d *Document) settleTaken() {
	m := &d.Remembered
	if m.TakenUntil == 0 {
		return
	}
	if c := d.Ledger.find(m.Taken.Schedule, m.Taken.Zone); c != nil && c.Latest > m.TakenUntil {
		m.Taken, m.TakenUntil = core.ZonedSchedule{}, 0
	}
}

// isTaken reports whether two jobs may share s.
func (d *Document) isTaken(s core.ZonedSchedule) bool {
	return d.Remembered.TakenUntil != 0 && s.Same(d.Remembered.Taken)
}

// schedulesAfterMove returns what the key remembers once job is installed, or nil if job is no move.
func (d *Document) schedulesAfterMove(job core.InstalledJob) []core.ZonedSchedule {
	if !job.MayMove || job.NewCommand || job.Shared || len(job.Previous) != 1 || d.isTaken(job.Previous[0]) {
		return nil
	}

	from, to := job.Previous[0], job.ZonedSchedule()
	knowsFrom, knowsTo := d.Remembered.Index(from) >= 0, d.Remembered.Index(to) >= 0
	if from.Same(to) || from.Cron() == nil || to.Cron() == nil {
		return nil
	}
	wasUsed := d.hasRunOn(to) || d.Remembered.IsEarlier(to)
	if !(knowsFrom && knowsTo) && (wasUsed || d.lastRanOtherJob(from, job.PreviousAbout)) {
		return nil
	}

	var all []core.ZonedSchedule
	if knowsFrom {
		all = slices.DeleteFunc(slices.Clone(d.Remembered.Schedules), func(s core.ZonedSchedule) bool { return s.Same(from) || s.Same(to) })
	}
	all = append(all, from, to)
	return all[max(len(all)-maxRemembered, 0):]
}

// lastRanOtherJob reports whether the last run on the schedule s has a description other than about.
// That is the store's only sign that two commands share s.
func (d *Document) lastRanOtherJob(s core.ZonedSchedule, about string) bool {
	c := Calendar{Schedule: s.Schedule, Zone: s.Zone}
	last := d.Log.Newest(func(r backends.Record) bool { return health.JobRan(&r) && c.is(r.Schedule, r.Zone) })

	return last != nil && about != "" && last.About != "" && last.About != about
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

// SkippableStart returns the twin of tick if installing job records a move, and both that twin and
// the key's last run have succeeded. Otherwise it returns nil.
func (d *Document) SkippableStart(job core.InstalledJob, tick time.Time) *core.Twin {
	moved := *d
	moved.Remembered.Schedules = d.schedulesAfterMove(job)

	twins := moved.movedTwinsOf(backends.Request{RunID: schedule.RunID(tick), Schedule: job.Schedule, Zone: job.Zone, Attempts: job.Attempts})
	if done := d.firstDone(twins); done != "" && d.lastRunSucceeded() {
		return d.describeTwin(done)
	}
	return nil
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

		// An operator who marks the old schedule's tick as done is no sign of a host.
		isOperators := func(r *backends.Record) bool { return health.IsMark(r) && !reason.IsRepetition(r.Reason) }
		r := d.lastOf(id, func(r *backends.Record) bool { return r.Outcome.Started() && !isOperators(r) })
		byOperator := r.Holder == "" && d.lastOf(id, isOperators).RunID != ""
		if !byOperator && d.Runs[schedule.RunID(latestOf(m.Schedules[len(m.Schedules)-1]))].Started() {
			all = append(all, core.LeftBehind{ZonedSchedule: s, Holder: r.Holder})
		}
	}
	return all
}
