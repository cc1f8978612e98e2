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

// UnheardToken returns the token of a lease that has run out although its owner still asks for one, or 0.
func (d *Document) UnheardToken(owner string, at Moment) int64 {
	if l := d.FindSlot(func(l *Slot) bool { return l.Owner == owner && !l.Live(at) }); l != nil {
		return l.Token
	}
	if rec := d.Log.Newest(func(r backends.Record) bool { return r.Owner == owner && r.Outcome == backends.Crashed }); rec != nil {
		return rec.Token
	}
	return 0
}

// mustLeaveCrashes reports whether r must not act on a crash. A drained host touches no key. And a run that still doubts the
// store has to give the host of that lease time for its report: the crash may be none.
func (d *Document) mustLeaveCrashes(r backends.Request, at Moment) bool {
	return d.Rules.drainRefusal(r, at) != nil || d.cautionRefusal(r, at) != nil
}

// TellCrashes returns the crashes of the key's own runs that nobody has been told of, and marks them as told.
func (d *Document) TellCrashes(r backends.Request, at Moment) (crashes []backends.Record) {
	for i := range d.Slots {
		l := &d.Slots[i]
		if l.Told || l.Job != "" || !l.crashed(r, at) || d.mustLeaveCrashes(r, at) {
			continue
		}

		rec := d.Log.Find(l.Token)
		if rec == nil {
			rec = new(l.CrashRecord(d.Key, at))
		}

		if rec.Outcome == backends.Crashed { // an earlier release records a lost lease without freeing its slot
			l.Told = true
			d.Did = "found crashed by " + r.Holder
			crashes = append(crashes, *rec)
		}
	}

	return append(d.tellLeftCrashes(r, at), crashes...)
}

// mostUntold limits Document.Untold.
const mostUntold = 16

// leaveCrash keeps the news of a crash for the key's own job, if r is of another and is about to clear that slot.
func (d *Document) leaveCrash(l *Slot, r backends.Request, at Moment) {
	if r.Job != "" && l.Job == "" && !l.Told && l.crashed(r, at) {
		d.Untold = append(d.Untold[max(0, len(d.Untold)-mostUntold+1):], l.Token)
	}
}

// tellLeftCrashes is TellCrashes for those of leaveCrash. A late report may have corrected one since.
func (d *Document) tellLeftCrashes(r backends.Request, at Moment) (crashes []backends.Record) {
	if len(d.Untold) == 0 || d.mustLeaveCrashes(r, at) {
		return nil
	}

	for _, token := range d.Untold {
		if rec := d.Log.Find(token); rec != nil && rec.Outcome == backends.Crashed {
			d.Did = "found crashed by " + r.Holder
			crashes = append(crashes, *rec)
		}
	}

	d.Untold = nil
	return crashes
}

// ShowsCrash reports whether a write of TellCrashes for this token has arrived, and no report has corrected it since.
func (d *Document) ShowsCrash(token int64) bool {
	l, rec := d.FindSlot(func(l *Slot) bool { return l.Token == token }), d.Log.Find(token)

	if rec != nil && rec.Outcome != backends.Crashed {
		return false
	}
	return (l != nil && l.Told) || (l == nil && rec != nil && !slices.Contains(d.Untold, token))
}
