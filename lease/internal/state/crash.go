package state

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
)

// A crashed run cannot report its own crash. The job's next lease request reports it instead, whether or not that
// request is granted, and flags the slot so that the crash is reported only once. A different job that acquires the key
// through --with cannot report the crash, because it lacks the crashed job's notification hooks. It saves the crashed
// run's token in Document.PendingCrashes instead.

// crashed reports whether the holder of lease l is presumed to have crashed: the job may have started, and the lease
// ended without being released. A lease of the run that is sending request r never counts as crashed.
func (l *Slot) crashed(r backends.Request, at Moment) bool {
	return !l.Released && !l.Live(at) && !l.unused(r, at) && l.Owner != r.Owner
}

// UnreceivedToken returns the fencing token of a lease that was granted to the run identified by owner and has since
// expired, or 0 if there is none.
//
// Call it only while that run is still trying to acquire the key. If the run already has a lease at that stage, the
// response that granted the lease must have been lost.
func (d *Document) UnreceivedToken(owner string, at Moment) int64 {
	if l := d.FindSlot(func(l *Slot) bool { return l.Owner == owner && !l.Live(at) }); l != nil {
		return l.Token
	}
	if rec := d.Log.Newest(func(r backends.Record) bool { return r.Owner == owner && r.Outcome == backends.Crashed }); rec != nil {
		return rec.Token
	}
	return 0
}

// mustIgnoreCrashes reports whether request r must neither record nor report the crashes of other runs.
//
// This applies if an operator has drained r's host (taken it out of service), because such a host must not modify keys.
// It also applies just after a store outage, when a holder that seems to have crashed may still report its result.
func (d *Document) mustIgnoreCrashes(r backends.Request, at Moment) bool {
	return d.Rules.drainRefusal(r, at) != nil || d.cautionRefusal(r, at) != nil
}

// CollectCrashes returns the key's unreported crashes, and flags them as reported. It ignores crashes of other jobs
// that only locked this key as an additional key (--with).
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

		// Check the recorded outcome, because an unreleased lease does not prove a crash. Older versions of lockrun
		// also leave a lease unreleased when they record the outcome "lost".
		if rec.Outcome == backends.Crashed {
			l.CrashReported = true
			d.Did = "found crashed by " + r.Holder
			crashes = append(crashes, *rec)
		}
	}

	return append(d.collectPendingCrashes(r, at), crashes...)
}

// maxPendingCrashes is the maximum length of Document.PendingCrashes.
const maxPendingCrashes = 16

// deferCrash saves the token of a crashed lease l, so that the crashed job's next run can report the crash. Call it
// before request r removes l.
//
// It acts only if r comes from a different job that locks this key with --with, because that job cannot report the
// crash itself.
func (d *Document) deferCrash(l *Slot, r backends.Request, at Moment) {
	if r.Job != "" && l.Job == "" && !l.CrashReported && l.crashed(r, at) {
		d.PendingCrashes = append(d.PendingCrashes[max(0, len(d.PendingCrashes)-maxPendingCrashes+1):], l.Token)
	}
}

// collectPendingCrashes returns the records of the unreported crashes listed in d.PendingCrashes, and clears the list.
// It omits any run that only seemed to have crashed and has since reported its result.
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

// ShowsCrash reports whether the run with this token crashed and CollectCrashes has already flagged the crash as
// reported. If the store's response to a write is lost, the caller uses ShowsCrash to check whether the flag was saved.
func (d *Document) ShowsCrash(token int64) bool {
	l, rec := d.FindSlot(func(l *Slot) bool { return l.Token == token }), d.Log.Find(token)

	if rec != nil && rec.Outcome != backends.Crashed {
		return false
	}
	return (l != nil && l.CrashReported) || (l == nil && rec != nil && !slices.Contains(d.PendingCrashes, token))
}
