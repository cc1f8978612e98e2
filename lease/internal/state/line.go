package state

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// EncodeRecord returns a record as it is stored: one line of JSON, without the members that are null or follow from the
// outcome. The others keep their order, because lines are compared as they are.
func EncodeRecord(r backends.Record) string {
	text, _ := r.MarshalJSON() // it has only texts and finite numbers

	// A text has no bare quote, so this cuts before each name. It also cuts a text that ends with a comma, which is mended.
	members := slices.DeleteFunc(strings.Split(string(text[1:len(text)-1]), `,"`), func(member string) bool {
		name, value, _ := strings.Cut(member, `"`)
		return value == ":null" || (name == "failures" && r.Outcome == backends.Succeeded)
	})
	if r.Owner != "" { // an earlier release may drop it
		members = append(members, `owner":`+string(Marshal(r.Owner)))
	}
	if !r.LastSeen.IsZero() {
		members = append(members, `last_seen":`+string(Marshal(r.LastSeen)))
	}
	return "{" + strings.Join(members, `,"`) + "}"
}

// ParseRecord reads what EncodeRecord wrote.
func ParseRecord(l string) (r backends.Record) {
	_ = r.UnmarshalJSON([]byte(l)) // what cannot be read is shown as an empty record
	return r
}

// ParsePage returns the records of a page.
func ParsePage(text []byte) (all []backends.Record) {
	for l := range strings.SplitSeq(string(text), "\n") {
		all = append(all, ParseRecord(l))
	}
	return all
}

// rewrite returns the line of r, with the unknown fields of the line that it replaces.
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

// storedRecord is a record in the document's first line. Its text stays as it is until the record is replaced.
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
