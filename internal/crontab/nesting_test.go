package crontab

import (
	"runtime/debug"
	"strings"
	"testing"
)

var nestings = []string{
	"(", "( ", "{ ", "$(", "$((", "((", "$[", "${a:-", "${a[", `"$(`, "<(", "[[ ( ", "[[ ! ", "! ", "a|", "a&&", "f() ",
	"if ", "while ", "case a in a) ", "time ", "a=(", "@(", "sh -c ",
}

// The shell parser recurses once for each level. A stack that outgrows its limit ends the test's process.
func TestNestingTakesLittleStack(t *testing.T) {
	defer debug.SetMaxStack(debug.SetMaxStack(32 << 20))

	for _, open := range nestings {
		deep := strings.Repeat(open, 300_000/len(open))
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

		// These are within the limits, so they are parsed.
		Wrap("@daily "+deep[:maxCommand], options)
		if out, findings := Wrap("A="+deep[:100_000]+"\n@daily sh -c \"${A:-}\"", options); out == "" {
			t.Errorf("a long variable of %q: %.200v", open, findings)
		}
	}
}
