package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// A drain is a rule whose scope is one holder. It pauses no key, so no key has a copy of it, and earlier releases do not
// obey it.

// Ended drains tell which ticks a host has not missed. Each run reads them, so few are kept.
const (
	maxUndrained = 32
	undrainedAge = 100 * 24 * time.Hour
)

// isDrain is also true for a drain that a fallback keeps for one main store.
func (p Pause) isDrain() bool {
	_, ofKeys := p.Scope.Prefix()
	return !ofKeys
}

// endDrains moves the drain of this scope, and those that have run out, to the ended ones.
func (s *PauseRules) endDrains(scope backends.PauseScope, at Moment) {
	var left []Pause
	for _, p := range s.Rules {
		switch {
		case !p.isDrain(), p.lasts(at) && p.Scope != scope:
			left = append(left, p)
		case p.lasts(at):
			s.Undrained = append(s.Undrained, endedDrain{Scope: p.Scope, At: p.At, Until: at.Now})
		default:
			s.Undrained = append(s.Undrained, endedDrain{Scope: p.Scope, At: p.At, Until: p.Until})
		}
	}
	s.Rules = left

	s.Undrained = slices.DeleteFunc(s.Undrained, func(d endedDrain) bool { return at.Now.Sub(d.Until) > undrainedAge })
	s.Undrained = s.Undrained[max(0, len(s.Undrained)-maxUndrained):]
}

type endedDrain struct {
	Scope backends.PauseScope `json:"scope"`
	At    time.Time           `json:"at"`
	Until time.Time           `json:"until"`
}

// Drains returns the last drains that have ended, and then the others.
func (s *PauseRules) Drains() (all []backends.PauseRule) {
	for _, d := range s.Undrained {
		all = append(all, backends.PauseRule{Scope: d.Scope, Since: d.At, Until: d.Until})
	}
	for _, p := range s.Rules {
		if p.isDrain() {
			all = append(all, p.asRule())
		}
	}
	return all
}

// drainRefusal returns nil unless the holder of r is drained. It is final: other hosts do the work, so nobody waits for it.
func (s *PauseRules) drainRefusal(r backends.Request, at Moment) error {
	for outer := r.Enclosing; outer != nil; outer = outer.Next {
		if outer.Holder == r.Holder { // the drain waits for that job, so it has to let it finish
			return nil
		}
	}

	scope := backends.HostScope(r.Holder).Under(r.Main)
	i := slices.IndexFunc(s.Rules, func(p Pause) bool { return p.Scope == scope && p.lasts(at) })
	if i < 0 {
		return nil
	}

	p := s.Rules[i]
	no := &backends.HeldError{Key: r.Key, Holder: p.By, Since: p.At, Until: p.Until, Paused: true, Drained: true, Final: true}

	until := "resumed"
	if !p.Until.IsZero() {
		until, no.Left = p.Until.UTC().Format(time.RFC3339), max(0, p.Until.Sub(at.Now))
	}

	no.Reason = fmt.Sprintf("host %q is drained: paused by %s until %s", r.Holder, p.By, until)
	if p.Reason != "" {
		no.Reason += " (" + p.Reason + ")"
	}
	return no
}
