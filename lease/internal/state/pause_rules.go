package state

import (
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// PauseRules is the store-wide document that holds the pauses set by --all, --prefix and --host. Versions of lockrun
// that predate this document never modify it.
type PauseRules struct {
	Format  int       `json:"lockrun"`
	Did     string    `json:"did"`
	Changed time.Time `json:"changed"`         // time of the last change; always increases, and becomes the At of a new rule
	Rules   []Pause   `json:"rules,omitempty"` // one per scope, oldest first
	Ended   []Pause   `json:"ended,omitempty"` // recently ended pauses of keys

	Undrained []endedDrain `json:"undrained,omitempty"` // recently ended pauses of hosts; has its own size limit

	// Token is at least as high as the last fencing token of every deleted key, so that a recreated key can start above
	// it. It is unrelated to pauses, and is stored here only because every run already reads this document.
	Token   int64 `json:"token,omitempty"`
	unknown unknown
}

var (
	errForeignRules = &backends.Error{Err: errors.New("the pause rules document was not written by lockrun"),
		Remedy: "delete the document p/all in the store, then recreate any pauses that are still needed", Permanent: true}

	errNewerRules = &backends.Error{
		Err:       backends.InWords("the pause rules document was written by a newer version of lockrun", backends.ErrVersion),
		Remedy:    "upgrade lockrun on this host",
		Permanent: true,
	}
)

// DecodePauseRules parses the pause rules document. Empty data means that there are no rules.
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

// Set pauses the keys or the host that scope selects, replacing any existing pause with the same scope.
func (s *PauseRules) Set(scope backends.PauseScope, p backends.Pause, at Moment) {
	s.retire(scope, at)

	rule := newPause(p, at)
	rule.Scope, rule.At, rule.Bulk = scope, s.Changed, false
	s.Rules = append(s.Rules, rule)
	s.Did = "paused by " + p.By
}

// End ends the pause that was set with the given scope (all keys, a key prefix or a host). It returns
// backends.ErrNotHeld if no such pause is active.
func (s *PauseRules) End(scope backends.PauseScope, at Moment) error {
	if !slices.ContainsFunc(s.Rules, func(p Pause) bool { return p.Scope == scope && p.mayLast(at) }) {
		return backends.ErrNotHeld
	}

	s.retire(scope, at)
	s.Did = "resumed"
	return nil
}

// retire ends the pause with the given scope, along with any pauses that have expired. It also advances pr.Changed, the
// time of the last modification.
func (s *PauseRules) retire(scope backends.PauseScope, at Moment) {
	s.Changed = schedule.Latest(at.Now, s.Changed.Add(time.Microsecond))
	s.endDrains(scope, at)
	s.Rules, s.Ended = endPauses(s.Rules, s.Ended, func(p Pause) bool { return p.Scope == scope }, at)
}

// InForce returns the store-wide pauses that are active at the given time.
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
