package reason

import "strings"

const (
	printedNothing = "it printed nothing"
	outputGoesTo   = ", since its output goes to "
)

// WithNoOutput appends a note that a run with --keep-output produced no output to keep. file is the
// file to which the output was redirected, or "".
func WithNoOutput(reason, file string) string {
	note := printedNothing
	if file != "" {
		note += outputGoesTo + file
	}
	return strings.TrimPrefix(reason+"; "+note, "; ")
}

// CutNoOutput reverses [WithNoOutput], and reports whether reason contained its note.
func CutNoOutput(reason string) (before, file string, found bool) {
	before, rest, found := strings.Cut(reason, printedNothing)
	return strings.TrimSuffix(before, "; "), strings.TrimPrefix(rest, outputGoesTo), found
}
