package web

import (
	"regexp"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/unresolved"
)

// search is the text of the search box, in lower case and without surrounding blanks. The empty
// search matches everything.
type search string

func newSearch(text string) search { return search(strings.ToLower(strings.TrimSpace(text))) }

func (s search) isPartOf(text string) bool { return strings.Contains(strings.ToLower(text), string(s)) }

// startsWordOf reports whether s occurs in text at the start of a word.
func (s search) startsWordOf(text string) bool {
	return strings.Contains(" "+strings.ToLower(text), " "+string(s))
}

// matchesJob reports whether s is part of one of the job's keys, its description or the id of an
// unresolved run, or describes the condition of the job or of one of its keys.
func (s search) matchesJob(j *Job) bool {
	if s == "" || s.isPartOf(j.Key+"\n"+j.About) || slices.ContainsFunc(j.members, s.isPartOf) {
		return true
	}

	// These names must match in full, because the page does not show all of them.
	isState := func(x backends.State) bool { return string(s) == string(x.State) }
	if string(s) == string(j.Health) || slices.ContainsFunc(j.states, isState) || slices.ContainsFunc(j.memberStates, s.matchesJob) {
		return true
	}

	isRunID := func(r unresolved.Run) bool { return s.isPartOf(r.RunID) }
	return slices.ContainsFunc(j.unresolved, isRunID) || slices.ContainsFunc(j.conditions(), s.startsWordOf)
}

// summaryDetails matches the end of a job's summary, from its first time, host or number.
var summaryDetails = regexp.MustCompile(`( (at|on|by|for|since|yesterday) |[,;\d]).*`)

// conditions returns the phrases with which the page describes the job's health and last outcome.
func (j *Job) conditions() (all []string) {
	if j.Trouble() {
		all = append(all, string(j.Health), j.State.String(), "needs attention", "need attention", "unhealthy")
	}
	if j.State == stateLate || len(j.Gaps) > 0 {
		all = append(all, "missed ticks")
	}
	if j.Trouble() || (j.Last == nil && strings.HasPrefix(j.Summary, "Has not")) {
		all = append(all, summaryDetails.ReplaceAllString(j.Summary, ""))
	}
	if j.Health == health.OK {
		all = append(all, "healthy")
	}
	if len(j.Held) > 0 {
		all = append(all, "running")
	}
	if j.Pause != nil || len(j.inForce) > 0 {
		all = append(all, "paused")
	}
	if len(j.unresolved) > 0 {
		all = append(all, "unresolved")
	}
	if j.Last != nil {
		all = append(all, string(j.Last.Outcome), outcomePhrase(j.Last))
	}
	return all
}

// matchesHost reports whether s is part of the holder's name, names its state, or matches a job that
// the holder ran or no longer requests.
func (s search) matchesHost(h *holder) bool {
	if s == "running" { // one of the holder's jobs may be running on another host
		return h.running != nil || s.isPartOf(h.name)
	}

	isInState := h.member != nil && string(s) == string(h.member.State)
	return isInState || s.isPartOf(h.name) || slices.ContainsFunc(h.jobs, s.matchesJob)
}
