package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/health"
	"github.com/lockrun/lockrun/internal/unresolved"
)

// The last attempt that --attempts permits is added to Document.FinalAttempts when its lease is granted or confirmed,
// and removed when it reports a normal exit. This needs no extra writes. An entry without a live lease is therefore an
// interrupted attempt, even if an older version recorded the crash.
//
// Older versions preserve the list without updating it. They do update the RunState, so the RunState determines whether
// an entry is still unresolved. Version 0.2.0 drops the list, which removes the interrupted runs from reports but
// permits no additional attempt.

const (
	maxUnresolved    = 20 // run ids per key
	maxUnresolvedAge = 30 * 24 * time.Hour

	// maxEntriesPerRunID is how many attempts of one run id Document.FinalAttempts keeps. One is not enough, because
	// the newest attempt may appear to have crashed and then report a normal exit once its host can reach the store.
	// Its entry is then removed, and the entry of the previous interrupted attempt is needed again.
	maxEntriesPerRunID = 2
)

// FinalAttempt describes the last attempt that --attempts permits for a run id, while it is running or after it was
// interrupted.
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

	// Done is true while the run id is marked as done. Such an entry is kept if there is room, because an operator can
	// remove the mark.
	Done bool `json:"done,omitempty"`

	unknown unknown
}

// hasSlot reports whether l is the lease of this attempt. It does not compare tokens, because a key's first lease can
// be given a new token; see CreationTooSlow.
func (a *FinalAttempt) hasSlot(l *Slot) bool {
	return l.RunID == a.RunID && l.Attempt == a.Attempt && l.At.Equal(a.StartedAt)
}

func (a *FinalAttempt) outcome() backends.Outcome { return cmp.Or(a.Outcome, backends.Crashed) }

// voidedBy reports whether runState, the current state of the run id, shows that this attempt should no longer be
// listed as interrupted. That is so if the attempt count has dropped below a.Attempt, for example because the count was
// reset. It is also so if the attempt appeared to have crashed, but has since reported an ordinary failure.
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

// trimFinalAttempts enforces the size limits of d.FinalAttempts. It drops entries that are done first and then the
// oldest, but never a running attempt.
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

// removeFinalAttempts removes the entry of a lease that started no job, or all entries of a run id that has succeeded.
func (d *Document) removeFinalAttempts(l *Slot, o backends.Outcome) {
	d.FinalAttempts = slices.DeleteFunc(d.FinalAttempts, func(a FinalAttempt) bool {
		return (o == backends.NotStarted && a.hasSlot(l)) || (o == backends.Succeeded && a.RunID == l.RunID)
	})
}

// finalAttemptRecord builds a run record for attempt n of a run id from its entry in d.FinalAttempts, or returns nil if
// there is no entry. An attempt that has ended has an entry only if it was the last one that --attempts permitted and
// it was interrupted.
func (d *Document) finalAttemptRecord(id string, n int) *backends.Record {
	for _, a := range slices.Backward(d.FinalAttempts) {
		if a.RunID == id && a.Attempt == n {
			return &backends.Record{Key: d.Key, RunID: id, Attempt: n, Tries: 1, Token: a.Token, Holder: a.Holder,
				Outcome: a.outcome(), Signal: a.Signal, StartedAt: a.StartedAt, EndedAt: a.EndedAt}
		}
	}
	return nil
}

// Unresolved returns the runs whose last permitted attempt was interrupted, newest first. The caller must have restored
// the archived RunState of every entry in d.FinalAttempts.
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
