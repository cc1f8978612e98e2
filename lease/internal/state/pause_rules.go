package state

import (
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// PauseRules is the store's one document with the pauses of many keys and of hosts. Earlier releases never touch it.
type PauseRules struct {
	Format  int       `json:"lockrun"`
	Did     string    `json:"did"`
	Changed time.Time `json:"changed"`         // rises with each change; a rule's At is the value that it has set
	Rules   []Pause   `json:"rules,omitempty"` // one for each scope, the oldest first
	Ended   []Pause   `json:"ended,omitempty"` // the last few, of keys

	Undrained []endedDrain `json:"undrained,omitempty"` // the same of hosts, so that neither pushes the others out

	// Token is at least the last token of each key that was removed. It is here since each run reads this document anyway.
	Token   int64 `json:"token,omitempty"`
	unknown unknown
}

var (
	errForeignRules = &backends.Error{Err: errors.New("its list of pauses was not written by lockrun"),
		Remedy: "delete the document p/all in the store, and pause again what has to stay paused", Permanent: true}

	errNewerRules = &backends.Error{
		Err:       backends.InWords("its list of pauses was written by a newer version of lockrun", backends.ErrVersion),
		Remedy:    "upgrade lockrun on this host",
		Permanent: true,
	}
)

// DecodePauseRules reads the document. Without data there are no rules.
func DecodePauseRules(data []byte) (PauseRules, error) {
	if len(data) == 0 {
		return PauseRules{Format: format}, nil
	}

	var s PauseRules
	err := UnmarshalPreserving(string(data), &s)
	switch {
	case err == nil && s.Format == format && s.Token>>53 == 0:
		return s, nil
	case formatOf(data) > format:
		return s, errNewerRules
	}
	return s, errForeignRules
}

// Set replaces the rule of a scope.
func (s *PauseRules) Set(scope backends.PauseScope, p backends.Pause, at Moment) {
	s.retire(scope, at)

	rule := newPause(p, at)
	rule.Scope, rule.At, rule.Bulk = scope, s.Changed, false
	s.Rules = append(s.Rules, rule)
	s.Did = "paused by " + p.By
}

// End ends the rule of a scope, or returns backends.ErrNotHeld.
func (s *PauseRules) End(scope backends.PauseScope, at Moment) error {
	if !slices.ContainsFunc(s.Rules, func(p Pause) bool { return p.Scope == scope && p.mayLast(at) }) {
		return backends.ErrNotHeld
	}

	s.retire(scope, at)
	s.Did = "resumed"
	return nil
}

// retire begins a change. It takes out the rule of this scope, and those that have run out.
func (s *PauseRules) retire(scope backends.PauseScope, at Moment) {
	s.Changed = schedule.Latest(at.Now, s.Changed.Add(time.Microsecond))
	s.endDrains(scope, at)
	s.Rules, s.Ended = endPauses(s.Rules, s.Ended, func(p Pause) bool { return p.Scope == scope }, at)
}

// InForce returns the rules that last.
func (s *PauseRules) InForce(at Moment) (all []backends.PauseRule) {
	for _, p := range s.Rules {
		if p.lasts(at) {
			all = append(all, p.asRule())
		}
	}
	return all
}

func (p Pause) asRule() backends.PauseRule {
	return backends.PauseRule{Scope: p.Scope, By: p.By, Reason: p.Reason, Since: p.At, Until: p.Until}
}

func (s *PauseRules) visit(tree object, f visitor) {
	f(reflect.TypeFor[PauseRules](), &s.unknown, tree)

	for i := range s.Rules {
		f(reflect.TypeFor[Pause](), &s.Rules[i].unknown, element(tree, "rules", i))
	}
	for i := range s.Ended {
		f(reflect.TypeFor[Pause](), &s.Ended[i].unknown, element(tree, "ended", i))
	}
}
