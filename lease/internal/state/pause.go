package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// A key is paused while at least one pause applies to it, either its own or one of the store-wide
// PauseRules. Each pause ends independently. The document has one field for the active pause;
// pause_stored.go describes how several are stored.

// Pause prevents new leases on one key, or on all keys in Scope.
type Pause struct {
	By     string    `json:"by"`
	Reason string    `json:"reason,omitempty"`
	At     time.Time `json:"at"`
	Until  time.Time `json:"until,omitzero"`

	Bulk    bool                `json:"bulk,omitempty"` // set by --all or --prefix; if false, the key must be resumed by name
	Scope   backends.PauseScope `json:"scope,omitempty"`
	unknown unknown
}

// maxEndedPauses is the number of past pauses that are kept to explain why a job did not run.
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

// lasts reports whether the pause is active. If the clock is imprecise, it errs on the side of
// staying paused.
func (p Pause) lasts(at Moment) bool { return p.Until.IsZero() || at.Early.Before(p.Until) }

// mayLast reports whether any host could still consider the pause active. Because of clock error,
// hosts can disagree on whether a pause has just expired. Resuming a key uses this check so that
// the pause ends on every host.
func (p Pause) mayLast(at Moment) bool { return p.lasts(Moment{Early: at.Early.Add(-at.spread())}) }

func (p Pause) outlasts(o Pause) bool {
	return !o.Until.IsZero() && (p.Until.IsZero() || p.Until.After(o.Until))
}

// longest returns the index of the active pause that ends last (the first in a tie), or -1 if none
// is active.
func longest(all []Pause, at Moment) int {
	best := -1
	for i, p := range all {
		if p.lasts(at) && (best < 0 || p.outlasts(all[best])) {
			best = i
		}
	}
	return best
}

// endPauses ends the pauses in `all` that have expired or satisfy match. It returns the pauses that
// remain active (left), and the list `ended` with the newly ended pauses appended (past).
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

// pause returns the key's active pause that ends last, or nil.
func (d *Document) pause(at Moment) *Pause { return d.pauseFor(backends.Request{}, at) }

// pauseFor returns the pause that blocks r, or nil. If several do, it returns the one that ends
// last. If r was started by another running job, any pause that applies to both is ignored, so that
// the outer job can finish.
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

// ActivePauses returns all pauses that block the key, its own first.
func (d *Document) ActivePauses(at Moment) (all []core.PauseRule) {
	own, _ := d.ownPauses()
	for _, p := range own {
		if p.At = Micros(p.At); p.lasts(at) {
			all = append(all, p.asRule())
		}
	}

	for _, p := range d.rulesInForce(at) {
		// The copy of a rule that the store has lost has no scope, and "resume --all" ends it.
		p.At, p.Scope = Micros(p.At), cmp.Or(p.Scope, backends.PrefixScope(""))
		all = append(all, p.asRule())
	}
	return all
}

// Paused reports whether any pause covers the key.
func (d *Document) Paused(at Moment) bool { return d.pause(at) != nil }

// passesPause reports whether the key is paused but request r is exempt. A job that was running
// when it was paused is allowed to finish, so if that job invokes lockrun itself, the same pause
// does not block the nested run. The nested run may also skip the queue, because the runs ahead of
// it are still paused.
func (d *Document) passesPause(r backends.Request, at Moment) bool {
	return r.Enclosing != nil && d.Paused(at) && d.pauseFor(r, at) == nil
}

// PauseRefusal returns an error that describes the pause that blocks request r, or nil if no pause
// blocks it.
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

// SetPause pauses this key, replacing any earlier pause with the same Bulk and Scope.
func (d *Document) SetPause(p backends.Pause, at Moment) {
	d.addPause(newPause(p, at), at)
	d.Did = "paused by " + p.By
}

// AdoptPause imports a pause from version 0.1.0, unless the key has been paused or resumed since
// that pause began.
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

// Resume ends a pause that was set on this key individually. If there is none, it releases this key
// from a "pause --all" or "pause --prefix" that an early release stored only in the key. If neither
// kind of pause exists, it returns backends.ErrNotHeld.
func (d *Document) Resume(at Moment) error {
	if d.endOwn(Pause.byName, at) || d.endOwn(func(p Pause) bool { return p.Scope == "" }, at) {
		d.Streak.Count = 0
		return nil
	}
	return backends.ErrNotHeld
}

// ResumeScope applies "resume --all" or "resume --prefix" to this key, and reports whether a pause
// ended.
//
// It ends the pauses that the matching "pause --all" or "pause --prefix" set on this key. Older
// versions did not record the scope of such a pause, so their pauses match any scope.
//
// It also copies the current store-wide pauses from d.Rules into the key's document. The caller
// must have read d.Rules after reading that document.
func (d *Document) ResumeScope(scope backends.PauseScope, at Moment) bool {
	wasCopied := d.hasCopy() && d.Pause.lasts(at)
	// The key's copy of a store-wide pause (d.Pause) stays in force as long as it is newer than
	// d.Rules.Changed. After data loss in the store, that could keep the key paused indefinitely.
	// Advance d.Rules.Changed to the time of the copy, so that the copy can be removed.
	if d.hasCopy() {
		d.Rules.Changed = schedule.Latest(d.Rules.Changed, Micros(d.Pause.At))
	}

	ended := d.endOwn(func(p Pause) bool { return p.Bulk && (p.Scope == scope || p.Scope == "") }, at)
	d.CopyRules(at)
	return ended || (wasCopied && !d.hasCopy())
}

// CopyRules copies the store-wide pauses (such as "pause --all") from d.Rules into the key's
// document, where runs that are already waiting see them. endOwn ends no pause here; it is called
// only to rebuild the stored pauses.
func (d *Document) CopyRules(at Moment) {
	d.noteLastUse()
	d.endOwn(func(Pause) bool { return false }, at)
	d.Did = "the pauses of many keys changed"
}

// endOwn ends the pauses of this key for which match returns true, and reports whether any of them
// was active. Store-wide pauses are not affected.
func (d *Document) endOwn(match func(Pause) bool, at Moment) bool {
	own, ended := d.ownPauses()
	found := slices.ContainsFunc(own, func(p Pause) bool { return p.mayLast(at) && match(p) })

	own, ended = endPauses(own, ended, match, at)
	d.storePauses(own, ended, at)
	d.Did = "resumed"
	return found
}

// IgnorePauses clears the active pauses from d, so that "lockrun forget" can remove a paused key.
func (d *Document) IgnorePauses() { d.Pause, d.Rules = nil, PauseRules{} }

// pastPauses returns the key's most recently ended pauses, including store-wide ones, oldest first.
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
