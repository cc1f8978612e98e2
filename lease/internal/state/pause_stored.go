package state

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
)

// role distinguishes the three kinds of pause in a key's document, listed below. The encoding is
// part of the stored format, which the previous release reads and writes too.
//
// Document.Pause holds the active pause that ends last. Other active pauses go at the end of
// Document.Pauses, after the past pauses, and stay active only while no past pause follows them.
//
// The role has no field of its own. The role and a copy of Pause.Bulk are encoded in the nanosecond
// digits of Pause.At, which are otherwise zero.
type role int

const (
	plain   role = iota // a pause set on the key itself
	copied              // a copy of the store-wide rules as of Pause.At
	covered             // an active pause, kept in Document.Pauses because another pause ends later
)

// bulkBit is the copy of Pause.Bulk in Pause.At. The timestamp's last three digits hold the pause's
// role (0 to 2), plus bulkBit if Bulk is true.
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

// ownPauses returns the key's current pauses (own) and its past pauses (ended). own does not
// include store-wide pauses, even if the key's document holds a copy of one.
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

// storePauses is the inverse of ownPauses: it stores the key's active pauses (own) and past pauses
// (ended) in d.Pause and d.Pauses. It also updates the document's copy of any store-wide pause. own
// must not contain expired pauses.
func (d *Document) storePauses(own, ended []Pause, at Moment) {
	// If several pauses end at the same time, the first in the list takes precedence. Put the pause
	// that was set on this key by name ahead of those set with --all or --prefix.
	if i := slices.IndexFunc(own, Pause.byName); i > 0 {
		own[0], own[i] = own[i], own[0]
	}

	all := own
	if rules := d.rulesInForce(at); len(rules) > 0 {
		union := rules[longest(rules, at)]
		union.At, union.Scope, union.unknown = Micros(rules[len(rules)-1].At), "", ""
		// If the key was also paused individually, it must stay paused after "resume --all". The
		// stored copy therefore has Bulk only if no such pause exists.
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

// rulesInForce returns the store-wide pauses in d.Rules, such as "pause --all", that currently
// apply to the key, oldest first. d.Pause may hold a copy of such a pause. If the copy is newer
// than d.Rules, for example because the store has lost the original, the copy is returned too.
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

// liftedCopy reports whether an older version of lockrun resumed this key during a store-wide
// pause, judging by the past pause p. If so, the key is exempt from the store-wide pause.
//
// A store-wide pause is copied into the key's document, and early releases stored a resume by
// ending that copy. They also ended the copy when they replaced it with a new pause, so p does not
// count if another pause began exactly when p ended.
func (d *Document) liftedCopy(p Pause) bool {
	follows := func(next Pause) bool { return next.role() != copied && Micros(next.At).Equal(p.Until) }
	return p.role() == copied && !slices.ContainsFunc(d.Pauses, follows) && (d.Pause == nil || !follows(*d.Pause))
}

// NeedsCurrentRules reports whether d.Rules, a copy of the store-wide pause rules that was read
// before the key's document, must be read again. That is necessary in two cases:
//   - The copy is older than d.RulesSeen, a timestamp that every rule change writes to the affected
//     keys.
//   - The copy says that this key is paused. The pause may since have been lifted.
func (d *Document) NeedsCurrentRules(at Moment) bool {
	return d.RulesSeen.After(d.Rules.Changed) || len(d.rulesInForce(at)) > 0
}

// expirePauses drops pauses that ended before the given time, with one exception. If an older
// version of lockrun resumed this key during a store-wide pause, the ended pause records that fact
// (see liftedCopy). Dropping it would pause the key again.
func (d *Document) expirePauses(before time.Time) {
	_, ended := d.ownPauses()
	kept := slices.DeleteFunc(slices.Clone(ended), func(p Pause) bool { return p.Until.Before(before) && !d.liftedCopy(p) })
	d.Pauses = append(kept, d.Pauses[len(ended):]...)
}
