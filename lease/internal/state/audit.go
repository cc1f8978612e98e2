package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// The audit log records operator actions in one document for the whole store, one record per line,
// oldest first. It is separate from the keys' documents, so that it can still show who deleted a
// key with "lockrun forget", and so that an entry is never mistaken for a run.

// maxAuditLogSize is the audit log's size limit in bytes, enough for several hundred entries.
const maxAuditLogSize = 128 << 10

// AuditLog is the list of recorded operator actions, oldest first.
type AuditLog []AuditEntry

// AuditEntry is one line of the audit log. It keeps the original text so that fields added by newer
// versions are preserved.
type AuditEntry struct {
	backends.Record
	text string
}

// ParseAuditLog parses the stored audit log, skipping lines that are not valid records.
func ParseAuditLog(data []byte) (entries AuditLog) {
	for text := range strings.SplitSeq(string(data), "\n") {
		if r := ParseRecord(text); r.Outcome != "" {
			entries = append(entries, AuditEntry{Record: r, text: text})
		}
	}
	return entries
}

// Encode serialises the audit log. The result is never empty, because an empty document marks a
// pending deletion.
func (l AuditLog) Encode() (text []byte) {
	for _, e := range l {
		text = append(append(text, e.text...), '\n')
	}
	if text == nil {
		return []byte("\n")
	}
	return text
}

// Add appends r unless the log already contains it. If r records that "lockrun forget" deleted a
// key and its history, Add also removes that key's earlier entries from the log.
func (l AuditLog) Add(r backends.Record, k backends.Keep, at Moment) AuditLog {
	if r.Owner != "" && slices.ContainsFunc(l, func(e AuditEntry) bool { return e.Owner == r.Owner && e.Key == r.Key }) {
		return l
	}

	l = slices.DeleteFunc(l, func(e AuditEntry) bool { return Expired(e.Record, k, at) || (RemovesKey(r) && e.Key == r.Key) })
	r = Dated(r, at)
	l = append(l, AuditEntry{Record: r, text: EncodeRecord(r)})

	for len(l) > 1 && l.size() > maxAuditLogSize {
		l = l.withoutOne()
	}
	return l
}

// RemovesKey reports whether r records that an operator forgot a whole key rather than a single run
// id.
func RemovesKey(r backends.Record) bool {
	return r.Outcome == backends.Forgotten && r.Key != "" && r.RunID == ""
}

func (l AuditLog) size() (n int) {
	for _, e := range l {
		n += len(e.text) + 1
	}
	return n
}

// withoutOne evicts one entry from the log. It groups the entries by key or pause scope, with all
// key removals in a single group, and drops the oldest entry of the largest group. A script that
// pauses a key at every deployment, or forgets a thousand keys, therefore cannot evict all other
// entries.
func (l AuditLog) withoutOne() AuditLog {
	subject := func(e AuditEntry) [2]string {
		if RemovesKey(e.Record) {
			return [2]string{}
		}
		return [2]string{e.Key, string(e.Scope)}
	}

	counts := map[[2]string]int{}
	for _, e := range l {
		counts[subject(e)]++
	}

	first := slices.MaxFunc(l, func(a, b AuditEntry) int { return cmp.Compare(counts[subject(a)], counts[subject(b)]) })
	i := slices.IndexFunc(l, func(e AuditEntry) bool { return subject(e) == subject(first) })
	return slices.Delete(l, i, i+1)
}
