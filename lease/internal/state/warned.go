package state

import (
	"fmt"
	"slices"
	"strings"
)

// maxWarned limits the size of Document.Warned, which lists the warnings already issued about leases so that other runs
// do not repeat them. The newest maxWarned entries are always kept, and an older entry is kept only while its lease is
// still in the document. Once an entry is dropped, its warning may be issued again.
const maxWarned = 4

// WarnerOf returns the owner ID of the run that is responsible for warning about subject, or "".
func (d *Document) WarnerOf(subject string) string {
	for _, entry := range d.Warned {
		if owner, found := strings.CutPrefix(entry, subject+" by "); found {
			return owner
		}
	}
	return ""
}

// NoteWarning records that the run identified by owner will print a warning about a lease, so that other runs do not
// repeat it. The subject identifies the warning and must end with the lease's token, as in "slow 1234".
func (d *Document) NoteWarning(subject, owner string) {
	split := max(0, len(d.Warned)-maxWarned+1)
	older := slices.DeleteFunc(slices.Clone(d.Warned[:split]), func(entry string) bool {
		return d.FindSlot(func(l *Slot) bool { return strings.Contains(entry, fmt.Sprint(" ", l.Token, " by ")) }) == nil
	})

	d.Warned = slices.Concat(older, d.Warned[split:], []string{subject + " by " + owner})
	d.Did = "warned"
}
