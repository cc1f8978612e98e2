package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// A drain takes a host out of service: it is a pause that applies to one host rather than to keys.
// It is stored with the store-wide rules, and never in a key's document.

// The store keeps a list of past periods in which an operator had paused a host, so that reports do
// not count the ticks in those periods as missed by that host. These constants limit the number and
// age of the entries, because every run reads the list.
const (
	maxUndrained = 32
	undrainedAge = 100 * 24 * time.Hour
)

// isDrain reports whether p pauses a host (a drain) rather than a set of keys. It tests for the
// absence of a key prefix instead of for a host name, because in a fallback store a drain's scope
// can also name the main store.
func (p Pause) isDrain() bool {
	_, ofKeys := p.Scope.Prefix()
	return !ofKeys
}

// endDrains ends the drain (pause of a host) identified by scope, and any drains that have expired.
// It moves them from pr.Rules to pr.Undrained, the list of past drains.
func (pr *PauseRules) endDrains(scope backends.PauseScope, at Moment) {
	var left []Pause
	for _, p := range pr.Rules {
		switch {
		case !p.isDrain(), p.lasts(at) && p.Scope != scope:
			left = append(left, p)
		case p.lasts(at):
			pr.Undrained = append(pr.Undrained, endedDrain{Scope: p.Scope, At: p.At, Until: at.Now})
		default:
			pr.Undrained = append(pr.Undrained, endedDrain{Scope: p.Scope, At: p.At, Until: p.Until})
		}
	}
	pr.Rules = left

	pr.Undrained = slices.DeleteFunc(pr.Undrained, func(d endedDrain) bool { return at.Now.Sub(d.Until) > undrainedAge })
	pr.Undrained = pr.Undrained[max(0, len(pr.Undrained)-maxUndrained):]
}

type endedDrain struct {
	Scope backends.PauseScope `json:"scope"`
	At    time.Time           `json:"at"`
	Until time.Time           `json:"until"`
}

// Drains returns the pauses that apply to hosts rather than keys: first those that ended recently,
// then the current ones.
func (pr *PauseRules) Drains() (all []core.PauseRule) {
	for _, d := range pr.Undrained {
		all = append(all, core.PauseRule{Scope: d.Scope, Since: d.At, Until: d.Until})
	}
	for _, p := range pr.Rules {
		if p.isDrain() {
			all = append(all, p.asRule())
		}
	}
	return all
}

// drainRefusal returns an error if an operator has drained the requesting host (taken it out of
// service). The error makes the run give up rather than wait, because other hosts are expected to
// do the work.
func (pr *PauseRules) drainRefusal(r backends.Request, at Moment) error {
	for outer := r.Enclosing; outer != nil; outer = outer.Next {
		if outer.Holder == r.Holder {
			// r was started from inside a job that is already running on this host. Allow it,
			// because draining a host lets running jobs finish.
			return nil
		}
	}

	scope := backends.HostScope(r.Holder).Under(r.Main)
	i := slices.IndexFunc(pr.Rules, func(p Pause) bool { return p.Scope == scope && p.lasts(at) })
	if i < 0 {
		return nil
	}

	p := pr.Rules[i]
	held := &backends.HeldError{Key: r.Key, Holder: p.By, Since: p.At, Until: p.Until, Paused: true, Drained: true, Final: true}

	until := "resumed"
	if !p.Until.IsZero() {
		until, held.Left = p.Until.UTC().Format(time.RFC3339), max(0, p.Until.Sub(at.Now))
	}

	held.Reason = fmt.Sprintf("host %q is drained: paused by %s until %s", r.Holder, p.By, until)
	if p.Reason != "" {
		held.Reason += " (" + p.Reason + ")"
	}
	return held
}
