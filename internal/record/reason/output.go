package reason

import "strings"

const (
	printedNothing = "it printed nothing"
	outputGoesTo   = ", since its output goes to "
)

// These phrases describe a destination of a job's output that has no known file name.
const (
	UnnamedFile = "a file"
	FullDisk    = "a full disk"
)

// WithNoOutput adds to the reason of a run with --keep-output that there was no output to keep.
// destination is a file name, [UnnamedFile], [FullDisk], or "" if unknown.
func WithNoOutput(reason, destination string) string {
	note := printedNothing
	if destination != "" {
		note += outputGoesTo + destination
	}
	return strings.TrimPrefix(reason+"; "+note, "; ")
}

// CutNoOutput reverses [WithNoOutput], and reports whether reason contained its note.
func CutNoOutput(reason string) (before, destination string, found bool) {
	before, rest, found := strings.Cut(reason, printedNothing)
	return strings.TrimSuffix(before, "; "), strings.TrimPrefix(rest, outputGoesTo), found
}

// withNote adds note to reason. The note of [WithNoOutput] stays last, because it ends with a file
// name.
func withNote(reason, note string) string {
	before, destination, silent := CutNoOutput(reason)
	reason = strings.TrimPrefix(before+"; "+note, "; ")
	if silent {
		return WithNoOutput(reason, destination)
	}
	return reason
}
