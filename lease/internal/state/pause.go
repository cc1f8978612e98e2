package state

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// A key is paused while any pause covers it: one of its own, or one of the store's PauseRules. Each has its own end.
// How they fit into the one pause that earlier releases know is in pause_stored.go.

// Pause keeps a key, or all in its scope, from being granted.
type Pause struct {
	By     string    `json:"by"`
	Reason string    `json:"reason,omitempty"`
	At     time.Time `json:"at"`
	Until  time.Time `json:"until,omitzero"`

	Bulk    bool                `json:"bulk,omitempty"` // without it, a key's own pause has to be resumed by name
	Scope   backends.PauseScope `json:"scope,omitempty"`
	unknown unknown
}

// maxEndedPauses is how many pauses are remembered, so that somebody who asks why a job did not run can see it.
const maxEndedPauses = 8

func newPause(p backends.Pause, at Moment) Pause {
	pause := Pause{By: p.By, Reason: p.Reason, At: at.Now, Bulk: p.Bulk}
	if p.Bulk {
		pause.Scope = p.Scope
	}
	if p.For > 0 {
		pause.Until = at.Now.Add(p.For)
	}
	return pause
}

// lasts reports whether the pause is in force. With an uncertain clock it rather lasts too long.
func (p Pause) lasts(at Moment) bool { return p.Until.IsZero() || at.Early.Before(p.Until) }

// mayLast reports whether the pause is in force by any reading of an uncertain clock. A resume has to end such a pause too.
func (p Pause) mayLast(at Moment) bool { return p.lasts(Moment{Early: at.Early.Add(-at.spread())}) }

func (p Pause) outlasts(o Pause) bool {
	return !o.Until.IsZero() && (p.Until.IsZero() || p.Until.After(o.Until))
}

// longest returns the index of the first pause that no other outlasts, or -1 if none is in force.
func longest(all []Pause, at Moment) int {
	best := -1
	for i, p := range all {
		if p.lasts(at) && (best < 0 || p.outlasts(all[best])) {
			best = i
		}
	}
	return best
}

// endPauses moves the pauses that match, and those that have run out, to the ended ones.
func endPauses(all, ended []Pause, match func(Pause) bool, at Moment) (left, past []Pause) {
	past = slices.Clone(ended)
	for _, p := range all {
		switch {
		case !p.lasts(at):
			past = append(past, p)
		case match(p):
			p.Until = at.Now
			past = append(past, p)
		default:
			left = append(left, p)
		}
	}
	return left, past[max(0, len(past)-maxEndedPauses):]
}

// pause returns the pause that keeps the key longest, or nil.
func (d *Document) pause(at Moment) *Pause { return d.pauseFor(backends.Request{}, at) }

// pauseFor is pause for one request. It leaves out the pauses that also cover a job around a nested run.
func (d *Document) pauseFor(r backends.Request, at Moment) *Pause {
	own, _ := d.ownPauses()
	all := append(own, d.rulesInForce(at)...)

	for outer := r.Enclosing; outer != nil; outer = outer.Next {
		all = slices.DeleteFunc(all, func(p Pause) bool { return outer.Key == d.Key || p.Scope.Covers(outer.Key) })
	}

	if i := longest(all, at); i >= 0 {
		all[i].At = Micros(all[i].At)
		return &all[i]
	}
	return nil
}

// Paused reports whether any pause covers the key.
func (d *Document) Paused(at Moment) bool { return d.pause(at) != nil }

// passesPause reports whether the key is paused, but not for r. The waiters then cannot run, so r need not let them go first.
func (d *Document) passesPause(r backends.Request, at Moment) bool {
	return r.Enclosing != nil && d.Paused(at) && d.pauseFor(r, at) == nil
}

// PauseRefusal returns nil unless the key is paused for r.
func (d *Document) PauseRefusal(r backends.Request, at Moment) *backends.HeldError {
	p := d.pauseFor(r, at)
	if p == nil {
		return nil
	}

	h := &backends.HeldError{Key: d.Key, Holder: p.By, Since: p.At, Until: p.Until, Paused: true, Reason: p.Reason}
	if !p.Until.IsZero() {
		h.Left = max(0, p.Until.Sub(at.Now))
	}
	return h
}

// SetPause gives the key a pause of its own, which replaces an earlier one of the same kind.
func (d *Document) SetPause(p backends.Pause, at Moment) {
	d.addPause(newPause(p, at), at)
	d.Did = "paused by " + p.By
}

// AdoptPause takes over a pause by name from the first release, unless somebody has paused or resumed the key since.
func (d *Document) AdoptPause(p Pause, at Moment) {
	own, ended := d.ownPauses()
	pausedSince := slices.ContainsFunc(own, func(o Pause) bool { return !o.At.Before(Micros(p.At)) })
	resumedSince := slices.ContainsFunc(ended, func(o Pause) bool { return o.Until.After(p.At) })

	if !pausedSince && !resumedSince {
		p.At = Micros(p.At)
		d.addPause(p, at)
	}
}

func (d *Document) addPause(p Pause, at Moment) {
	own, ended := d.ownPauses()
	own, ended = endPauses(own, ended, func(o Pause) bool { return o.Bulk == p.Bulk && o.Scope == p.Scope }, at)
	d.storePauses(append(own, p), ended, at)
}

// Resume ends the key's pause by name, or returns backends.ErrNotHeld. A pause that an earlier release has set for many
// keys may stand in for it, as it did there.
func (d *Document) Resume(at Moment) error {
	if d.endOwn(Pause.byName, at) || d.endOwn(func(p Pause) bool { return p.Scope == "" }, at) {
		d.Streak.Count = 0
		return nil
	}
	return backends.ErrNotHeld
}

// ResumeBulk ends the key's own pauses that were set for many keys, or returns backends.ErrNotHeld.
func (d *Document) ResumeBulk(at Moment) error {
	if d.endOwn(Pause.bulk, at) {
		return nil
	}
	return backends.ErrNotHeld
}

// ResumeScope ends the key's own pauses of this scope, and those that an earlier release has set for many keys. The rules
// must have been read after the document. It reports whether it has ended a pause, or the copy of a rule.
func (d *Document) ResumeScope(scope backends.PauseScope, at Moment) bool {
	wasCopied := d.hasCopy() && d.Pause.lasts(at)
	if d.hasCopy() { // also one whose rule the store has lost
		d.Rules.Changed = schedule.Latest(d.Rules.Changed, Micros(d.Pause.At))
	}

	ended := d.endOwn(func(p Pause) bool { return p.Bulk && (p.Scope == scope || p.Scope == "") }, at)
	d.CopyRules(at)
	return ended || (wasCopied && !d.hasCopy())
}

// CopyRules brings the copy of the rules up to date.
func (d *Document) CopyRules(at Moment) {
	d.noteLastUse()
	d.endOwn(func(Pause) bool { return false }, at)
	d.Did = "the pauses of many keys changed"
}

// endOwn ends those of the key's own pauses that match, and reports whether one of them was in force.
func (d *Document) endOwn(match func(Pause) bool, at Moment) bool {
	own, ended := d.ownPauses()
	found := slices.ContainsFunc(own, func(p Pause) bool { return p.mayLast(at) && match(p) })

	own, ended = endPauses(own, ended, match, at)
	d.storePauses(own, ended, at)
	d.Did = "resumed"
	return found
}

// IgnorePauses is for a key that is about to be forgotten.
func (d *Document) IgnorePauses() { d.Pause, d.Rules = nil, PauseRules{} }

// pastPauses returns the last pauses of any kind that have ended, the oldest first.
func (d *Document) pastPauses(at Moment) (all []backends.PastPause) {
	own, past := d.ownPauses()
	past = slices.DeleteFunc(slices.Clone(past), func(p Pause) bool { return p.role() == covered })

	foreign := func(p Pause) bool { return !p.Scope.Covers(d.Key) }
	past = append(past, slices.DeleteFunc(slices.Clone(d.Rules.Ended), foreign)...)
	for _, p := range append(own, slices.DeleteFunc(slices.Clone(d.Rules.Rules), foreign)...) {
		if !p.lasts(at) {
			past = append(past, p)
		}
	}
	slices.SortStableFunc(past, func(a, b Pause) int { return a.Until.Compare(b.Until) })

	for _, p := range past[max(0, len(past)-maxEndedPauses):] {
		all = append(all, backends.PastPause{By: p.By, Reason: p.Reason, From: Micros(p.At), To: p.Until})
	}
	return all
}
