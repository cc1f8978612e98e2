package testscripts

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Every YAML or INI block on a platform's page must be an excerpt from an example that the page
// links to, because only the examples are run, by other tests and "make platforms".
func TestPlatformPagesQuoteTheExamples(t *testing.T) {
	link := regexp.MustCompile(`\(\.\./(examples/[^)]+\.\w+)\)`)

	for _, name := range []string{"docs/ci.md", "docs/kubernetes.md", "docs/systemd.md"} {
		page := readRepo(t, name)

		var examples []string
		for _, found := range link.FindAllStringSubmatch(page, -1) {
			examples = append(examples, readRepo(t, found[1]))
		}

		for _, block := range fence.FindAllStringSubmatch(page, -1) {
			kind, excerpt := block[1], block[2]
			quoted := func(example string) bool { return hasLinesInOrder(example, excerpt) }

			if (kind == "yaml" || kind == "ini") && !slices.ContainsFunc(examples, quoted) {
				t.Errorf("%s has a block that is not in any example that it links to:\n%s", name, excerpt)
			}
		}
	}
}

// hasLinesInOrder reports whether the lines of excerpt are a subsequence of the lines of text,
// ignoring indentation.
func hasLinesInOrder(text, excerpt string) bool {
	wanted := strings.Split(strings.TrimSpace(excerpt), "\n")

	for line := range strings.Lines(text) {
		if len(wanted) > 0 && strings.TrimSpace(line) == strings.TrimSpace(wanted[0]) {
			wanted = wanted[1:]
		}
	}
	return len(wanted) == 0
}
