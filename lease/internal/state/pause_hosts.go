package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// A drain is a pause rule that applies to one host rather than to keys. It is not copied into any key's document, so
// older versions ignore it.

// Past drains are kept so that a host is not reported as missing ticks while it was drained. The limits are low because
// every run reads the list.
const (
	maxUndrained = 32
	undrainedAge = 100 * 24 * time.Hour
)

// isDrain reports whether p pauses a host rather than keys. This includes drains that a fallback store keeps on behalf
// of a primary store.
func (p Pause) isDrain() bool {
	_, ofKeys := p.Scope.Prefix()
	return !ofKeys
}

// endDrains moves the drain with this scope, and any expired drains, from s.Rules to s.Undrained.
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

// Drains returns the recently ended drains, followed by the current ones.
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

// drainRefusal returns a refusal if r.Holder is drained, and nil otherwise. The refusal is final: the run does not
// wait, because other hosts are expected to do the work.
func (s *PauseRules) drainRefusal(r backends.Request, at Moment) error {
	for outer := r.Enclosing; outer != nil; outer = outer.Next {
		if outer.Holder == r.Holder {
			// Allow a nested run, because the drain is waiting for the enclosing job to finish.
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
