package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/unresolved"
)

// Document.FinalAttempts is used to report runs that were interrupted and cannot be retried because
// they reached the --attempts limit.
//
// An entry is added when the last permitted attempt gets its lease, in the same write that grants
// or confirms the lease. The entry is removed by the write that reports a normal exit. If the entry
// outlives the lease, the attempt must have been interrupted, even if the expired lease has since
// been removed.
//
// In data of early releases the list can be out of date, so each entry is checked against its
// RunState.

const (
	maxUnresolved    = 20 // maximum number of interrupted run ids remembered per key
	maxUnresolvedAge = 30 * 24 * time.Hour

	// maxEntriesPerRunID is how many interrupted attempts of one run id are remembered. One is not
	// enough, because an attempt also looks interrupted while its host cannot reach the store. If
	// the newest attempt turns out to have exited normally, reports must show the previous
	// interrupted attempt again.
	maxEntriesPerRunID = 2
)

// FinalAttempt tracks the last attempt that --attempts allows for a run id. If that attempt is
// interrupted, it cannot be retried, so the entry is kept in order to report the unfinished run.
type FinalAttempt struct {
	RunID     string    `json:"run_id"`
	Attempt   int       `json:"attempt"`
	StartedAt time.Time `json:"at"`
	Token     int64     `json:"token"`
	Holder    string    `json:"holder"`
	Schedule  string    `json:"schedule,omitempty"`

	// These fields are copied from the attempt's record, because the record is eventually archived.
	Outcome backends.Outcome `json:"outcome,omitempty"`
	Signal  string           `json:"signal,omitempty"`
	EndedAt time.Time        `json:"ended,omitzero"`

	// Done is true while the run id is marked as done, which hides this attempt from reports. The
	// entry is kept unless the list is full, so that the attempt can be reported again if an
	// operator removes the mark.
	Done bool `json:"done,omitempty"`

	unknown unknown
}

// hasSlot reports whether l is the lease of this attempt. It does not compare fencing tokens,
// because a lease's token can change after the lease is granted; see CreationTooSlow.
func (a *FinalAttempt) hasSlot(l *Slot) bool {
	return l.RunID == a.RunID && l.Attempt == a.Attempt && l.At.Equal(a.StartedAt)
}

func (a *FinalAttempt) outcome() backends.Outcome { return cmp.Or(a.Outcome, backends.Crashed) }

// voidedBy reports whether the attempt should no longer be listed as interrupted, given the current
// state of its run id. There are two cases:
//
//   - The attempt seemed to have crashed, but has since reported an ordinary failure.
//   - The attempt no longer counts, for example because the attempt counter was reset.
func (a *FinalAttempt) voidedBy(runState RunState) bool {
	failedUnseen := a.outcome() == backends.Crashed && runState.Failed == a.Attempt
	return runState.Attempts < a.Attempt || failedUnseen
}

func (d *Document) isRunning(a *FinalAttempt, at Moment) bool {
	l := d.FindSlot(a.hasSlot)
	return l != nil && l.Live(at)
}

// updateFinalAttempts updates d.FinalAttempts from the document's slots, records and run states.
func (d *Document) updateFinalAttempts(at Moment) {
	for i := range d.Slots {
		d.enterFinalAttempt(&d.Slots[i])
	}

	var kept []FinalAttempt
	for _, a := range d.FinalAttempts {
		if d.isRunning(&a, at) || d.updateEnded(&a, at) {
			kept = append(kept, a)
		}
	}

	d.FinalAttempts = kept
	d.trimFinalAttempts(at)
}

func (s *Slot) isFinalAttempt() bool {
	return s.RunID != "" && s.MaxAttempts > 0 && s.Attempt >= s.MaxAttempts
}

func (d *Document) enterFinalAttempt(l *Slot) {
	if !l.isFinalAttempt() || l.Provisional || l.Recorded || !d.Runs[l.RunID].Done.IsZero() {
		return
	}

	if i := slices.IndexFunc(d.FinalAttempts, func(a FinalAttempt) bool { return a.hasSlot(l) }); i >= 0 {
		d.FinalAttempts[i].Token = l.Token
		return
	}

	d.FinalAttempts = append(d.FinalAttempts,
		FinalAttempt{RunID: l.RunID, Attempt: l.Attempt, StartedAt: l.At, Token: l.Token, Holder: l.Holder, Schedule: l.Schedule})
	slices.SortStableFunc(d.FinalAttempts, func(a, b FinalAttempt) int { return cmp.Compare(a.Token, b.Token) })
}

// updateEnded fills in the outcome of a run id's last permitted attempt, once its lease has ended.
// It reports whether to keep the attempt in d.FinalAttempts. Only interrupted attempts, such as
// crashes, are kept, and for no longer than maxUnresolvedAge.
func (d *Document) updateEnded(a *FinalAttempt, at Moment) (keep bool) {
	rec := d.Log.Find(a.Token)
	if l := d.FindSlot(a.hasSlot); l != nil && !l.Recorded {
		rec = new(l.CrashRecord(d.Key, at))
	}

	if rec != nil {
		neverStarted := rec.Outcome == backends.Lost && rec.Tries == 0
		if neverStarted || !health.Interrupted(rec) {
			return false
		}
		a.Outcome, a.Signal, a.EndedAt = rec.Outcome, rec.Signal, rec.EndedAt
	}

	if runState, known := d.Runs[a.RunID]; known {
		if a.voidedBy(runState) {
			return false
		}
		a.Done = !runState.Done.IsZero()
	}

	return at.Now.Sub(cmp.Or(a.EndedAt, a.StartedAt)) <= maxUnresolvedAge
}

// trimFinalAttempts enforces the size limits of d.FinalAttempts. Entries whose run id is marked as
// done are the first to be dropped, followed by the oldest entries. A running attempt is never
// dropped.
func (d *Document) trimFinalAttempts(at Moment) {
	entries := map[string]int{} // number of entries per run id

	for _, done := range []bool{false, true} {
		for i, a := range slices.Backward(d.FinalAttempts) {
			switch n := entries[a.RunID]; {
			case a.Done != done, d.isRunning(&a, at):
			case n == maxEntriesPerRunID, n == 0 && len(entries) == maxUnresolved:
				d.FinalAttempts = slices.Delete(d.FinalAttempts, i, i+1)
			default:
				entries[a.RunID]++
			}
		}
	}
}

// removeFinalAttempts updates d.FinalAttempts after lease l has ended with outcome o. If the job
// never started, it removes only that lease's attempt. If the job succeeded, it removes all
// attempts with the same run id.
func (d *Document) removeFinalAttempts(l *Slot, o backends.Outcome) {
	d.FinalAttempts = slices.DeleteFunc(d.FinalAttempts, func(a FinalAttempt) bool {
		return (o == backends.NotStarted && a.hasSlot(l)) || (o == backends.Succeeded && a.RunID == l.RunID)
	})
}

// finalAttemptRecord builds a run record for attempt n of a run id from d.FinalAttempts, or returns
// nil if it is not listed. An attempt is listed only if it is the last one that --attempts allows,
// and is running or was interrupted.
func (d *Document) finalAttemptRecord(id string, n int) *backends.Record {
	for _, a := range slices.Backward(d.FinalAttempts) {
		if a.RunID == id && a.Attempt == n {
			return &backends.Record{Key: d.Key, RunID: id, Attempt: n, Tries: 1, Token: a.Token, Holder: a.Holder,
				Outcome: a.outcome(), Signal: a.Signal, StartedAt: a.StartedAt, EndedAt: a.EndedAt}
		}
	}
	return nil
}

// Unresolved returns the runs whose last permitted attempt was interrupted, newest first. It skips
// any entry of d.FinalAttempts that has no state in d.Runs, so the caller must first load the
// missing states from the archive.
func (d *Document) Unresolved(at Moment) (runs []unresolved.Run) {
	d.updateFinalAttempts(at)

	for _, a := range slices.Backward(d.FinalAttempts) {
		runState, retained := d.Runs[a.RunID]
		listed := slices.ContainsFunc(runs, func(r unresolved.Run) bool { return r.RunID == a.RunID })
		if !retained || listed || a.Done || d.isRunning(&a, at) {
			continue
		}

		run := unresolved.Run{Key: d.Key, RunID: a.RunID, Schedule: a.Schedule, Attempts: runState.Attempts,
			Token: a.Token, Holder: a.Holder, StartedAt: a.StartedAt, Reported: a.outcome() != backends.Crashed}
		if l := d.FindSlot(func(l *Slot) bool { return l.RunID == a.RunID && l.Live(at) }); l != nil {
			run.RunningOn = l.Holder
		}
		runs = append(runs, run)
	}
	return runs
}
