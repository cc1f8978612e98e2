package lease

import (
	"encoding/json"
	"maps"
	"reflect"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// A later release may add fields to what is stored. They are carried along, so that hosts can be upgraded one by one.

// unknown is a JSON object with the members that a struct has no fields for, or "".
type unknown string

// object is parsed JSON.
type object = map[string]any

// extensible is a stored struct that keeps unknown fields.
type extensible interface {
	// visit calls f for the struct and for each one in it, with the matching part of tree, or nil.
	visit(tree object, f visitor)
}

type visitor func(t reflect.Type, u *unknown, part object)

func (d *document) visit(tree object, f visitor) {
	f(reflect.TypeFor[document](), &d.unknown, tree)
	f(reflect.TypeFor[runLog](), &d.Log.unknown, member(tree, "log"))
	f(reflect.TypeFor[queueNote](), &d.Queue.unknown, member(tree, "queue"))
	f(reflect.TypeFor[forgetting](), &d.Forgot.unknown, member(tree, "forgot"))
	f(reflect.TypeFor[layoutNote](), &d.Layout.unknown, member(tree, "layout"))

	if d.Pause != nil {
		f(reflect.TypeFor[pause](), &d.Pause.unknown, member(tree, "pause"))
	}
	for i := range d.Pauses {
		f(reflect.TypeFor[pause](), &d.Pauses[i].unknown, element(tree, "pauses", i))
	}
	for i := range d.Slots {
		f(reflect.TypeFor[slot](), &d.Slots[i].unknown, element(tree, "slots", i))
	}
	for id, mark := range d.Runs {
		mark.visit(member(member(tree, "runs"), id), f)
		d.Runs[id] = mark
	}
}

func (r *run) visit(tree object, f visitor) { f(reflect.TypeFor[run](), &r.unknown, tree) }

func member(tree object, name string) object {
	part, _ := tree[name].(object)
	return part
}

func element(tree object, name string, i int) object {
	list, _ := tree[name].([]any)
	if i >= len(list) {
		return nil
	}

	part, _ := list[i].(object)
	return part
}

// unmarshalKeeping is json.Unmarshal. Only a text that has unknown fields is parsed more than once.
func unmarshalKeeping(text string, v extensible) error {
	strict := json.NewDecoder(strings.NewReader(text))
	strict.DisallowUnknownFields()
	err := strict.Decode(v)
	if err == nil && strict.InputOffset() == int64(len(text)) {
		return nil
	}

	if err := json.Unmarshal([]byte(text), v); err != nil {
		return err
	}

	v.visit(parseObject(text), func(t reflect.Type, u *unknown, part object) {
		rest := maps.Clone(part)
		for _, field := range reflect.VisibleFields(t) {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			delete(rest, name)
		}
		if len(rest) > 0 {
			*u = unknown(marshal(rest))
		}
	})
	return nil
}

// marshalKeeping is json.Marshal with the unknown fields put back.
func marshalKeeping(v extensible) []byte {
	text := marshal(v)

	some := false
	v.visit(nil, func(_ reflect.Type, u *unknown, _ object) { some = some || *u != "" })
	if !some {
		return text
	}

	tree := parseObject(string(text))
	v.visit(tree, func(_ reflect.Type, u *unknown, part object) { maps.Copy(part, parseObject(string(*u))) })
	return marshal(tree)
}

// parseObject keeps numbers exact. It returns nil for a text that is no object.
func parseObject(text string) (tree object) {
	in := json.NewDecoder(strings.NewReader(text))
	in.UseNumber()
	_ = in.Decode(&tree)
	return tree
}

func marshal(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // all stored types can be encoded
	}
	return text
}

// rewrite returns the line of r, with the unknown fields of the line that it replaces.
func rewrite(old string, r backends.Record) string {
	rest := parseObject(old)
	for name := range parseObject(string(marshal(r))) {
		delete(rest, name)
	}
	if len(rest) == 0 {
		return line(r)
	}

	return strings.TrimSuffix(line(r), "}") + "," + string(marshal(rest)[1:])
}

// storedRecord is a record in the document's first line. Its text stays as it is until the record is replaced.
type storedRecord struct {
	json.RawMessage
	parsed *backends.Record
}

func (s *storedRecord) record() *backends.Record {
	if len(s.RawMessage) > 0 && s.RawMessage[0] == '{' {
		s.parsed = new(parse(string(s.RawMessage)))
	}
	return s.parsed
}

func (s *storedRecord) set(r *backends.Record) {
	switch {
	case r == nil:
		*s = storedRecord{}
	case r != s.parsed:
		*s = storedRecord{RawMessage: []byte(line(*r)), parsed: r}
	}
}
