package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// oldConnection makes the current code use the store like release 0.2.0, to simulate an "old host".
// It reads and writes only the fields of a key's document that 0.2.0 knows, and hides newer kinds
// of documents. The only optional interface that connect adds to it is backends.Witness.
type oldConnection struct{ *connection }

// oldFields lists the JSON fields that 0.2.0 knows, by the name of the enclosing object or array.
// Objects that are not listed keep all their fields.
var oldFields = map[string]string{
	"":       "lockrun did key rev token starts pause pauses slots runs moved log",
	"pause":  "by reason at until",
	"pauses": "by reason at until",
	"slots": "slot owner token attempt run_id schedule holder host pid waited ttl at renewed expires for proof hold " +
		"loose minded takeover released recorded",
	"log":  "first next keep good",
	"mark": "rev n at done",
}

func (c oldConnection) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	items, now, err := c.connection.Load(ctx, names...)
	for i, it := range items {
		items[i].Data = asOld(it.Name, it.Data)
		if !slices.Contains([]string{"k/", "h/", "o/", "r/", "s/"}, it.Name[:min(2, len(it.Name))]) {
			items[i] = backends.Item{Name: it.Name}
		}
	}

	return items, now, err
}

func (c oldConnection) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	it, now, err := c.connection.Swap(ctx, name, version, asOld(name, data))
	it.Data = asOld(name, it.Data)

	return it, now, err
}

// asOld removes the fields that 0.2.0 does not know from the first line of a key's document.
func asOld(name string, data []byte) []byte {
	if !strings.HasPrefix(name, "k/") || len(data) == 0 {
		return data
	}

	var tree any
	in := json.NewDecoder(bytes.NewReader(data))
	in.UseNumber()
	if in.Decode(&tree) != nil {
		return data
	}

	dropLaterFields("", tree)
	head, _ := json.Marshal(tree) // cannot fail, because tree was just parsed
	return append(head, data[in.InputOffset():]...)
}

func dropLaterFields(name string, value any) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			dropLaterFields(name, element)
		}

	case map[string]any:
		if known, listed := oldFields[name]; listed {
			maps.DeleteFunc(value, func(field string, _ any) bool { return !slices.Contains(strings.Fields(known), field) })
		}

		for field, member := range value {
			if name == "runs" {
				field = "mark"
			}
			dropLaterFields(field, member)
		}
	}
}
