package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Mark is what is known about a run id: its attempts, and whether it is done.
type RunState struct {
	Rev      int64     `json:"rev"`
	Attempts int       `json:"n"`
	At       time.Time `json:"at"` // last change
	Done     time.Time `json:"done,omitzero"`

	Schedule string `json:"schedule,omitempty"` // of the success, or else of the last attempt
	Zone     string `json:"zone,omitempty"`
	Failed   int    `json:"failed,omitempty"` // the last attempt that no standby may repeat

	// Declared equals Done if an operator set the done-mark of a run id that had attempts. It is a time and not a flag,
	// because an earlier release preserves it while it changes Done.
	Declared time.Time `json:"declared,omitzero"`

	unknown unknown
}

func (m RunState) isDeclared() bool { return !m.Done.IsZero() && m.Declared.Equal(m.Done) }

// Started reports whether the run id is done, or has an attempt counted. Either may keep it from running again.
func (m RunState) Started() bool { return m.Attempts > 0 || !m.Done.IsZero() }

// RunRefusal is why r would get no lease because of its run id, whatever slots are free.
func (d *Document) RunRefusal(r backends.Request, at Moment) error {
	if r.RunID == "" {
		return nil
	}

	runState := d.Runs[r.RunID]
	if !runState.Done.IsZero() && !r.Rerun {
		return &backends.DoneError{Key: d.Key, RunID: r.RunID, At: runState.Done, Schedule: runState.Schedule, Zone: runState.Zone}
	}

	spent := d.attemptsRefusal(r, at)
	if l := d.FindSlot(func(l *Slot) bool { return l.RunID == r.RunID && l.Live(at) }); l != nil {
		no := l.heldError(d.Key, backends.SameRun, l.Expires, at)
		no.SameRun = true

		// A replacer leaves its own run id alone in two cases. With a schedule, each host of a fleet would stop the tick and
		// start it anew. With no attempt left, it would stop the run and then be refused itself.
		mustNotReplace := r.Schedule != "" || spent != nil
		no.Final = r.Replace && mustNotReplace && !r.Rerun && !l.Provisional
		return no
	}

	if spent != nil { // a report may be about to say that the attempt has succeeded
		return cmp.Or[error](d.unreportedRefusal(r, at), spent)
	}
	if r.Standby && !r.Rerun {
		return cmp.Or(d.standbyRefusal(r.RunID), d.newerTickRefusal(r, at), d.lockDelayRefusal(r.RunID, at))
	}
	return d.lockDelayRefusal(r.RunID, at)
}

// standbyRefusal refuses a run id whose last attempt must not be repeated. An older release says so only in its record.
func (d *Document) standbyRefusal(id string) error {
	runState := d.Runs[id]
	markedFailed := runState.Failed == runState.Attempts
	if runState.Attempts == 0 || (d.running(id) && !markedFailed) { // this spares each renewal the parsing of the records
		return nil
	}

	last := d.Log.Newest(func(r backends.Record) bool { return r.RunID == id && r.Outcome != backends.NotStarted })
	no := &backends.HeldError{Key: d.Key, Final: true, SameRun: true, Attempts: runState.Attempts, Since: runState.At, Until: runState.At}
	lastHasRecord := last != nil && last.Attempt == runState.Attempts && !d.running(id)

	switch {
	case lastHasRecord && conclusive(*last) && (markedFailed || !mayBeShutdown(*last)):
		no.Holder, no.Host, no.PID, no.Token = last.Holder, last.Host, last.PID, last.Token
		no.Reason = fmt.Sprintf("run %q has already ended on %s: %s", id, last.Holder, last.Outcome)
	case markedFailed:
		no.Reason = fmt.Sprintf("run %q has already ended without success", id)
	default:
		return nil
	}
	return no
}

// newerTickRefusal refuses a request for the latest tick once a later one of its schedule has started. Otherwise a standby
// could run an old tick after a new one, and overwrite its result.
func (d *Document) newerTickRefusal(r backends.Request, at Moment) error {
	own, isTick := TickOf(r.RunID)
	if !r.LatestTick || !isTick {
		return nil
	}

	cron := schedule.Recorded(r.Schedule, r.Zone)
	if cron == nil {
		return nil
	}

	for _, id := range d.newestRunIDs() {
		runState := d.Runs[id]
		tick, isTick := TickOf(id)
		if !isTick || !tick.After(own) || !cron.Has(tick) {
			continue
		}

		sameSchedule := runState.Schedule == "" || runState.Schedule == r.Schedule || schedule.Same(runState.Schedule, r.Schedule) // 0.2.0 drops it
		ranAhead := tick.After(cron.Tick(runState.At.Add(at.spread())))                                                            // with --run-id
		if !sameSchedule || ranAhead || !d.hasStarted(id) {
			continue
		}

		no := &backends.HeldError{Key: d.Key, Final: true, Since: runState.At, Until: runState.At,
			Reason: fmt.Sprintf("tick %s is left undone, because the newer tick %s has started", r.RunID, id)}

		if last := d.interruptedAttempt(r, d.attemptsOf(r, at), at); last != nil {
			return cmp.Or[error](d.unreportedRefusal(r, at), halfDone(no, last))
		}
		return no
	}

	return nil
}

// hasStarted reports whether a command with this run id may have started. A lease that is still provisional has started none.
func (d *Document) hasStarted(id string) bool {
	runState := d.Runs[id]
	if d.FindSlot(func(l *Slot) bool { return l.RunID == id && l.Provisional && !l.Released }) != nil {
		runState.Attempts--
	}
	return runState.Started()
}

// conclusive reports whether the job itself or an operator ended a run without success, and not trouble on its host.
func conclusive(r backends.Record) bool {
	shutDown := r.Outcome == backends.Failed && r.Signal != ""
	return r.Outcome.Traits().Conclusive && !shutDown
}

// mayBeShutdown reports whether the job died of HUP, INT or TERM. Release 0.2.0 does not record whether its lockrun
// got that signal.
func mayBeShutdown(r backends.Record) bool {
	return r.Outcome == backends.Failed && r.ExitCode != nil && slices.Contains([]int{129, 130, 143}, *r.ExitCode)
}

// countAttempts adds n to the attempts of a run id, sets its done-mark, and returns the attempts. A done-mark that is there
// stays, whatever becomes of a rerun or of a run that had lost its lease.
func (d *Document) countAttempts(id string, n int, done time.Time, at Moment) int {
	runState := d.Runs[id]
	runState.Rev, runState.At = d.NextRev(at), at.Now
	runState.Attempts = max(0, runState.Attempts+n)
	if runState.Done.IsZero() {
		runState.Done = done
	}
	if !done.IsZero() {
		runState.Declared = time.Time{}
	}

	d.SetRunState(id, runState)
	return runState.Attempts
}

// SetRunState replaces the mark of a run id.
func (d *Document) SetRunState(id string, runState RunState) {
	if d.Runs == nil {
		d.Runs = map[string]RunState{}
	}
	d.Runs[id] = runState
}

func (d *Document) noteSchedule(id, schedule, zone string) {
	if runState, ok := d.Runs[id]; ok && runState.Done.IsZero() {
		runState.Schedule, runState.Zone = schedule, zone
		d.Runs[id] = runState
	}
}

func (d *Document) noteFailure(r backends.Record) {
	if runState, ok := d.Runs[r.RunID]; ok && conclusive(r) {
		runState.Failed = runState.Attempts
		d.Runs[r.RunID] = runState
	}
}

// LastZone is the zone of the previous run with the schedule of r.
func (d *Document) LastZone(r backends.Request) string {
	if r.Schedule == "" {
		return ""
	}
	same := func(expr, zone string) bool {
		return zone != "" && (expr == r.Schedule || schedule.Same(expr, r.Schedule))
	}

	if l := d.FindSlot(func(l *Slot) bool { return l.Owner != r.Owner && same(l.Schedule, l.Zone) }); l != nil {
		return l.Zone
	}
	if last := d.Log.Newest(func(r backends.Record) bool { return same(r.Schedule, r.Zone) }); last != nil {
		return last.Zone
	}
	for _, id := range d.newestRunIDs() {
		if runState := d.Runs[id]; same(runState.Schedule, runState.Zone) {
			return runState.Zone
		}
	}
	return ""
}

// OtherSchedule reports whether the previous scheduled run had other times than r.
func (d *Document) OtherSchedule(r backends.Request) bool {
	if r.Schedule == "" {
		return false
	}

	last := d.Log.Newest(func(r backends.Record) bool { return r.Schedule != "" })
	return last != nil && last.Schedule != r.Schedule && !schedule.Same(last.Schedule, r.Schedule)
}

// running reports whether a slot still needs what is known about a run id.
func (d *Document) running(id string) bool {
	return d.FindSlot(func(l *Slot) bool { return l.RunID == id && !l.Released }) != nil
}

// Scheduled reports whether a schedule names this key's runs.
func (d *Document) Scheduled() bool {
	for _, runState := range d.Runs {
		if runState.Schedule != "" {
			return true
		}
	}
	return d.Log.Newest(func(r backends.Record) bool { return r.Schedule != "" }) != nil
}

// newestRunIDs returns the run ids, the one that changed last first.
func (d *Document) newestRunIDs() []string {
	return slices.SortedFunc(maps.Keys(d.Runs), func(a, b string) int {
		return cmp.Or(cmp.Compare(d.Runs[b].Rev, d.Runs[a].Rev), cmp.Compare(b, a))
	})
}

const (
	RecentRunStates = 8 // stay in the document
	recentSchedules = 4 // and the last tick of so many schedules, since older releases do not read ranges
)

// RunIDsToArchive returns the run ids that can be archived. Those that still run stay.
func (d *Document) RunIDsToArchive() []string {
	ids := d.newestRunIDs()

	lastTick := map[string]string{} // by schedule
	for _, id := range ids {
		expr := d.Runs[id].Schedule
		_, isTick := TickOf(id)
		if isTick && (lastTick[expr] != "" || len(lastTick) < recentSchedules) {
			lastTick[expr] = max(lastTick[expr], id)
		}
	}

	return slices.DeleteFunc(ids[min(len(ids), RecentRunStates):], func(id string) bool {
		return d.running(id) || id == lastTick[d.Runs[id].Schedule]
	})
}

// DropArchived removes the marks of ids, which were archived as old has them.
//
// Between that copy and this write, one of the run ids may have run again. Its mark here then says more than the archive,
// perhaps that the run is done. Such a mark stays, and is archived by a later compaction.
func (d *Document) DropArchived(old *Document, ids []string) {
	for _, id := range ids {
		d.Archived = true
		if d.Runs[id] == old.Runs[id] {
			delete(d.Runs, id)
		}
	}
}

// RestoreRunState takes an archived mark back into the document, unless that knows better. A done-mark beats any other.
func (d *Document) RestoreRunState(id string, runState RunState) {
	have, known := d.Runs[id]
	better := runState.Rev > have.Rev
	if runState.Done.IsZero() != have.Done.IsZero() {
		better = have.Done.IsZero()
	} else if runState.Done.IsZero() && max(runState.Attempts, have.Attempts) > maxAttemptsInRanges { // a range has the revision of its whole day
		better = runState.Attempts > have.Attempts
	}

	if better || !known {
		d.SetRunState(id, runState)
	}
}

// Schedules are those of a key's recent runs.
type Schedules []*schedule.Schedule

// LatestEnd is how long after its tick a run may end and still be recognised without its schedule.
const LatestEnd = 25 * time.Hour

// Schedules returns those that the document's marks and records name.
func (d *Document) Schedules() (all Schedules) {
	type named struct{ expr, zone string }

	used := map[named]bool{}
	for _, runState := range d.Runs {
		used[named{expr: runState.Schedule, zone: runState.Zone}] = true
	}
	for _, text := range d.Log.Recent {
		r := ParseRecord(text)
		used[named{expr: r.Schedule, zone: r.Zone}] = true
	}

	for s := range used {
		if s.expr == "" {
			continue
		}
		if parsed, err := schedule.ParseIn(s.expr, s.zone); err == nil {
			all = append(all, parsed)
		}
	}
	return all
}

// Foldable reports whether a mark may go into the ranges, where older releases do not look.
//
// A mark without a schedule may have lost it to an older release, or be a run id that only looks like a tick. It counts
// as a tick if one of the schedules has it, it ran at that time, and no run would be named after it any more.
func (all Schedules) Foldable(id string, runState RunState, at Moment) bool {
	tick, isTick := TickOf(id)
	tooManyAttempts := runState.Done.IsZero() && runState.Attempts > maxAttemptsInRanges
	if !isTick || runState.unknown != "" || runState.isDeclared() || tooManyAttempts { // a range cannot store these
		return false
	}
	if runState.Schedule != "" {
		return true
	}

	has := func(s *schedule.Schedule) bool { return s.Before(tick).Equal(tick) }
	current := func(s *schedule.Schedule) bool { return !s.Before(at.Early).After(tick) && has(s) }
	return runState.At.Sub(tick) < LatestEnd && slices.ContainsFunc(all, has) && !slices.ContainsFunc(all, current)
}
