package state

import (
	"fmt"
	"slices"
	"strings"
)

// maxWarned limits the entries of Document.Warned about leases that no longer have a slot. A dropped warning may be repeated.
const maxWarned = 4

// WarnerOf returns the owner of the run that has taken it on itself to warn of a subject, or "".
func (d *Document) WarnerOf(subject string) string {
	for _, entry := range d.Warned {
		if owner, found := strings.CutPrefix(entry, subject+" by "); found {
			return owner
		}
	}
	return ""
}

// NoteWarning notes which run warns of a subject. The subject ends with the token of the lease that it is about.
func (d *Document) NoteWarning(subject, owner string) {
	split := max(0, len(d.Warned)-maxWarned+1)
	older := slices.DeleteFunc(slices.Clone(d.Warned[:split]), func(entry string) bool {
		return d.FindSlot(func(l *Slot) bool { return strings.Contains(entry, fmt.Sprint(" ", l.Token, " by ")) }) == nil
	})

	d.Warned = slices.Concat(older, d.Warned[split:], []string{subject + " by " + owner})
	d.Did = "warned"
}
