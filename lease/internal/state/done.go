package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/health"
	"github.com/lockrun/lockrun/internal/reason"
)

// An operator can declare that a run id has succeeded. That is stored as an ordinary done-mark, and as a success without a
// token. So every release obeys it, and sees the job as healthy again.

// MarkDone marks the run id of rec as done, and records that. The document must have the mark of that id.
//
// It refuses while a run with that id has a slot, since its work may still go on. It counts no attempt.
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

	d.countAttempts(id, 0, time.Time{}, at)
	d.noteSchedule(id, rec.Schedule, rec.Zone)
	d.countAttempts(id, 0, at.Now, at)

	if runState := d.Runs[id]; runState.Attempts > 0 {
		runState.Declared = runState.Done
		d.SetRunState(id, runState)
	}

	d.Did = "marked as done by " + rec.Holder
	return nil
}

// recordCrashesOf records the leases of a run id that have run out. After the mark they would count as new failures.
func (d *Document) recordCrashesOf(id string, k backends.Keep, at Moment) {
	for i := range d.Slots {
		if l := &d.Slots[i]; l.RunID == id && !l.Recorded && !l.Released && !l.Provisional {
			l.Recorded = true
			d.Log.add(l.CrashRecord(d.Key, at), k, at)
		}
	}
}

// ForgetDone lets a run id run again, and returns the mark that replaces its copies in the archives.
//
// After a real success, the count of attempts starts anew. But to undo an operator's mark restores what was before it: a
// payment that had no attempt left must not start again by itself, and has to need a look again.
func (d *Document) ForgetDone(id string, at Moment) (blank RunState) {
	blank = RunState{Rev: d.NextRev(at), At: at.Now}

	runState := blank
	hadRecord := d.Log.undoManualSuccess(id) // release 1.3.0 does not set Mark.Declared
	if hadRecord || d.Runs[id].isDeclared() {
		runState = d.Runs[id]
		runState.Declared = time.Time{}
		runState.Rev, runState.At, runState.Done = blank.Rev+1, blank.At, time.Time{} // so that it replaces the blank copies
	}

	d.SetRunState(id, runState)
	d.Did = "a done-mark was forgotten"
	return blank
}

// undoManualSuccess notes in each of the document's copies of an operator's mark that it no longer counts. It reports false if the
// last success of the run id was a real one, or is no longer among the recent records.
func (g *Log) undoManualSuccess(id string) bool {
	isSuccess := func(r backends.Record) bool { return r.RunID == id && r.Outcome == backends.Succeeded }

	records := slices.Concat(g.Records(), g.PinnedOnly())
	i := slices.IndexFunc(records, isSuccess)
	if i < 0 || !health.IsMark(&records[i]) || health.IsUndoneMark(&records[i]) {
		return false
	}

	success := records[i]
	isCopy := func(line string) bool { return sameRecord(ParseRecord(line), success) }

	success.Reason = reason.Undone(success.Reason)
	recent := slices.IndexFunc(g.Recent, isCopy)
	if recent >= 0 {
		g.Recent[recent] = rewrite(g.Recent[recent], success)
	}
	g.Pinned = slices.DeleteFunc(g.Pinned, isCopy)

	if g.LastSuccess != nil && g.LastSuccess.Owner == success.Owner {
		g.LastSuccess = g.Newest(func(r backends.Record) bool { return r.Outcome == backends.Succeeded && !health.IsUndoneMark(&r) })
	}
	return recent >= 0
}
