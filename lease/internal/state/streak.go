package state

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/reason"
)

// A key pauses itself once a number of its runs in a row have not succeeded. The pause is part of the write that records
// the last of them, whichever rule does that, so no waiter gets the key in between. It is an ordinary pause by name, which
// every release obeys and resumes.

// Streak counts a key's unsuccessful runs. An earlier release counts none, and may drop it. The key then pauses later.
type Streak struct {
	Count int   `json:"n,omitempty"`
	Limit int   `json:"limit,omitempty"` // the latest run's backends.Request.PauseAfter
	After int64 `json:"after,omitempty"` // the token of the success before them; it shows if an earlier release has had another

	unknown unknown
}

func (s *Streak) visit(tree object, f visitor) { f(reflect.TypeFor[Streak](), &s.unknown, tree) }

// addedRecord is a record that the write under way adds to the log, or corrects there.
type addedRecord struct {
	backends.Record
	corrects bool
}

// countsAsFailure leaves out a run that somebody stopped, and one whose command never started. A host that lacks the
// program must not pause the job for the others.
func countsAsFailure(r backends.Record) bool { return r.Outcome.Bad() && r.Outcome.Started() }

// limitOf is 0 in a fallback, which sees only some of a job's runs.
func limitOf(r backends.Request) int {
	if r.Main != "" {
		return 0
	}
	return r.PauseAfter
}

// AdoptLimit notes after how many failures a run that was just granted wants the key paused. A run without a limit lifts
// that of the runs before it, unless one of them still has a lease.
func (d *Document) AdoptLimit(r backends.Request, at Moment) {
	hasOtherHolders := d.FindSlot(func(l *Slot) bool { return l.Owner != r.Owner && l.Live(at) }) != nil
	onlyHolds := r.Job != "" // the run belongs to another key
	if limitOf(r) > 0 || (!hasOtherHolders && !onlyHolds) {
		d.Streak.Limit = limitOf(r)
	}

	// The run may have replaced a lease of its own, of which it never heard. That has started no job.
	d.Log.added = slices.DeleteFunc(d.Log.added, func(a addedRecord) bool { return a.Owner == r.Owner })
}

// discount keeps the record of a lease that started no job out of the streak.
func (g *Log) discount(token int64) {
	g.added = slices.DeleteFunc(g.added, func(a addedRecord) bool { return a.Token == token })
}

// countStreak counts the records that this write adds, and pauses the key if they reach the limit.
func (d *Document) countStreak(at Moment) {
	added := d.Log.added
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

// failuresInARow is the count, unless a host of an earlier release has recorded a success since.
func (d *Document) failuresInARow() int {
	if d.Streak.After != d.Log.lastSuccessToken() {
		return 0
	}
	return d.Streak.Count
}

func (g *Log) lastSuccessToken() int64 {
	if g.LastSuccess == nil {
		return 0
	}
	return g.LastSuccess.Token
}

// restartStreak follows a success. If that was reported late, the failures that have ended since then still count. And if
// the key has paused itself only because it took that run for crashed, the pause ends.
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

// pauseSelf pauses the key until it is resumed. The count starts anew, so it does not matter which release resumes it.
func (d *Document) pauseSelf(at Moment) {
	why := fmt.Sprintf("%d runs in a row have not succeeded", d.Streak.Count)
	if d.Streak.Count == 1 {
		why = "a run has not succeeded"
	}
	d.Streak.Count = 0

	own, _ := d.ownPauses()
	if !slices.ContainsFunc(own, func(p Pause) bool { return p.byName() && p.Until.IsZero() }) { // else an operator knows
		d.addPause(Pause{By: reason.PauseAfter, Reason: why, At: at.Now}, at)
	}
}

// selfPause returns the pause that the key has given itself, or nil.
func (d *Document) selfPause(at Moment) *Pause {
	own, _ := d.ownPauses()
	if i := slices.IndexFunc(own, func(p Pause) bool { return p.By == reason.PauseAfter && p.lasts(at) }); i >= 0 {
		return &own[i]
	}
	return nil
}

// AutoPauseRecord returns the row for the history if the key has paused itself, or has just ended that pause. The row of one pause
// always has the same Owner, so that it is added once.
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

	// A microsecond later, the row follows that of the run.
	act.Owner = fmt.Sprint(act.Outcome, "-", act.StartedAt.UnixMicro())
	act.StartedAt = act.StartedAt.Add(time.Microsecond)
	act.EndedAt = act.StartedAt
	return act, true
}

// CountCrashes records the crashes that r finds, if they pause the key or the key has paused itself already. It reports
// whether the document has to be written. r is refused afterwards.
//
// Usually a crash is recorded by the write that takes its slot over. Here no such write must follow.
func (d *Document) CountCrashes(r backends.Request, k backends.Keep, at Moment) (changed bool) {
	var dead []*Slot
	count := d.failuresInARow()
	for i := range d.Slots {
		l := &d.Slots[i]
		if !l.crashed(r, at) {
			continue
		}

		dead = append(dead, l)
		if !l.Recorded {
			count++
		}
	}
	if len(dead) == 0 {
		return false
	}

	limit := cmp.Or(limitOf(r), d.Streak.Limit)
	reachesLimit := limit > 0 && count > d.failuresInARow() && count >= limit
	if d.mustIgnoreCrashes(r, at) || (!reachesLimit && d.selfPause(at) == nil) {
		return false
	}

	for _, l := range dead {
		d.deferCrash(l, r, at)
		if !l.Recorded {
			d.Log.add(l.CrashRecord(d.Key, at), d.Retention(k), at)
		}
		l.Released, l.Recorded = true, true // so that no later run finds it again
	}

	d.Streak.Limit = limit
	d.Did = "found crashed by " + r.Holder
	return true
}
