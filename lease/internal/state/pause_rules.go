package state

import (
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

// PauseRules is the store-wide document that holds the pauses set by --all, --prefix and --host.
// Versions of lockrun that predate this document never modify it.
type PauseRules struct {
	Format  int       `json:"lockrun"`
	Did     string    `json:"did"`
	Changed time.Time `json:"changed"`         // time of the last change; always increases, and becomes the At of a new rule
	Rules   []Pause   `json:"rules,omitempty"` // one per scope, oldest first
	Ended   []Pause   `json:"ended,omitempty"` // recently ended pauses of keys

	Undrained []endedDrain `json:"undrained,omitempty"` // recently ended pauses of hosts; has its own size limit

	// Token is at least as high as the last fencing token of every deleted key, so that a recreated
	// key can start above it. It is unrelated to pauses, and is stored here only because every run
	// already reads this document.
	Token   int64 `json:"token,omitempty"`
	unknown unknown
}

var (
	errForeignRules = &backends.Error{Err: errors.New("the pause rules document was not written by lockrun"),
		Remedy: "delete the document p/all in the store, then recreate any pauses that are still needed", Permanent: true}

	errNewerRules = &backends.Error{
		Err:       reword.Wrap("the pause rules document was written by a newer version of lockrun", backends.ErrVersion),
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

// Set pauses the keys or the host that scope selects, replacing any existing pause with the same
// scope.
func (pr *PauseRules) Set(scope backends.PauseScope, p backends.Pause, at Moment) {
	pr.retire(scope, at)

	rule := newPause(p, at)
	rule.Scope, rule.At, rule.Bulk = scope, pr.Changed, false
	pr.Rules = append(pr.Rules, rule)
	pr.Did = "paused by " + p.By
}

// End ends the pause that was set with the given scope (all keys, a key prefix or a host). It
// returns backends.ErrNotHeld if no such pause is active.
func (pr *PauseRules) End(scope backends.PauseScope, at Moment) error {
	if !slices.ContainsFunc(pr.Rules, func(p Pause) bool { return p.Scope == scope && p.mayLast(at) }) {
		return backends.ErrNotHeld
	}

	pr.retire(scope, at)
	pr.Did = "resumed"
	return nil
}

// retire ends the pause with the given scope, along with any pauses that have expired. It also
// advances pr.Changed, the time of the last modification.
func (pr *PauseRules) retire(scope backends.PauseScope, at Moment) {
	pr.Changed = schedule.Latest(at.Now, pr.Changed.Add(time.Microsecond))
	pr.endDrains(scope, at)
	pr.Rules, pr.Ended = endPauses(pr.Rules, pr.Ended, func(p Pause) bool { return p.Scope == scope }, at)
}

// InForce returns the store-wide pauses that are active at the given time.
func (pr *PauseRules) InForce(at Moment) (all []core.PauseRule) {
	for _, p := range pr.Rules {
		if p.lasts(at) {
			all = append(all, p.asRule())
		}
	}
	return all
}

func (p Pause) asRule() core.PauseRule {
	return core.PauseRule{Scope: p.Scope, By: p.By, Reason: p.Reason, Since: p.At, Until: p.Until}
}

func (pr *PauseRules) visit(tree object, f visitor) {
	f(reflect.TypeFor[PauseRules](), &pr.unknown, tree)

	for i := range pr.Rules {
		f(reflect.TypeFor[Pause](), &pr.Rules[i].unknown, element(tree, "rules", i))
	}
	for i := range pr.Ended {
		f(reflect.TypeFor[Pause](), &pr.Ended[i].unknown, element(tree, "ended", i))
	}
}
