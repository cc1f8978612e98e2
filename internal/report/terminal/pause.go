package terminal

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// ChoicesToResume returns the commands that end the pauses of a key. pause is the one that the key's
// state shows, or nil, and rules are those in force. These choices are not among [Adviser.Choices],
// because a paused job needs no attention.
func (a Adviser) ChoicesToResume(key string, pause *backends.State, rules []core.PauseRule) (all []Choice) {
	if pause == nil {
		return nil
	}

	// A state does not name the scope of its pause, but has the time at which that pause was set.
	isShown := func(r core.PauseRule) bool {
		return r.Scope.Covers(key) && r.Since.Truncate(time.Microsecond).Equal(*pause.AcquiredAt)
	}
	if !slices.ContainsFunc(rules, isShown) {
		all = append(all, choose("the job is paused; to resume it", "", a.Resume(key)))
	}

	all = append(all, a.ChoicesToResumeScopes(key, rules)...)
	if len(all) > 1 {
		all[0].Caution = "several pauses apply, so the job runs only after all of them have ended"
	}
	return all
}

// ChoicesToResumeScopes returns the commands that end the rules that cover all keys that begin with
// prefix.
func (a Adviser) ChoicesToResumeScopes(prefix string, rules []core.PauseRule) (all []Choice) {
	for _, rule := range rules {
		args := []string{"--all"}
		if p, _ := rule.Scope.Prefix(); p != "" {
			args = []string{"--prefix", p}
		}

		c := choose("the job is paused with "+args[0]+", so this command resumes other jobs too", "",
			shellLine(slices.Concat([]string{"lockrun", "resume"}, a.options(), args)))
		if rule.Scope.Covers(prefix) && !slices.Contains(all, c) { // each store has a copy of the rule
			all = append(all, c)
		}
	}
	return all
}
