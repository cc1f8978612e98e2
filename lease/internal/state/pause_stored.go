package state

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
)

// role distinguishes the three kinds of pause in a key's document, listed below. It exists for compatibility with older
// versions of lockrun, which support only one pause per key.
//
// Older versions honour only Document.Pause, so that field holds the active pause that ends last. Any other active
// pauses are appended to Document.Pauses, which older versions treat as history. Only the trailing entries of that list
// can be active, so an older version cancels them when it appends an entry by pausing or resuming the key.
//
// The role is encoded in the nanosecond digits of Pause.At, as is a copy of the Bulk flag. Version 0.2.0 would drop a
// new field, but it preserves those digits and never sets them itself.
type role int

const (
	plain   role = iota // a pause set on the key itself
	copied              // a copy of the store-wide rules as of Pause.At
	covered             // an active pause, kept in Document.Pauses because another pause ends later
)

// bulkBit is set in the nanosecond digits of Pause.At if Pause.Bulk is true. The flag then survives a rewrite by
// version 0.2.0, which drops unknown fields. The lower bits hold the value of Pause.role.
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

// ownPauses returns the key's current pauses (own) and its past pauses (ended). own does not include store-wide pauses,
// even if the key's document holds a copy of one.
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

// storePauses is the inverse of ownPauses: it stores the key's active pauses (own) and past pauses (ended) in d.Pause
// and d.Pauses. It also updates the document's copy of any store-wide pause. own must not contain expired pauses.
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
		// In lockrun 0.3.0, "resume --all" fully resumes any key whose pause has the Bulk flag. Leave the flag unset if
		// the key was also paused by name, because that pause must survive "resume --all".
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

// rulesInForce returns the store-wide pauses (such as "pause --all") that currently apply to the key, oldest first.
// They come from d.Rules. The key's document may also hold a copy of such a pause, which is included only if it is
// newer than d.Rules.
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

// liftedCopy reports whether the ended pause p shows that an older version of lockrun resumed this key during a
// store-wide pause. All hosts then treat the key as exempt from the store-wide pause.
//
// Older versions see only the key's copy of the store-wide pause. They end that copy both when they resume the key and
// when they pause it again. p therefore counts as a resume only if no other pause began at the moment when p ended.
func (d *Document) liftedCopy(p Pause) bool {
	follows := func(next Pause) bool { return next.role() != copied && Micros(next.At).Equal(p.Until) }
	return p.role() == copied && !slices.ContainsFunc(d.Pauses, follows) && (d.Pause == nil || !follows(*d.Pause))
}

// NeedsCurrentRules reports whether the caller must reread d.Rules, the store-wide pause rules. Call it if the rules
// were read earlier than the key's document.
//
// Every change to the rules updates RulesSeen in the affected keys, so a newer RulesSeen shows that d.Rules is stale.
// Rules that pause this key are always reread, because the pause may since have been lifted.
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
