package crontab

import (
	"regexp"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const readsVariable = "which only lockrun sets"

func undoWarnings(text string) string {
	_, findings := Undo(text, withoutFlags())
	return strings.Join(warningsIn(findings), "\n")
}

func TestUndoWarnsOfLockrunsVariables(t *testing.T) {
	for text, warns := range map[string]bool{
		mustWrap(t, "@daily rm -rf spool/$LOCKRUN_RUN_ID", options):                   true,
		mustWrap(t, `@daily sh -c 'rm -r "${LOCKRUN_RUN_ID}/"'`, options):             true,
		"@daily lockrun -k k -c 'rm -rf spool/$LOCKRUN_RUN_ID'":                       true,
		`@daily lockrun -k k -c 'docker run -e LOCKRUN_RUN_ID="$LOCKRUN_RUN_ID" img'`: true,
		"@daily lockrun -k k -- printenv LOCKRUN_RUN_ID":                              true,

		mustWrap(t, "@daily rm -rf spool/$LOCKRUN_RUN_IDS $MY_LOCKRUN_RUN_ID", options): false,
		mustWrap(t, "@daily echo $LOCKRUN_BACKEND", options):                            false,
		"LOCKRUN_KEY=k\n@daily lockrun -c 'echo $LOCKRUN_KEY'":                          false,
		"@daily LOCKRUN_RUN_ID=1 lockrun -k k -c 'echo $LOCKRUN_RUN_ID'":                false,
		"@daily lockrun -k k --about $LOCKRUN_STORE -- job":                             false,
		"@daily echo $LOCKRUN_RUN_ID":                                                   false,
	} {
		if got := undoWarnings(text); strings.Contains(got, "LOCKRUN_RUN_ID, "+readsVariable) != warns || strings.Contains(got, readsVariable) != warns {
			t.Errorf("%s\ngot warnings %q", text, got)
		}
	}
}

func TestUndoKnowsEveryDocumentedVariable(t *testing.T) {
	_, section, _ := strings.Cut(testutil.ReadFile(t, "../../../docs/options.md"), "## The job's environment")
	section, _, _ = strings.Cut(section, "\n## ")

	rows := regexp.MustCompile("(?m)^\\| `(LOCKRUN_\\w+)` \\|").FindAllStringSubmatch(section, -1)
	if len(rows) < 8 {
		t.Fatalf("found only %q", rows)
	}
	for _, row := range rows {
		if got := undoWarnings("@daily lockrun -k k -c 'job $" + row[1] + "'"); !strings.Contains(got, row[1]+", "+readsVariable) {
			t.Errorf("%s: got warnings %q", row[1], got)
		}
	}
}
