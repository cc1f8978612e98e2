package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// What operators did is in one document for the whole store, a record in each line, the oldest first. There it outlasts a
// key that is forgotten, and earlier releases never take it for a run.

// maxAuditLogSize has room for several hundred acts.
const maxAuditLogSize = 128 << 10

// Journal is the lines of that document.
type AuditLog []AuditEntry

// AuditEntry keeps its text, and so the fields of later releases.
type AuditEntry struct {
	backends.Record
	text string
}

// ParseAuditLog leaves out what is not a record.
func ParseAuditLog(data []byte) (j AuditLog) {
	for text := range strings.SplitSeq(string(data), "\n") {
		if r := ParseRecord(text); r.Outcome != "" {
			j = append(j, AuditEntry{Record: r, text: text})
		}
	}
	return j
}

// Encode is never empty, since that would be a tombstone.
func (j AuditLog) Encode() (text []byte) {
	for _, l := range j {
		text = append(append(text, l.text...), '\n')
	}
	if text == nil {
		return []byte("\n")
	}
	return text
}

// Add appends an act, unless it is there. Forgetting a key takes its earlier acts along, like the rest of its history.
func (j AuditLog) Add(r backends.Record, k backends.Keep, at Moment) AuditLog {
	if r.Owner != "" && slices.ContainsFunc(j, func(l AuditEntry) bool { return l.Owner == r.Owner && l.Key == r.Key }) {
		return j
	}

	j = slices.DeleteFunc(j, func(l AuditEntry) bool { return Expired(l.Record, k, at) || (RemovesKey(r) && l.Key == r.Key) })
	r = Dated(r, at)
	j = append(j, AuditEntry{Record: r, text: EncodeRecord(r)})

	for len(j) > 1 && j.size() > maxAuditLogSize {
		j = j.withoutOne()
	}
	return j
}

// RemovesKey reports whether an act forgot a whole key.
func RemovesKey(r backends.Record) bool {
	return r.Outcome == backends.Forgotten && r.Key != "" && r.RunID == ""
}

func (j AuditLog) size() (n int) {
	for _, l := range j {
		n += len(l.text) + 1
	}
	return n
}

// withoutOne drops the oldest act of the subject that has most. So a script that pauses one key at each deployment, or
// forgets a thousand, does not push out what people did.
func (j AuditLog) withoutOne() AuditLog {
	subject := func(l AuditEntry) [2]string {
		if RemovesKey(l.Record) {
			return [2]string{}
		}
		return [2]string{l.Key, string(l.Scope)}
	}

	counts := map[[2]string]int{}
	for _, l := range j {
		counts[subject(l)]++
	}

	first := slices.MaxFunc(j, func(a, b AuditEntry) int { return cmp.Compare(counts[subject(a)], counts[subject(b)]) })
	i := slices.IndexFunc(j, func(l AuditEntry) bool { return subject(l) == subject(first) })
	return slices.Delete(j, i, i+1)
}
