package reason

import "strings"

const (
	printedNothing = "it printed nothing"
	outputGoesTo   = ", since its output goes to "
)

// WithNoOutput adds to the reason of a run with --keep-output that there was none to keep. file is where it went, or "".
func WithNoOutput(reason, file string) string {
	note := printedNothing
	if file != "" {
		note += outputGoesTo + file
	}
	return strings.TrimPrefix(reason+"; "+note, "; ")
}

// CutNoOutput returns what [WithNoOutput] was given, and whether the reason is one of its results.
func CutNoOutput(reason string) (before, file string, found bool) {
	before, rest, found := strings.Cut(reason, printedNothing)
	return strings.TrimSuffix(before, "; "), strings.TrimPrefix(rest, outputGoesTo), found
}
