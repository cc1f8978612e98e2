package backends_test

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
)

// An outcome without a row in the table of traits would silently count as a failure.
func TestEachOutcomeHasTraits(t *testing.T) {
	var declared []backends.Outcome
	for _, file := range sourceOf(t, module+"/backends") {
		ast.Inspect(file, func(node ast.Node) bool {
			if spec, ok := node.(*ast.ValueSpec); ok && len(spec.Values) == 1 && spec.Type != nil && types.ExprString(spec.Type) == "Outcome" {
				declared = append(declared, backends.Outcome(strings.Trim(types.ExprString(spec.Values[0]), `"`)))
			}
			return true
		})
	}

	slices.Sort(declared)
	if rows := slices.Sorted(slices.Values(slices.Concat(backends.Outcomes, backends.Notes))); !slices.Equal(rows, declared) {
		t.Errorf("the table has %v, and the constants are %v", rows, declared)
	}
	for _, o := range declared {
		if row := o.Traits(); row.Phrase == "" || row.Explanation == "" {
			t.Errorf("outcome %s has no Phrase or no Explanation", o)
		}
	}
}

func TestNotesDoNotCountAsRuns(t *testing.T) {
	for _, o := range backends.Notes {
		if o.Bad() || o.Started() || o.Refusal() || slices.Contains(backends.Outcomes, o) {
			t.Errorf("%s counts as a run or a refusal", o)
		}

		note := backends.Record{Outcome: o}
		if (backends.Query{}).Matches(note) {
			t.Errorf("an empty query matches the note %s", o)
		}
		if !(backends.Query{Notes: true}).Matches(note) || !(backends.Query{Outcomes: []backends.Outcome{o}}).Matches(note) {
			t.Errorf("a query for the note %s does not match it", o)
		}
	}
}

func TestAnOutcomeOfALaterReleaseIsAFailedRun(t *testing.T) {
	o := backends.Outcome("evicted")
	if row := o.Traits(); !o.Bad() || !o.Started() || row.Refusal || row.Released || row.Conclusive || row.Phrase != "evicted" {
		t.Errorf("%+v", row)
	}
}
