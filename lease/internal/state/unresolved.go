package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/health"
	"github.com/lockrun/lockrun/internal/unresolved"
)

// The last attempt that --attempts permits is entered in Document.FinalAttempts by the write that grants or confirms its
// lease, and removed by the write that reports a normal end. An entry without a live lease is therefore an interrupted
// attempt, even if a host of an earlier release recorded the crash, and no write is added to a run.
//
// Earlier releases preserve the list but do not update it. They do update the run id's Mark, so the Mark decides whether an
// entry is still unresolved. Release 0.2.0 drops the list, which hides the runs but permits no additional attempt.

const (
	maxUnresolved    = 20 // run ids of a key
	maxUnresolvedAge = 30 * 24 * time.Hour

	// A late report can show that the newest attempt of a run id ended normally, and the one before it then counts again.
	maxEntriesPerRunID = 2
)

// FinalAttempt is a last permitted attempt that is running or was interrupted.
type FinalAttempt struct {
	RunID     string    `json:"run_id"`
	Attempt   int       `json:"attempt"`
	StartedAt time.Time `json:"at"`
	Token     int64     `json:"token"`
	Holder    string    `json:"holder"`
	Schedule  string    `json:"schedule,omitempty"`

	// These are copied from the attempt's record, which later moves to a page.
	Outcome backends.Outcome `json:"outcome,omitempty"`
	Signal  string           `json:"signal,omitempty"`
	EndedAt time.Time        `json:"ended,omitzero"`

	// Done is set while the run id has a done-mark. The entry stays if there is room, because the mark can be undone.
	Done bool `json:"done,omitempty"`

	unknown unknown
}

// hasSlot does not compare tokens, because the first lease of a key can get a new token; see CreationTooSlow.
func (a *FinalAttempt) hasSlot(l *Slot) bool {
	return l.RunID == a.RunID && l.Attempt == a.Attempt && l.At.Equal(a.StartedAt)
}

func (a *FinalAttempt) outcome() backends.Outcome { return cmp.Or(a.Outcome, backends.Crashed) }

// voidedBy reports whether mark shows that the attempt no longer counts, or that it ended normally although no record of
// that was seen.
func (a *FinalAttempt) voidedBy(runState RunState) bool {
	failedUnseen := a.outcome() == backends.Crashed && runState.Failed == a.Attempt
	return runState.Attempts < a.Attempt || failedUnseen
}

func (d *Document) isRunning(a *FinalAttempt, at Moment) bool {
	l := d.FindSlot(a.hasSlot)
	return l != nil && l.Live(at)
}

// updateFinalAttempts brings FinalAttempts up to date with the slots, records and marks in the document.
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

func (d *Document) enterFinalAttempt(l *Slot) {
	isFinal := l.RunID != "" && l.MaxAttempts > 0 && l.Attempt >= l.MaxAttempts
	if !isFinal || l.Provisional || l.Recorded || !d.Runs[l.RunID].Done.IsZero() {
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

// updateEnded updates an entry whose lease has ended, and reports whether to keep it.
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

// trimFinalAttempts keeps the running attempts, and the newest of the others. Those with a done-mark are dropped first.
func (d *Document) trimFinalAttempts(at Moment) {
	entries := map[string]int{} // by run id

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

// removeFinalAttempts removes the entry of a lease that started no job, or all entries of a run id that has succeeded.
func (d *Document) removeFinalAttempts(l *Slot, o backends.Outcome) {
	d.FinalAttempts = slices.DeleteFunc(d.FinalAttempts, func(a FinalAttempt) bool {
		return (o == backends.NotStarted && a.hasSlot(l)) || (o == backends.Succeeded && a.RunID == l.RunID)
	})
}

// finalAttemptRecord reconstructs the record of attempt n of a run id, if that was final and interrupted. Otherwise it returns nil.
func (d *Document) finalAttemptRecord(id string, n int) *backends.Record {
	for _, a := range slices.Backward(d.FinalAttempts) {
		if a.RunID == id && a.Attempt == n {
			return &backends.Record{Key: d.Key, RunID: id, Attempt: n, Tries: 1, Token: a.Token, Holder: a.Holder,
				Outcome: a.outcome(), Signal: a.Signal, StartedAt: a.StartedAt, EndedAt: a.EndedAt}
		}
	}
	return nil
}

// Unresolved returns the key's unresolved runs, newest first. The caller must have restored the archived marks of all
// FinalAttempts.
func (d *Document) Unresolved(at Moment) (runs []unresolved.Run) {
	d.updateFinalAttempts(at)

	for _, a := range slices.Backward(d.FinalAttempts) {
		runState, retained := d.Runs[a.RunID]
		listed := slices.ContainsFunc(runs, func(r unresolved.Run) bool { return r.RunID == a.RunID })
		if !retained || listed || a.Done || d.isRunning(&a, at) {
			continue
		}

		run := unresolved.Run{Key: d.Key, RunID: a.RunID, Schedule: a.Schedule, Holder: a.Holder, StartedAt: a.StartedAt, Attempts: runState.Attempts}
		if l := d.FindSlot(func(l *Slot) bool { return l.RunID == a.RunID && l.Live(at) }); l != nil {
			run.RunningOn = l.Holder
		}
		runs = append(runs, run)
	}
	return runs
}
