package state

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
)

// Nobody is there to tell of a crash when it happens. So the job's next request does, whether it is granted or not, and marks
// the slot so that no later one does it again. Another job that only holds the key has no hook for it, and leaves a note.

// crashed reports whether r finds this lease of another run ended without a release.
func (l *Slot) crashed(r backends.Request, at Moment) bool {
	return !l.Released && !l.Live(at) && !l.unused(r, at) && l.Owner != r.Owner
}

// UnreceivedToken returns the token of a lease that has run out although its owner still asks for one, or 0.
func (d *Document) UnreceivedToken(owner string, at Moment) int64 {
	if l := d.FindSlot(func(l *Slot) bool { return l.Owner == owner && !l.Live(at) }); l != nil {
		return l.Token
	}
	if rec := d.Log.Newest(func(r backends.Record) bool { return r.Owner == owner && r.Outcome == backends.Crashed }); rec != nil {
		return rec.Token
	}
	return 0
}

// mustIgnoreCrashes reports whether r must not act on a crash. A drained host touches no key. And a run that still doubts the
// store has to give the host of that lease time for its report: the crash may be none.
func (d *Document) mustIgnoreCrashes(r backends.Request, at Moment) bool {
	return d.Rules.drainRefusal(r, at) != nil || d.cautionRefusal(r, at) != nil
}

// CollectCrashes returns the crashes of the key's own runs that nobody has been told of, and marks them as told.
func (d *Document) CollectCrashes(r backends.Request, at Moment) (crashes []backends.Record) {
	for i := range d.Slots {
		l := &d.Slots[i]
		if l.CrashReported || l.Job != "" || !l.crashed(r, at) || d.mustIgnoreCrashes(r, at) {
			continue
		}

		rec := d.Log.Find(l.Token)
		if rec == nil {
			rec = new(l.CrashRecord(d.Key, at))
		}

		if rec.Outcome == backends.Crashed { // an earlier release records a lost lease without freeing its slot
			l.CrashReported = true
			d.Did = "found crashed by " + r.Holder
			crashes = append(crashes, *rec)
		}
	}

	return append(d.collectPendingCrashes(r, at), crashes...)
}

// maxPendingCrashes limits Document.Untold.
const maxPendingCrashes = 16

// deferCrash keeps the news of a crash for the key's own job, if r is of another and is about to clear that slot.
func (d *Document) deferCrash(l *Slot, r backends.Request, at Moment) {
	if r.Job != "" && l.Job == "" && !l.CrashReported && l.crashed(r, at) {
		d.PendingCrashes = append(d.PendingCrashes[max(0, len(d.PendingCrashes)-maxPendingCrashes+1):], l.Token)
	}
}

// collectPendingCrashes is CollectCrashes for those of deferCrash. A late report may have corrected one since.
func (d *Document) collectPendingCrashes(r backends.Request, at Moment) (crashes []backends.Record) {
	if len(d.PendingCrashes) == 0 || d.mustIgnoreCrashes(r, at) {
		return nil
	}

	for _, token := range d.PendingCrashes {
		if rec := d.Log.Find(token); rec != nil && rec.Outcome == backends.Crashed {
			d.Did = "found crashed by " + r.Holder
			crashes = append(crashes, *rec)
		}
	}

	d.PendingCrashes = nil
	return crashes
}

// ShowsCrash reports whether a write of CollectCrashes for this token has arrived, and no report has corrected it since.
func (d *Document) ShowsCrash(token int64) bool {
	l, rec := d.FindSlot(func(l *Slot) bool { return l.Token == token }), d.Log.Find(token)

	if rec != nil && rec.Outcome != backends.Crashed {
		return false
	}
	return (l != nil && l.CrashReported) || (l == nil && rec != nil && !slices.Contains(d.PendingCrashes, token))
}
