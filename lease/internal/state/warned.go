package state

import (
	"slices"
	"strings"
)

// mostWarned limits Document.Warned. A warning that drops out of it may be given once more.
const mostWarned = 4

// WarnerOf returns the owner of the run that has taken it on itself to warn of a subject, or "".
func (d *Document) WarnerOf(subject string) string {
	for _, entry := range d.Warned {
		if owner, found := strings.CutPrefix(entry, subject+" by "); found {
			return owner
		}
	}
	return ""
}

// NoteWarning notes which run warns of a subject.
func (d *Document) NoteWarning(subject, owner string) {
	kept := d.Warned[max(0, len(d.Warned)-mostWarned+1):]

	d.Warned = append(slices.Clone(kept), subject+" by "+owner)
	d.Did = "warned"
}
