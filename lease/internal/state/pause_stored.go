package state

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
)

// role distinguishes the three kinds of pause that a key's document stores, which are listed below.
//
// A key can have several active pauses, but older versions of lockrun honour only Document.Pause. That field therefore
// holds the pause that ends last, which may be a copy of the store-wide rules. The other active pauses are stored at
// the end of Document.Pauses, which older versions treat as history. When an older version pauses or resumes the key,
// it appends Document.Pause to that list. The other pauses are then no longer at the end, and count as ended too.
//
// The role cannot be stored in a new field, because version 0.2.0 drops unknown fields on every write. However, that
// version preserves existing timestamps exactly, and its own timestamps are whole microseconds. The nanosecond digits
// of Pause.At are therefore free to encode the role and a copy of the Bulk flag.
type role int

const (
	plain   role = iota // a pause set on the key itself
	copied              // a copy of the store-wide rules as of Pause.At
	covered             // an active pause of the key, hidden by one that ends later
)

// bulkBit encodes Pause.Bulk in the nanoseconds of Pause.At, alongside the role.
const bulkBit = 4

func (p Pause) nanos() int   { return p.At.Nanosecond() % 1000 }
func (p Pause) role() role   { return role(p.nanos() &^ bulkBit) }
func (p Pause) bulk() bool   { return p.Bulk || p.nanos()&bulkBit != 0 }
func (p Pause) byName() bool { return !p.bulk() }

func (p Pause) as(r role) Pause {
	p.Bulk = p.bulk()
	p.At = Micros(p.At).Add(time.Duration(r))
	if p.Bulk {
		p.At = p.At.Add(bulkBit)
	}
	return p
}

func (d *Document) hasCopy() bool { return d.Pause != nil && d.Pause.role() == copied }

// ownPauses returns the pauses stored for this key, in two lists. own holds those that have not been ended, excluding
// any copy of a store-wide pause, and ended holds the past ones.
func (d *Document) ownPauses() (own, ended []Pause) {
	if d.Pause == nil {
		return nil, d.Pauses
	}
	if !d.hasCopy() {
		own = append(own, d.Pause.as(plain))
	}

	end := len(d.Pauses)
	for ; end > 0 && d.Pauses[end-1].role() == covered; end-- {
		own = append(own, d.Pauses[end-1].as(plain))
	}
	return own, d.Pauses[:end]
}

// storePauses writes own, ended and a copy of the store-wide rules to d.Pause and d.Pauses. It is the inverse of
// ownPauses. Every pause in own must be active.
func (d *Document) storePauses(own, ended []Pause, at Moment) {
	// Move the pause that was set on this key individually to the front, so that it takes precedence over bulk pauses
	// that end at the same time.
	if i := slices.IndexFunc(own, Pause.byName); i > 0 {
		own[0], own[i] = own[i], own[0]
	}

	all := own
	if rules := d.rulesInForce(at); len(rules) > 0 {
		union := rules[longest(rules, at)]
		union.At, union.Scope, union.unknown = Micros(rules[len(rules)-1].At), "", ""
		// If the key is also paused individually, do not flag this copy of the store-wide pause as Bulk. Otherwise
		// "resume --all" in version 0.3.0 would end the individual pause too.
		union.Bulk = !slices.ContainsFunc(own, Pause.byName)
		all = append(all, union.as(copied))
	}

	d.Pause, d.Pauses = nil, slices.Clone(ended)
	d.RulesSeen = schedule.Latest(d.RulesSeen, d.Rules.Changed)

	first := longest(all, at)
	for i, p := range all {
		switch {
		case i == first:
			d.Pause = new(p.as(p.role()))
		case p.role() != copied:
			d.Pauses = append(d.Pauses, p.as(covered))
		}
	}
}

// rulesInForce returns the store-wide rules that currently pause the key, oldest first. The key's own copy of the rules
// is included only if it is newer than d.Rules.
func (d *Document) rulesInForce(at Moment) (all []Pause) {
	for _, rule := range d.Rules.Rules {
		lifted := func(p Pause) bool { return !p.At.Before(rule.At) && d.liftedCopy(p) }
		if rule.lasts(at) && rule.Scope.Covers(d.Key) && !slices.ContainsFunc(d.Pauses, lifted) {
			all = append(all, rule)
		}
	}

	if d.hasCopy() && d.Pause.lasts(at) && Micros(d.Pause.At).After(d.Rules.Changed) {
		all = append(all, d.Pause.as(plain))
	}
	return all
}

// liftedCopy reports whether the ended pause p shows that this key was resumed during a store-wide pause.
//
// A store-wide pause is copied into each key's document for older versions of lockrun. If such a version resumes the
// key, it ends the copy, and all hosts then treat the key as exempt from the store-wide pause. A copy also ends when a
// new pause replaces it, which does not exempt the key. That case is recognised by a pause that begins exactly when p
// ends.
func (d *Document) liftedCopy(p Pause) bool {
	follows := func(next Pause) bool { return next.role() != copied && Micros(next.At).Equal(p.Until) }
	return p.role() == copied && !slices.ContainsFunc(d.Pauses, follows) && (d.Pause == nil || !follows(*d.Pause))
}

// NeedsCurrentRules reports whether the store-wide pause rules in d.Rules may be stale and must be read again. It is
// for callers that read the rules before the key's document, and so may have missed a change in between. The document
// can reveal such a change, because every change to the rules is followed by a write to each affected key.
func (d *Document) NeedsCurrentRules(at Moment) bool {
	return d.RulesSeen.After(d.Rules.Changed) || len(d.rulesInForce(at)) > 0
}

// expirePauses drops pauses that ended before the given time. It keeps an entry that shows that the key was resumed
// during a store-wide pause (see liftedCopy), because that pause would otherwise apply to the key again.
func (d *Document) expirePauses(before time.Time) {
	_, ended := d.ownPauses()
	kept := slices.DeleteFunc(slices.Clone(ended), func(p Pause) bool { return p.Until.Before(before) && !d.liftedCopy(p) })
	d.Pauses = append(kept, d.Pauses[len(ended):]...)
}
