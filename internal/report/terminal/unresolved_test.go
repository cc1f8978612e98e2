package terminal

import (
	"slices"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/record/unresolved"
)

// The work of a run id that had a duplicate may already have been done twice.
func TestAnUnresolvedDuplicateIsNotOfferedAnotherRun(t *testing.T) {
	var a Adviser
	payment := unresolved.Run{Key: "pay", RunID: "dec", Attempts: 1}
	run, done := a.Run("pay", "dec", 2), a.MarkDone("pay", "dec")

	for name, c := range map[string]struct {
		last backends.Record
		want []string
	}{
		"it had a duplicate":             {backends.Record{RunID: "dec", Reason: reason.Duplicate}, []string{done}},
		"it was only interrupted":        {backends.Record{RunID: "dec"}, []string{run, done}},
		"another run id had a duplicate": {backends.Record{RunID: "nov", Reason: reason.Duplicate}, []string{run, done}},
	} {
		c.last.Outcome = backends.Lost
		job := Job{Key: "pay", Verdict: health.Verdict{Health: health.Failed, Last: &c.last}, Unresolved: []unresolved.Run{payment}}

		var got []string
		for _, choice := range a.ChoicesToResolve(job, payment) {
			got = append(got, choice.Line)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
