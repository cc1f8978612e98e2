package terminal

import (
	"slices"

	"github.com/lockrun/lockrun/internal/core"
)

// ChoicesToResume returns a command for each of the pauses of a key. describe returns the author,
// time and reason of a pause, as a phrase that follows "paused". These choices are not among
// [Adviser.Choices], because a paused job needs no attention.
func (a Adviser) ChoicesToResume(key string, pauses []core.PauseRule, describe func(core.PauseRule) string) (all []Choice) {
	for i, p := range pauses {
		isCopy := slices.ContainsFunc(pauses[:i], func(other core.PauseRule) bool { return other.Scope == p.Scope })
		if !isCopy { // one command ends the pause in all stores
			all = append(all, a.toResume(key, p, describe(p)))
		}
	}

	if len(all) > 1 {
		all[0].Caution = "several pauses apply, so the job runs only after all of them have ended"
	}
	return all
}

func (a Adviser) toResume(key string, pause core.PauseRule, description string) Choice {
	prefix, isShared := pause.Scope.Prefix()
	if !isShared {
		return choose("paused "+description+"; to resume the job", "", a.Resume(key))
	}

	args := []string{"--all"}
	if prefix != "" {
		args = []string{"--prefix", prefix}
	}
	return choose("paused with "+args[0]+" "+description+"; this command resumes other jobs too", "",
		shellLine(slices.Concat([]string{"lockrun", "resume"}, a.options(), args)))
}
