package state

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// With --pause-after, a key is paused automatically after a number of consecutive unsuccessful
// runs. The pause is set in the same write that records the last failure, so no waiter can acquire
// the key in between. It is stored as an ordinary pause.

// Streak counts a key's consecutive unsuccessful runs. In data of early releases it may be missing
// or out of date, which only delays the automatic pause.
type Streak struct {
	Count int   `json:"n,omitempty"`
	Limit int   `json:"limit,omitempty"` // the latest run's backends.Request.PauseAfter
	After int64 `json:"after,omitempty"` // token of the preceding success; shows whether Count is out of date

	unknown unknown
}

func (s *Streak) visit(tree object, f visitor) { f(reflect.TypeFor[Streak](), &s.unknown, tree) }

// addedRecord is a record that has been added to the log in memory since the document was read.
// corrects is true if it updates an existing record of the same run.
type addedRecord struct {
	backends.Record
	corrects bool
}

// countsAsFailure reports whether r counts towards --pause-after. Runs that were stopped or never
// started do not count, so that a host on which the program is missing cannot pause the job for all
// hosts.
func countsAsFailure(r backends.Record) bool { return r.Outcome.Bad() && r.Outcome.Started() }

// limitOf returns r's --pause-after limit. It returns 0 (no limit) in a fallback store, which sees
// only some of a job's runs.
func limitOf(r backends.Request) int {
	if r.Main != "" {
		return 0
	}
	return r.PauseAfter
}

// AdoptLimit is called when r is granted a lease. It saves r's --pause-after limit, the number of
// consecutive failures after which the key is paused. A run without that option clears the saved
// limit, unless other runs also hold the key or r holds it only as an additional key (--with).
func (d *Document) AdoptLimit(r backends.Request, at Moment) {
	hasOtherHolders := d.FindSlot(func(l *Slot) bool { return l.Owner != r.Owner && l.Live(at) }) != nil
	onlyHolds := r.Job != "" // this is an additional key (--with) of another job
	if limitOf(r) > 0 || (!hasOtherHolders && !onlyHolds) {
		d.Streak.Limit = limitOf(r)
	}

	// This run may have had an earlier lease that expired because the response granting it was
	// lost. No job started under that lease, so do not count it as a failure.
	d.Log.added = slices.DeleteFunc(d.Log.added, func(a addedRecord) bool { return a.Owner == r.Owner })
}

// discount excludes the record with this token from the failure count. It is used for leases that
// never started a job.
func (l *Log) discount(token int64) {
	l.added = slices.DeleteFunc(l.added, func(a addedRecord) bool { return a.Token == token })
}

// discountRepeat keeps the record that was added last from counting as a new run. It is used for a
// run that was recorded before, because add recognises such a run only while it is in l.Recent.
func (l *Log) discountRepeat() {
	if last := len(l.added) - 1; !l.added[last].corrects {
		l.added = l.added[:last]
	}
}

// countStreak updates the count of consecutive failures from the newly added records, and pauses
// the key if the count reaches the limit.
func (d *Document) countStreak(at Moment) {
	added := slices.DeleteFunc(d.Log.added, func(a addedRecord) bool { return !a.corrects && d.Log.superseded(a.Record, at) })
	d.Log.added = nil
	if len(added) == 0 {
		return
	}

	s, succeeded := &d.Streak, func(a addedRecord) bool { return a.Outcome == backends.Succeeded }
	if !slices.ContainsFunc(added, succeeded) {
		s.Count = d.failuresInARow()
	}

	grew := false
	for _, a := range added {
		switch {
		case succeeded(a):
			d.restartStreak(a, at)
			grew = false
		case countsAsFailure(a.Record) && !a.corrects && d.selfPause(at) == nil:
			s.Count++
			grew = true
		}
	}

	if grew && s.Limit > 0 && s.Count >= s.Limit {
		d.pauseSelf(at)
	}

	s.After = 0
	if s.Count > 0 {
		s.After = d.Log.lastSuccessToken()
	}
}

// superseded reports whether a successful run began after r had ended. A crash is recorded only
// when its slot is reused, which can be long after that success. An imprecise or wrong clock must
// not hide a failure, so r must certainly be in the past, and the success must not be in the future.
func (l *Log) superseded(r backends.Record, at Moment) bool {
	follows := func(s backends.Record) bool {
		succeeded := s.Outcome == backends.Succeeded && !health.IsUndoneMark(&s)
		return succeeded && s.StartedAt.After(r.EndedAt) && !s.StartedAt.After(at.Late)
	}

	byLast := l.LastSuccess != nil && follows(*l.LastSuccess) // usually saves parsing the records
	return r.EndedAt.Before(at.Early) && (byLast || slices.ContainsFunc(l.All(), follows))
}

// failuresInARow returns d.Streak.Count, or 0 if the log has a success that did not reset the
// count.
func (d *Document) failuresInARow() int {
	if d.Streak.After != d.Log.lastSuccessToken() {
		return 0
	}
	return d.Streak.Count
}

func (l *Log) lastSuccessToken() int64 {
	if l.LastSuccess == nil {
		return 0
	}
	return l.LastSuccess.Token
}

// restartStreak resets the count of consecutive failures after a successful run.
//
// A success can arrive late, for example after a store outage, and correct a run that was recorded
// as crashed. Only the failures after that run then count. If --pause-after has paused the key and
// the corrected count is below the limit, the key is resumed.
func (d *Document) restartStreak(success addedRecord, at Moment) {
	if !success.corrects {
		d.Streak.Count = 0
		return
	}

	since := 0
	for _, r := range d.Log.Records() {
		if countsAsFailure(r) && r.Token > success.Token {
			since++
		}
	}

	switch {
	case d.selfPause(at) == nil:
		d.Streak.Count = min(d.Streak.Count, since)
	case since < d.Streak.Limit:
		did := d.Did
		d.endOwn(Pause.byName, at)
		d.Did, d.Streak.Count, d.resumedSelf = did, since, true
	}
}

// pauseSelf pauses the key indefinitely because too many runs in a row have failed. It also resets
// the failure count, so that a resume need not.
func (d *Document) pauseSelf(at Moment) {
	why := fmt.Sprintf("%d runs in a row have not succeeded", d.Streak.Count)
	if d.Streak.Count == 1 {
		why = "a run has not succeeded"
	}
	d.Streak.Count = 0

	own, _ := d.ownPauses()
	// If an operator has already paused this key indefinitely, keep that pause instead of
	// overwriting it.
	if !slices.ContainsFunc(own, func(p Pause) bool { return p.byName() && p.Until.IsZero() }) {
		d.addPause(Pause{By: reason.PauseAfter, Reason: why, At: at.Now}, at)
	}
}

// selfPause returns the active pause set by --pause-after, or nil.
func (d *Document) selfPause(at Moment) *Pause {
	own, _ := d.ownPauses()
	if i := slices.IndexFunc(own, func(p Pause) bool { return p.By == reason.PauseAfter && p.lasts(at) }); i >= 0 {
		return &own[i]
	}
	return nil
}

// AutoPauseRecord returns an audit log entry if the key is paused by --pause-after or has just been
// resumed automatically. Repeated calls for the same pause return the same Owner, an ID derived
// from the time of the event, so that the audit log can detect duplicates.
func (d *Document) AutoPauseRecord(at Moment) (_ backends.Record, found bool) {
	act := backends.Record{Key: d.Key, Holder: reason.PauseAfter}

	switch p := d.selfPause(at); {
	case p != nil:
		act.Outcome, act.Reason, act.StartedAt = backends.WasPaused, p.Reason, Micros(p.At)
	case d.resumedSelf:
		act.Outcome, act.Reason, act.StartedAt = backends.Resumed, "a run that seemed to have crashed had succeeded", at.Now
	default:
		return act, false
	}

	act.Owner = fmt.Sprint(act.Outcome, "-", act.StartedAt.UnixMicro())
	// Add a microsecond so that the entry sorts after the run that caused it.
	act.StartedAt = act.StartedAt.Add(time.Microsecond)
	act.EndedAt = act.StartedAt
	return act, true
}

// CountCrashes makes crashed runs count towards --pause-after, which pauses a key after a number of
// consecutive failures. It reports whether the document changed.
//
// Normally a crash is recorded when the next run acquires the lease. That cannot happen if
// --pause-after has already paused the key, or is about to because these crashes reach its limit.
// In those two cases, CountCrashes records the crashes instead.
func (d *Document) CountCrashes(r backends.Request, k backends.Keep, at Moment) (changed bool) {
	var dead []*Slot
	var counted *Slot // one of the crashes that add to count
	count, limit := d.failuresInARow(), cmp.Or(limitOf(r), d.Streak.Limit)
	for i := range d.Slots {
		l := &d.Slots[i]
		if !l.crashed(r, at) {
			continue
		}

		dead = append(dead, l)
		if limit > 0 && !l.Recorded && !d.Log.superseded(l.CrashRecord(d.Key, at), at) {
			count, counted = count+1, l
		}
	}
	if len(dead) == 0 {
		return false
	}

	reachesLimit, wasPaused := counted != nil && count >= limit, d.selfPause(at) != nil
	if d.mustIgnoreCrashes(r, at) || (!reachesLimit && !wasPaused) {
		return false
	}

	for _, l := range dead {
		d.deferCrash(l, r, at)
		if !l.Recorded {
			d.Log.add(l.CrashRecord(d.Key, at), d.Retention(k), at)
		}
		l.Released, l.Recorded = true, true // prevents later runs from detecting the same crash
	}

	if !wasPaused && counted.CrashReported {
		d.addPendingCrash(counted.Token) // the pause needs an alert; see collectPendingCrashes
	}

	d.Streak.Limit = limit
	d.countStreak(at)
	d.Did = "found crashed by " + r.Holder
	return true
}
