package state

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
)

// A crash is reported by the job's next lease request, whether or not that request is granted. The
// request flags the slot so that the crash is reported only once.
//
// A different job may acquire the key first, through --with. That job lacks the crashed job's
// notification hooks, so it saves the crashed run's token in Document.PendingCrashes, to be
// reported later.

// crashed reports whether the holder of lease s is presumed to have crashed: the job may have
// started, and the lease ended without being released. It returns false if request r comes from
// that holder, which is evidently still alive.
func (s *Slot) crashed(r backends.Request, at Moment) bool {
	return !s.Released && !s.Live(at) && !s.unused(r, at) && s.Owner != r.Owner
}

// UnreceivedToken finds a lease that expired unused because the response that granted it never
// reached the run identified by owner. It returns the lease's fencing token, or 0 if there is none.
//
// Call it only while that run is still trying to acquire the key, because it assumes that the run
// has not received any of its leases.
func (d *Document) UnreceivedToken(owner string, at Moment) int64 {
	if l := d.FindSlot(func(l *Slot) bool { return l.Owner == owner && !l.Live(at) }); l != nil {
		return l.Token
	}
	if rec := d.Log.Newest(func(r backends.Record) bool { return r.Owner == owner && r.Outcome == backends.Crashed }); rec != nil {
		return rec.Token
	}
	return 0
}

// mustIgnoreCrashes reports whether request r must neither record nor report the crashes of other
// runs.
//
// This applies if an operator has drained r's host (taken it out of service), because such a host
// must not modify keys. It also applies just after a store outage, when a holder that seems to have
// crashed may still report its result.
func (d *Document) mustIgnoreCrashes(r backends.Request, at Moment) bool {
	return d.Rules.drainRefusal(r, at) != nil || d.cautionRefusal(r, at) != nil
}

// CollectCrashes returns the key's unreported crashes, and flags them as reported. If another job
// locked this key using --with and then crashed, that crash is not included.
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

		// A lease that was never released usually means a crash, but in data of early releases one
		// also remains after the outcome "lost". Report a crash only if the run's record agrees.
		if rec.Outcome == backends.Crashed {
			l.CrashReported = true
			d.Did = "found crashed by " + r.Holder
			crashes = append(crashes, *rec)
		}
	}

	return append(d.collectPendingCrashes(r, at), crashes...)
}

// maxPendingCrashes limits how many unreported crashes are remembered in Document.PendingCrashes.
const maxPendingCrashes = 16

// deferCrash keeps a crash from going unreported when request r removes the crashed lease l. Call
// it before the removal.
//
// If r comes from a different job, which locks this key through --with, r cannot report the crash.
// deferCrash then saves l's token in d.PendingCrashes, so that the crashed job's next run can
// report it.
func (d *Document) deferCrash(l *Slot, r backends.Request, at Moment) {
	if r.Job != "" && l.Job == "" && !l.CrashReported && l.crashed(r, at) {
		d.addPendingCrash(l.Token)
	}
}

func (d *Document) addPendingCrash(token int64) {
	d.PendingCrashes = append(d.PendingCrashes[max(0, len(d.PendingCrashes)-maxPendingCrashes+1):], token)
}

// collectPendingCrashes returns the records of the unreported crashes listed in d.PendingCrashes,
// and clears the list. It omits any run that only seemed to have crashed and has since reported its
// result.
//
// A crash that has already been reported is listed only if it has since paused the key. It must not
// be reported twice, so the alert for that pause is a record of r's refusal, which has no token.
func (d *Document) collectPendingCrashes(r backends.Request, at Moment) (crashes []backends.Record) {
	if len(d.PendingCrashes) == 0 || d.mustIgnoreCrashes(r, at) {
		return nil
	}

	for _, token := range d.PendingCrashes {
		reported := d.FindSlot(func(l *Slot) bool { return l.Token == token && l.CrashReported }) != nil

		switch rec := d.Log.Find(token); {
		case reported && d.selfPause(at) != nil:
			crashes = append(crashes, r.Refused(nil, at.Now))
		case !reported && rec != nil && rec.Outcome == backends.Crashed:
			d.Did = "found crashed by " + r.Holder
			crashes = append(crashes, *rec)
		}
	}

	d.PendingCrashes = nil
	return crashes
}

// HasReportedCrash reports whether the run with this token crashed and CollectCrashes has already
// flagged the crash as reported. If the store's response to a write is lost, the caller uses
// HasReportedCrash to check whether the flag was saved. Token 0 stands for the alert for a pause.
func (d *Document) HasReportedCrash(token int64, at Moment) bool {
	if token == 0 {
		return d.selfPause(at) != nil
	}

	l, rec := d.FindSlot(func(l *Slot) bool { return l.Token == token }), d.Log.Find(token)

	if rec != nil && rec.Outcome != backends.Crashed {
		return false
	}
	return (l != nil && l.CrashReported) || (l == nil && rec != nil && !slices.Contains(d.PendingCrashes, token))
}
