package state

import (
	"encoding/json"
	"maps"
	"reflect"
	"strings"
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

// UnmarshalPreserving is json.Unmarshal. Only a text that has unknown fields is parsed more than once.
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

// MarshalPreserving is json.Marshal with the unknown fields put back.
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

// parseObject keeps numbers exact. It returns nil for a text that is no object.
func parseObject(text string) (tree object) {
	in := json.NewDecoder(strings.NewReader(text))
	in.UseNumber()
	_ = in.Decode(&tree)
	return tree
}

// Marshal is json.Marshal for a stored type, which cannot fail.
func Marshal(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // all stored types can be encoded
	}
	return text
}
