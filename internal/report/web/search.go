package web

import (
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
)

// search is the text of the search box, in lower case and without surrounding blanks. The empty
// search matches everything.
type search string

func newSearch(text string) search { return search(strings.ToLower(strings.TrimSpace(text))) }

func (s search) isPartOf(text string) bool { return strings.Contains(strings.ToLower(text), string(s)) }

// matchesJob reports whether s is part of the job's key or description, or names its health or
// state. A state must match in full, or the first letters of a key would match unrelated jobs.
func (s search) matchesJob(j *Job) bool {
	if s == "" || s.isPartOf(j.Key+"\n"+j.About) || string(s) == string(j.Health) {
		return true
	}

	switch s {
	case "healthy":
		return j.Health == health.OK
	case "failing":
		return j.State == stateFailing
	case "running":
		return len(j.Held) > 0
	case "paused":
		return j.Pause != nil
	}
	return slices.ContainsFunc(j.states, func(x backends.State) bool { return string(s) == string(x.State) })
}

// matchesHost reports whether s is part of the holder's name, names its state, or matches a job that
// the holder ran.
func (s search) matchesHost(h *holder) bool {
	isInState := h.member != nil && string(s) == string(h.member.State)
	return isInState || s.isPartOf(h.name) || slices.ContainsFunc(h.jobs, s.matchesJob)
}
