package crontab

import (
	"runtime/debug"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

var nestings = []string{
	"(", "( ", "{ ", "$(", "$((", "((", "$[", "${a:-", "${a[", `"$(`, "<(", "[[ ( ", "[[ ! ", "! ", "a|", "a&&", "f() ",
	"if ", "while ", "case a in a) ", "time ", "a=(", "@(", "sh -c ",
}

// limitStack makes the test process crash if a stack exceeds 32 MB. The shell parser recurses once
// for each level of nesting.
func limitStack(t *testing.T) {
	was := debug.SetMaxStack(32 << 20)
	t.Cleanup(func() { debug.SetMaxStack(was) })
}

// The lines are rejected by length alone, so one kind of nesting is enough.
func TestDeepNestingIsRejectedBeforeParsing(t *testing.T) {
	limitStack(t)

	deep := strings.Repeat("(", 300_000)
	for _, text := range []string{
		"@daily " + deep,
		"@daily lockrun -k k -- x; " + deep,
		"A=" + deep + "\n@daily sh -c \"$A\"",
		"A=" + deep[:900] + "\n@daily sh -c \"" + strings.Repeat("$A", 400) + `"`,
	} {
		out, findings := Wrap(text, options)
		if out != "" || len(findings) != 1 || !strings.Contains(findings[0].Text, "too long") {
			t.Errorf("%.40q: got %.200v", text, findings)
		}
		if findings := Check(text, options); len(findings) != 1 || !strings.Contains(findings[0].Text, "too long") {
			t.Errorf("%.40q: the check found %.200v", text, findings)
		}
	}
}

// These lines are within the limits, so they are parsed.
func TestNestingTakesLittleStack(t *testing.T) {
	limitStack(t)

	inVariable := func(value string) {
		if out, findings := Wrap("A="+value+"\n@daily sh -c \"${A:-}\"", options); out == "" {
			t.Errorf("a long variable of %.10q: %.200v", value, findings)
		}
	}
	inVariable(strings.Repeat("(", 100_000))

	for _, open := range nestings {
		deep := strings.Repeat(open, shellscript.MaxValues)
		Wrap("@daily "+deep[:maxCommand], options)
		inVariable(deep[:shellscript.MaxValues])
	}
}
