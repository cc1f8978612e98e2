package state

import "github.com/lockrun/lockrun/backends"

// Nobody is there to tell of a crash when it happens. So the job's next request does, whether it is granted or not, and marks
// the slot so that no later one does it again.

// crashed reports whether r finds this lease of another run ended without a release.
func (l *Slot) crashed(r backends.Request, at Moment) bool {
	return !l.Released && !l.Live(at) && !l.unused(r, at) && l.Owner != r.Owner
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
	return crashes
}

// ShowsCrash reports whether a write of TellCrashes for this token has arrived, and no report has corrected it since.
func (d *Document) ShowsCrash(token int64) bool {
	l, rec := d.FindSlot(func(l *Slot) bool { return l.Token == token }), d.Log.Find(token)

	if rec != nil && rec.Outcome != backends.Crashed {
		return false
	}
	return (l != nil && l.Told) || (l == nil && rec != nil)
}
