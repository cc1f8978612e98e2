package state

import (
	"encoding/json"
	"maps"
	"reflect"
	"strings"
)

// Newer versions may add fields to stored documents. Unknown fields are preserved when a document
// is rewritten, which allows rolling upgrades.

// unknown holds the JSON fields that this version does not recognise, encoded as one object, or ""
// if there are none.
type unknown string

// object is parsed JSON.
type object = map[string]any

// extensible is a stored struct that keeps unknown fields.
type extensible interface {
	// visit walks this struct together with tree, the struct's parsed JSON. It calls f for the
	// struct and for each nested struct, passing the corresponding part of tree, or nil if that
	// part is missing.
	visit(tree object, f visitor)
}

type visitor func(t reflect.Type, u *unknown, part object)

func (r *RunState) visit(tree object, f visitor) { f(reflect.TypeFor[RunState](), &r.unknown, tree) }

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

// UnmarshalPreserving is like json.Unmarshal, but saves unknown fields in v. Input without unknown
// fields is parsed only once.
func UnmarshalPreserving(text string, v extensible) error {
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
			*u = unknown(Marshal(rest))
		}
	})
	return nil
}

// MarshalPreserving is like json.Marshal, but includes the unknown fields saved by
// UnmarshalPreserving.
func MarshalPreserving(v extensible) []byte {
	text := Marshal(v)

	some := false
	v.visit(nil, func(_ reflect.Type, u *unknown, _ object) { some = some || *u != "" })
	if !some {
		return text
	}

	tree := parseObject(string(text))
	v.visit(tree, func(_ reflect.Type, u *unknown, part object) { maps.Copy(part, parseObject(string(*u))) })
	return Marshal(tree)
}

// parseObject parses a JSON object without losing numeric precision. It returns nil if text is not
// an object.
func parseObject(text string) (tree object) {
	in := json.NewDecoder(strings.NewReader(text))
	in.UseNumber()
	_ = in.Decode(&tree)
	return tree
}

// Marshal is like json.Marshal, but panics on error. Use it only for stored types, which can always
// be encoded.
func Marshal(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // all stored types can be encoded
	}
	return text
}
