package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// With "lockrun done", an operator can declare that a run id has succeeded. The declaration is
// stored like a real success: RunState.Done is set, and a success record is added, although without
// a fencing token.

// MarkDone marks rec.RunID as done and adds rec to the log, without counting an attempt. Any
// archived state of the run id must already have been restored into the document.
//
// MarkDone fails while a run with that id occupies a slot, because its work may still be in
// progress.
func (d *Document) MarkDone(rec backends.Record, k backends.Keep, at Moment) error {
	id := rec.RunID

	old := d.Runs[id]
	if !old.Done.IsZero() {
		return &backends.DoneError{Key: d.Key, RunID: id, At: old.Done, Schedule: old.Schedule, Zone: old.Zone}
	}
	if l := d.FindSlot(func(l *Slot) bool { return l.RunID == id && l.occupied(at) }); l != nil {
		return l.heldError(d.Key, l.reason(at), l.until(at), at)
	}

	k = d.AdoptRetention(k, at)
	d.recordCrashesOf(id, k, at)

	rec.Schedule, rec.Zone = cmp.Or(rec.Schedule, old.Schedule), cmp.Or(rec.Zone, old.Zone)
	rec.About = d.Log.about()
	d.Log.NoteUnmarked()
	d.Log.add(Dated(rec, at), k, at)

	d.setDone(id, rec.Schedule, rec.Zone, at)
	if runState := d.Runs[id]; runState.Attempts > 0 {
		runState.Declared = runState.Done
		d.SetRunState(id, runState)
	}

	d.Did = "marked as done by " + rec.Holder
	return nil
}

// setDone sets the done-mark of a run id, without a record.
func (d *Document) setDone(id, schedule, zone string, at Moment) {
	d.countAttempts(id, 0, time.Time{}, at)
	d.noteSchedule(id, schedule, zone)
	d.countAttempts(id, 0, at.Now, at)
}

// recordCrashesOf records a crash for each expired lease of the run id. Call it before marking the
// run id as done, because crashes recorded afterwards would count as new failures.
func (d *Document) recordCrashesOf(id string, k backends.Keep, at Moment) {
	for i := range d.Slots {
		if l := &d.Slots[i]; l.RunID == id && !l.Recorded && !l.Released && !l.Provisional {
			l.Recorded = true
			d.Log.add(l.CrashRecord(d.Key, at), k, at)
		}
	}
}

// ForgetDone allows a run id that is marked as done to run again. It returns a blank RunState,
// which the caller must write over the archived copies of the run id's state.
//
// If the job really succeeded, its attempt count is reset. If an operator only declared it
// successful with "lockrun done", the earlier state is restored, including the attempt count. A job
// that had used all its attempts therefore does not restart automatically, and is again reported as
// needing attention.
func (d *Document) ForgetDone(id string, at Moment) (blank RunState) {
	blank = RunState{Rev: d.NextRev(at), At: at.Now}

	runState := blank
	hadRecord := d.Log.undoManualSuccess(id) // version 1.3.0 does not set RunState.Declared
	if hadRecord || d.Runs[id].isDeclared() {
		runState = d.Runs[id]
		runState.Declared = time.Time{}
		// The caller overwrites the archived state with the empty state in blank. The higher
		// revision wins, so give the restored state a revision above blank.Rev.
		runState.Rev, runState.At, runState.Done = blank.Rev+1, blank.At, time.Time{}
	}

	d.SetRunState(id, runState)
	d.Did = "a done-mark was forgotten"
	return blank
}

// undoManualSuccess undoes the success record that "lockrun done" wrote for the run id, in
// l.Recent, l.Pinned and l.LastSuccess. It returns false if the run id's last success was a real
// run, or is no longer in l.Recent.
func (l *Log) undoManualSuccess(id string) bool {
	isSuccess := func(r backends.Record) bool { return r.RunID == id && r.Outcome == backends.Succeeded }

	records := slices.Concat(l.Records(), l.PinnedOnly())
	i := slices.IndexFunc(records, isSuccess)
	if i < 0 || !health.IsMark(&records[i]) || health.IsUndoneMark(&records[i]) {
		return false
	}

	success := records[i]
	isCopy := func(line string) bool { return sameRecord(ParseRecord(line), success) }

	success.Reason = reason.Undone(success.Reason)
	recent := slices.IndexFunc(l.Recent, isCopy)
	if recent >= 0 {
		l.Recent[recent] = rewrite(l.Recent[recent], success)
	}
	l.Pinned = slices.DeleteFunc(l.Pinned, isCopy)

	if l.LastSuccess != nil && l.LastSuccess.Owner == success.Owner {
		l.LastSuccess = l.Newest(func(r backends.Record) bool { return r.Outcome == backends.Succeeded && !health.IsUndoneMark(&r) })
	}
	return recent >= 0
}

// AcknowledgeDuplicates adds a note to the reason of each run of runID that had a duplicate, and
// reports whether any record changed. A success record would instead hide later failures.
func (d *Document) AcknowledgeDuplicates(runID, operator, why string) (changed bool) {
	acknowledged := func(line string) string {
		r := ParseRecord(line)
		if r.RunID != runID || !health.AwaitsAcknowledgement(&r) {
			return line
		}

		r.Reason, changed = reason.Acknowledged(r.Reason, operator, why), true
		return rewrite(line, r)
	}

	l := &d.Log
	for _, lines := range [][]string{l.Recent, l.Pinned} {
		for i, line := range lines {
			lines[i] = acknowledged(line)
		}
	}
	if l.LastSuccess != nil {
		l.LastSuccessLine.RawMessage = []byte(acknowledged(string(l.LastSuccessLine.RawMessage)))
		l.LastSuccess = l.LastSuccessLine.record()
	}

	d.Did = "a duplicate was acknowledged by " + operator
	return changed
}
