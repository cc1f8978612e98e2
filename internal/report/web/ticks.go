package web

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/schedule"
)

// tickOf returns "tick TIME" or "run id ID" for a record, or "" if it has no run id.
func tickOf(r *backends.Record) string {
	if r.RunID == "" {
		return ""
	}
	if _, isTime := schedule.ParseTick(r.RunID); isTime && r.Schedule != "" {
		return "tick " + r.RunID
	}
	return "run id " + r.RunID
}

// isOutOfTurn reports whether a reader cannot infer a record's run id from its time.
func isOutOfTurn(r *backends.Record) bool {
	return r.RunID != "" && (health.IsMark(r) || r.Outcome == backends.Forgotten || health.IsBackfill(r))
}

// forTick names the tick of a record that is out of turn, as a suffix for a sentence.
func forTick(r *backends.Record) string {
	if !isOutOfTurn(r) {
		return ""
	}
	return ", for " + tickOf(r)
}

// tickAndOutcome is like outcomePhrase, but begins with the tick of a record that is out of turn.
func tickAndOutcome(r *backends.Record) string {
	if !isOutOfTurn(r) {
		return outcomePhrase(r)
	}
	return tickOf(r) + " " + outcomePhrase(r)
}

// titleOf returns the heading of a record's page.
func titleOf(r *backends.Record) string {
	if isOutOfTurn(r) && r.Outcome != backends.Missed { // the phrase of a gap counts its ticks
		return nameOf(r) + ": " + tickAndOutcome(r)
	}
	return nameOf(r) + " " + outcomePhrase(r)
}

// HasRunIDs reports whether any row of a job's table of runs has a run id.
func (p *Page) HasRunIDs() bool {
	hasID := func(r *backends.Record) bool { return r.RunID != "" }
	return slices.ContainsFunc(p.List, hasID) || slices.ContainsFunc(p.Running, hasID)
}
