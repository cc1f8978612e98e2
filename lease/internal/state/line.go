package state

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// EncodeRecord serialises r as one line of JSON. It omits null fields, and omits "failures" if the
// run succeeded. The field order must be stable, because lines are compared as strings.
func EncodeRecord(r backends.Record) string {
	text, _ := r.MarshalJSON() // cannot fail: a record contains only strings and finite numbers

	// Split the JSON object into its members at each `,"`. Because quotes inside strings are
	// escaped, the only false match is a string that ends with a comma, such as "a,". That is
	// harmless, because the pieces are joined with the same separator below.
	members := slices.DeleteFunc(strings.Split(string(text[1:len(text)-1]), `,"`), func(member string) bool {
		name, value, _ := strings.Cut(member, `"`)
		return value == ":null" || (name == "failures" && r.Outcome == backends.Succeeded)
	})
	if r.Owner != "" { // optional in the stored format
		members = append(members, `owner":`+string(Marshal(r.Owner)))
	}
	if !r.LastSeen.IsZero() {
		members = append(members, `last_seen":`+string(Marshal(r.LastSeen)))
	}
	return "{" + strings.Join(members, `,"`) + "}"
}

// ParseRecord reads what EncodeRecord wrote.
func ParseRecord(l string) (r backends.Record) {
	_ = r.UnmarshalJSON([]byte(l)) // an invalid line yields an empty record
	return r
}

// ParsePage parses a history page, which contains one record per line.
func ParsePage(text []byte) (all []backends.Record) {
	for l := range strings.SplitSeq(string(text), "\n") {
		all = append(all, ParseRecord(l))
	}
	return all
}

// rewrite encodes r, preserving any unknown fields of old, the line that r replaces.
func rewrite(old string, r backends.Record) string {
	rest := parseObject(old)
	delete(rest, "owner")
	delete(rest, "last_seen")
	for name := range parseObject(string(Marshal(r))) {
		delete(rest, name)
	}
	if len(rest) == 0 {
		return EncodeRecord(r)
	}

	return strings.TrimSuffix(EncodeRecord(r), "}") + "," + string(Marshal(rest)[1:])
}

// storedRecord is a record embedded in the document's JSON header. Its original encoding is
// preserved until the record is replaced.
type storedRecord struct {
	json.RawMessage
	parsed *backends.Record
}

func (s *storedRecord) record() *backends.Record {
	if len(s.RawMessage) > 0 && s.RawMessage[0] == '{' {
		s.parsed = new(ParseRecord(string(s.RawMessage)))
	}
	return s.parsed
}

func (s *storedRecord) set(r *backends.Record) {
	switch {
	case r == nil:
		*s = storedRecord{}
	case r != s.parsed:
		*s = storedRecord{RawMessage: []byte(EncodeRecord(*r)), parsed: r}
	}
}
