package web

import (
	"regexp"
	"slices"
	"strings"
	"unique"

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

// condition holds the words by which a search finds a job's state. It is comparable, so that the
// members of a group can share a few values.
type condition struct {
	state   state
	health  health.Health
	leases  string // the states of the key's leases, each between newlines
	phrases string // see Job.phrases; a newline and a space separate them
}

func (j *Job) condition() condition {
	c := condition{j.State, j.Health, "\n", strings.Join(j.phrases(), "\n ")}
	for _, s := range j.states {
		c.leases += string(s.State) + "\n"
	}
	return c
}

// describes reports whether s matches c. The names of a health and of a lease's state must match in
// full, because the page does not show all of them.
func (s search) describes(c condition) bool {
	return string(s) == string(c.health) || strings.Contains(c.leases, "\n"+string(s)+"\n") || s.startsWordOf(c.phrases)
}

// matchesJob reports whether s is part of the job's key, its description or the id of an unresolved
// run, or describes its condition. A whole group matches only by its name; see membersOf.
func (s search) matchesJob(j *Job) bool {
	if s == "" || s.isPartOf(j.Key) || s.isPartOf(j.About) {
		return true
	}

	isRunID := func(r unresolved.Run) bool { return s.isPartOf(r.RunID) }
	return j.keys == 0 && (slices.ContainsFunc(j.unresolved, isRunID) || s.describes(j.condition()))
}

// membersOf returns the members of j that matchesJob would accept if they had no group.
func (s search) membersOf(j *Job) members {
	byRunID, described := map[string]bool{}, map[unique.Handle[condition]]bool{}
	for _, r := range j.unresolved {
		if s.isPartOf(r.RunID) {
			byRunID[r.Key] = true
		}
	}

	return slices.DeleteFunc(slices.Clone(j.members), func(m member) bool {
		isDescribed, known := described[m.condition]
		if !known {
			isDescribed = s.describes(m.condition.Value())
			described[m.condition] = isDescribed
		}
		return !isDescribed && !byRunID[m.Key] && !s.isPartOf(m.Key) && !strings.Contains(m.about, string(s))
	})
}

// rowFor returns the row that the overview shows for j, or nil if s finds nothing of j.
func (s search) rowFor(j *Job) *Job {
	if s.matchesJob(j) {
		return j
	}
	if found := s.membersOf(j); len(found) > 0 {
		return j.narrowedTo(found)
	}
	return nil
}

// keysOf returns a function that reports whether s finds one of the keys of j.
func (s search) keysOf(j *Job) func(key string) bool {
	if s.matchesJob(j) {
		return func(string) bool { return true }
	}
	return s.membersOf(j).has
}

// summaryDetails matches the end of a job's summary, from its first time, host or number.
var summaryDetails = regexp.MustCompile(`( (at|on|by|for|since|yesterday) |[,;\d]).*`)

// phrases returns the phrases with which the page describes the job's health and last outcome.
func (j *Job) phrases() (all []string) {
	if j.Trouble() {
		all = append(all, string(j.Health), j.State.String(), "needs attention", "need attention", "unhealthy")
	}
	if j.State == stateLate || len(j.Gaps) > 0 {
		all = append(all, "missed ticks")
	}
	if j.Trouble() || (j.Last == nil && strings.HasPrefix(j.Summary, "Has not")) {
		all = append(all, summaryDetails.ReplaceAllString(j.Summary, ""))
	}
	if j.State == stateFailing && !j.Last.Outcome.Started() { // the summary has only one of these
		all = append(all, "could not start", "unable to start")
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
	return isInState || s.isPartOf(h.name) || h.hasMatch
}
