package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// RunState is the stored state of a run id: how often it was attempted, and whether it has
// succeeded. Other comments refer to a non-zero Done field as a "done-mark".
type RunState struct {
	Rev      int64     `json:"rev"`
	Attempts int       `json:"n"`
	At       time.Time `json:"at"` // time of the last change
	Done     time.Time `json:"done,omitzero"`

	Schedule string `json:"schedule,omitempty"` // schedule of the successful attempt, or else of the last attempt
	Zone     string `json:"zone,omitempty"`
	Failed   int    `json:"failed,omitempty"` // number of the last attempt that failed and must not be retried by a standby

	// Declared is set to the same time as Done when an operator marks the run id as done with
	// "lockrun done". It stays zero if the run id had never been attempted.
	//
	// Declared is not a boolean because early releases changed Done without updating it. A stale
	// boolean would attribute a later successful run to the operator.
	Declared time.Time `json:"declared,omitzero"`

	// Refused is the first holder that was refused this tick because its twin on another schedule, or
	// in another zone, had succeeded. Such a tick is done, but has no record.
	Refused string `json:"refused,omitempty"`

	unknown unknown
}

func (r RunState) isDeclared() bool { return !r.Done.IsZero() && r.Declared.Equal(r.Done) }

func (r RunState) zonedSchedule() core.ZonedSchedule {
	return core.ZonedSchedule{Schedule: r.Schedule, Zone: r.Zone}
}

// Started reports whether the run id has been attempted or marked as done. If so, r is worth
// keeping, because a later run with the same id may have to be refused.
func (r RunState) Started() bool { return r.Attempts > 0 || !r.Done.IsZero() }

// RunRefusal returns an error if the state of r.RunID prevents granting a lease, regardless of free
// slots.
func (d *Document) RunRefusal(r backends.Request, at Moment) error {
	if r.RunID == "" {
		return nil
	}

	own := d.ownRunRefusal(r, at)
	if err := d.twinRefusal(r, own, at); err != nil {
		return err
	}
	return own
}

// ownRunRefusal is like RunRefusal, but ignores the twin of a tick.
func (d *Document) ownRunRefusal(r backends.Request, at Moment) error {
	runState := d.Runs[r.RunID]
	if !runState.Done.IsZero() && !r.Rerun {
		return &backends.DoneError{Key: d.Key, RunID: r.RunID, At: runState.Done, Schedule: runState.Schedule, Zone: runState.Zone}
	}

	spent := d.attemptsRefusal(r, at)
	if l := d.FindSlot(func(l *Slot) bool { return l.RunID == r.RunID && l.Live(at) }); l != nil {
		held := l.heldError(d.Key, backends.SameRun, l.Expires, at)
		held.SameRun = true

		// Another run holds a lease for the same run id. --replace normally stops that run, but
		// gives up in two cases:
		//
		//   - The job is scheduled. All hosts request the same tick, so they would keep stopping
		//     each other.
		//   - The run id has no attempts left, so the replacement could not start.
		mustNotReplace := r.Schedule != "" || spent != nil
		held.Final = r.Replace && mustNotReplace && !r.Rerun && !l.Provisional
		return held
	}

	// No attempts are left. Just after a store outage, return a temporary refusal instead of the
	// final one, because the last attempt may still report a success.
	if spent != nil {
		return cmp.Or[error](d.unreportedRefusal(r, at), spent)
	}
	if r.Standby && !r.Rerun {
		return cmp.Or(d.standbyRefusal(r.RunID), d.newerTickRefusal(r, at), d.lockDelayRefusal(r.RunID, at))
	}
	return d.lockDelayRefusal(r.RunID, at)
}

// standbyRefusal returns an error if a standby must not retry this run id. A standby takes over
// after a host failure, but not, for example, after the job itself has failed. Run states of early
// releases lack RunState.Failed, so the run history is checked as well.
func (d *Document) standbyRefusal(id string) error {
	runState := d.Runs[id]
	markedFailed := runState.Failed == runState.Attempts
	if runState.Attempts == 0 || (d.running(id) && !markedFailed) {
		// The run id has not started, or its lease has not been released, so there is no reported
		// failure to look up. Returning here avoids parsing the run history on every lease renewal.
		return nil
	}

	last := d.Log.Newest(func(r backends.Record) bool { return r.RunID == id && r.Outcome != backends.NotStarted })
	held := &backends.HeldError{Key: d.Key, Final: true, SameRun: true, Attempts: runState.Attempts, Since: runState.At, Until: runState.At}
	lastHasRecord := last != nil && last.Attempt == runState.Attempts && !d.running(id)

	switch {
	case lastHasRecord && conclusive(*last) && (markedFailed || !mayBeShutdown(*last)):
		held.Holder, held.Host, held.PID, held.Token = last.Holder, last.Host, last.PID, last.Token
		held.Reason = fmt.Sprintf("run %q has already ended on %s: %s", id, last.Holder, last.Outcome)
	case markedFailed:
		held.Reason = fmt.Sprintf("run %q has already ended without success", id)
	default:
		return nil
	}
	return held
}

// newerTickRefusal refuses a request with LatestTick set if a later tick of the same schedule has
// started. Otherwise a standby could run an old tick after a newer one and overwrite the newer
// result.
func (d *Document) newerTickRefusal(r backends.Request, at Moment) error {
	own, isTick := schedule.ParseTick(r.RunID)
	if !r.LatestTick || !isTick {
		return nil
	}

	cron := schedule.Recorded(r.Schedule, r.Zone)
	if cron == nil {
		return nil
	}

	for _, id := range d.newestRunIDs() {
		runState := d.Runs[id]
		tick, isTick := schedule.ParseTick(id)
		if !isTick || !tick.After(own) || !cron.Has(tick) {
			continue
		}

		// If no schedule is stored, assume that it is the same, because version 0.2.0 did not store
		// it.
		sameSchedule := runState.Schedule == "" || runState.Schedule == r.Schedule || schedule.Same(runState.Schedule, r.Schedule)
		// A user can run a future tick early by passing its time to --run-id. Such a run must not
		// block earlier ticks.
		ranAhead := tick.After(cron.Tick(runState.At.Add(at.spread())))
		if !sameSchedule || ranAhead || !d.hasStarted(id) {
			continue
		}

		held := &backends.HeldError{Key: d.Key, Final: true, Since: runState.At, Until: runState.At,
			Reason: fmt.Sprintf("tick %s is left undone, because the newer tick %s has started", r.RunID, id)}

		if last := d.interruptedAttempt(r, d.attemptsOf(r, at), at); last != nil {
			return cmp.Or[error](d.unreportedRefusal(r, at), halfDone(held, last))
		}
		return held
	}

	return nil
}

// hasStarted reports whether a job with this run id may have started.
func (d *Document) hasStarted(id string) bool {
	return d.StartedAttempts(id) > 0 || !d.Runs[id].Done.IsZero()
}

// StartedAttempts returns how many jobs with this run id may have started. It ignores an attempt
// whose lease is still provisional, because a run starts its job only after confirming its leases
// on all of its stores and keys.
func (d *Document) StartedAttempts(id string) int {
	if d.FindSlot(func(l *Slot) bool { return l.RunID == id && l.Provisional && !l.Released }) != nil {
		return d.Runs[id].Attempts - 1
	}
	return d.Runs[id].Attempts
}

// conclusive reports whether a run's failure is final, so that a standby must not retry it. That is
// the case if the job itself failed or an operator ended it, but not after a host problem such as a
// crash or a shutdown.
func conclusive(r backends.Record) bool {
	shutDown := r.Outcome == backends.Failed && r.Signal != ""
	return r.Outcome.Traits().Conclusive && !shutDown
}

// mayBeShutdown reports whether the job died from SIGHUP, SIGINT or SIGTERM, which may indicate a
// host shutdown. This guess from the exit code is needed because version 0.2.0 does not record
// whether lockrun itself was signalled.
func mayBeShutdown(r backends.Record) bool {
	return r.Outcome == backends.Failed && r.ExitCode != nil && slices.Contains([]int{129, 130, 143}, *r.ExitCode)
}

// countAttempts adds n to the attempt count of a run id and returns the new count. If `done` is not
// zero, it is recorded as the run id's completion time. An existing completion time is never
// changed, even by a rerun or by a run that lost its lease.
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

// SetRunState replaces the state of a run id.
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

// LastZone returns the time zone of the previous run that had the same schedule as r, or "".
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
	if last := d.lastScheduled(same); last != nil {
		return last.Zone
	}
	for _, id := range d.newestRunIDs() {
		if runState := d.Runs[id]; same(runState.Schedule, runState.Zone) {
			return runState.Zone
		}
	}
	return ""
}

// OtherSchedule reports whether the previous scheduled run used a different schedule from r.
func (d *Document) OtherSchedule(r backends.Request) bool {
	if r.Schedule == "" {
		return false
	}

	last := d.lastScheduled(func(expr, _ string) bool { return expr != "" })
	return last != nil && last.Schedule != r.Schedule && !schedule.Same(last.Schedule, r.Schedule)
}

// running reports whether an unreleased lease, live or expired, has this run id.
func (d *Document) running(id string) bool {
	return d.FindSlot(func(l *Slot) bool { return l.RunID == id && !l.Released }) != nil
}

// Scheduled reports whether any recent run of the key had a schedule.
func (d *Document) Scheduled() bool {
	for _, runState := range d.Runs {
		if runState.Schedule != "" {
			return true
		}
	}
	return d.Log.Newest(func(r backends.Record) bool { return r.Schedule != "" }) != nil
}

// newestRunIDs returns the run ids in d.Runs, most recently changed first.
func (d *Document) newestRunIDs() []string {
	return slices.SortedFunc(maps.Keys(d.Runs), func(a, b string) int {
		return cmp.Or(cmp.Compare(d.Runs[b].Rev, d.Runs[a].Rev), cmp.Compare(b, a))
	})
}
