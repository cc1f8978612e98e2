package firestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
)

// oldDocuments reads layout 0, the data of release 0.1.0. For a collection C, the layout is:
//
//	C/KEY                   slots and pause, while there are any
//	C-keys/KEY              token and starts
//	C-keys/KEY/C-runs/N     a record; likewise C-skips
//	C-keys/KEY/C-marks/ID   attempts and done-mark
//
// That release updates C/KEY with compare-and-swap, and only if the field "layout" is 1. Writing
// another number there therefore fences the key, even against a concurrent acquisition.
type oldDocuments struct {
	store   *Store
	timeout time.Duration
}

const fencedLayout = "2"

type oldDocument struct {
	Name    string
	Fields  oldFields
	Updated time.Time `json:"updateTime"`
}

type oldFields map[string]struct {
	Text    string                     `json:"stringValue"`
	Integer string                     `json:"integerValue"`
	Flag    bool                       `json:"booleanValue"`
	Time    time.Time                  `json:"timestampValue"`
	Map     struct{ Fields oldFields } `json:"mapValue"`
}

func (f oldFields) number(name string) int64 { return layout0.Number(f[name].Integer) }

// Layout0 gives lockrun migrate access to the data of release 0.1.0.
func (s *Store) Layout0(timeout time.Duration) layout0.Source {
	return &oldDocuments{store: s, timeout: timeout}
}

// name returns the resource name of key's document in the collection with the given suffix.
func (o *oldDocuments) name(suffix, key string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
	reserved := key == "." || key == ".." || len(key) >= 4 && strings.HasPrefix(key, "__") && strings.HasSuffix(key, "__")

	name := []byte(o.store.parent + "/" + o.store.collection + suffix + "/")
	for i, c := range []byte(key) {
		if strings.IndexByte(plain, c) < 0 || reserved && i == 0 {
			name = fmt.Appendf(name, "%%%02X", c)
		} else {
			name = append(name, c)
		}
	}
	return string(name)
}

// read sends a batchGet or runQuery request.
func (o *oldDocuments) read(ctx context.Context, what string, body object) (all []oldDocument, now time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	var parts []struct {
		Found, Document *oldDocument
		ReadTime        time.Time
		Error           *struct{ Message string }
	}
	if _, err := o.store.ask(ctx, what, body, &parts); err != nil {
		return nil, now, err
	}

	for _, p := range parts {
		switch {
		case p.Error != nil:
			return nil, now, errors.New("the response was truncated: " + p.Error.Message)
		case p.Found != nil:
			all = append(all, *p.Found)
		case p.Document != nil:
			all = append(all, *p.Document)
		}
		now = p.ReadTime
	}
	if len(parts) == 0 || parts[0].ReadTime.IsZero() {
		return nil, now, errNoTimestamp
	}
	return all, now, nil
}

// page reads up to limit documents of a collection. It selects the parent with cursors instead of
// the URL path, because some servers mangle the percent signs of an escaped key in a URL. All
// document IDs sort between "!" and "~".
func (o *oldDocuments) page(ctx context.Context, parent, suffix, after string, limit int) ([]oldDocument, error) {
	collection := o.store.collection + suffix
	cursor := func(name string) object { return object{"values": []object{{"referenceValue": name}}, "before": false} }
	query := object{
		"from":    []object{{"collectionId": collection, "allDescendants": parent != o.store.parent}},
		"orderBy": []object{{"field": object{"fieldPath": "__name__"}}},
		"startAt": cursor(cmp.Or(after, parent+"/"+collection+"/!")),
		"endAt":   cursor(parent + "/" + collection + "/~"),
		"limit":   limit,
	}

	page, _, err := o.read(ctx, o.store.parent+":runQuery", object{"structuredQuery": query})
	return page, err
}

// walk calls each for every page of a collection.
func (o *oldDocuments) walk(ctx context.Context, parent, suffix string, each func([]oldDocument) error) error {
	for after := ""; ; {
		page, err := o.page(ctx, parent, suffix, after, layout0.Batch)
		if err != nil || len(page) == 0 {
			return err
		}

		err = each(page)
		if err != nil || len(page) < layout0.Batch {
			return err
		}
		after = page[len(page)-1].Name
	}
}

func (o *oldDocuments) Found(ctx context.Context) (bool, error) {
	page, err := o.page(ctx, o.store.parent, "-keys", "", 1)
	return len(page) > 0 && page[0].Fields.number("layout") > 0, err
}

// oldKey is a key with its document C/KEY. slots.Name is "" if that document does not exist.
type oldKey struct {
	layout0.Key
	slots oldDocument
}

// load reads both documents of each key in one consistent snapshot.
func (o *oldDocuments) load(ctx context.Context, keys ...string) ([]oldKey, error) {
	var names []string
	for _, key := range keys {
		names = append(names, o.name("", key), o.name("-keys", key))
	}
	documents, now, err := o.read(ctx, o.store.root+":batchGet", object{"documents": names})
	if err != nil {
		return nil, err
	}

	byName := map[string]oldDocument{}
	for _, d := range documents {
		byName[d.Name] = d
	}

	all := make([]oldKey, len(keys))
	for i, key := range keys {
		slots, counters := byName[names[2*i]], byName[names[2*i+1]].Fields
		all[i].slots = slots
		all[i].Key = layout0.Key{Name: key, Token: counters.number("token"), Starts: int(counters.number("starts")),
			Leases: slots.leases(now), Unfenced: slots.Fields["layout"].Integer != fencedLayout}
		if p := slots.Fields["pause"].Map.Fields; p != nil {
			all[i].Pause = &layout0.Pause{By: p["by"].Text, Reason: p["reason"].Text, At: p["at"].Time, Until: p["until"].Time}
		}
	}
	return all, nil
}

func (d oldDocument) leases(now time.Time) (all []layout0.Lease) {
	for name, slot := range d.Fields["slots"].Map.Fields {
		f, n := slot.Map.Fields, strings.TrimPrefix(name, "s")
		renewed := f["renewed"].Time
		if d.Fields["beat"].Integer == n {
			renewed = d.lastBeat()
		}

		expires := renewed.Add(layout0.Duration(f.number("ttl_us")))
		all = append(all, layout0.Lease{
			Slot: int(layout0.Number(n)), Token: f.number("token"), Attempt: int(f.number("attempt")), RunID: f["run_id"].Text,
			Holder: f["holder"].Text, Host: f["host"].Text, PID: int(f.number("pid")),
			Waited: layout0.Duration(f.number("waited_us")), At: f["acquired"].Time,
			Expires: expires, Hold: f["acquired"].Time.Add(layout0.Duration(f.number("hold_us"))),
			Live: !f["released"].Flag && now.Before(expires), Recorded: f["released"].Flag || f["recorded"].Flag,
		})
	}
	return all
}

// lastBeat returns when the old release last wrote the document. Fencing changes the update time,
// so fence saves the previous time in the field "written".
func (d oldDocument) lastBeat() time.Time {
	if before, fenced := d.Fields["written"]; fenced {
		return before.Time
	}
	return d.Updated
}

// eachKey calls each for every page of keys.
func (o *oldDocuments) eachKey(ctx context.Context, each func([]oldKey) error) error {
	return o.walk(ctx, o.store.parent, "-keys", func(page []oldDocument) error {
		names := make([]string, len(page))
		for i, d := range page {
			names[i] = d.Fields["key"].Text
			if names[i] == "" {
				return layout0.Damaged("the document " + d.Name)
			}
		}

		keys, err := o.load(ctx, names...)
		if err != nil {
			return err
		}
		return each(keys)
	})
}

func (o *oldDocuments) Keys(ctx context.Context) (all []layout0.Key, err error) {
	err = o.eachKey(ctx, func(keys []oldKey) error {
		for _, k := range keys {
			all = append(all, k.Key)
		}
		return nil
	})
	return all, err
}

// Fence skips keys that are held, because a running job could not release a fenced key.
func (o *oldDocuments) Fence(ctx context.Context) error {
	return o.eachKey(ctx, func(keys []oldKey) error {
		return parallel.Each(len(keys), func(i int) error {
			if !keys[i].Unfenced || keys[i].Held() != nil {
				return nil
			}
			return o.fence(ctx, keys[i])
		})
	})
}

// fence blocks the old release from writing k. It does nothing if k has changed since it was read.
func (o *oldDocuments) fence(ctx context.Context, k oldKey) error {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	condition, fields := object{"exists": false}, object{"layout": object{"integerValue": fencedLayout}}
	if k.slots.Name != "" {
		condition = object{"updateTime": k.slots.Updated}
		fields["written"] = object{"timestampValue": k.slots.Updated}
	}
	write := object{
		"currentDocument": condition,
		"update":          object{"name": o.name("", k.Name), "fields": fields},
		"updateMask":      object{"fieldPaths": []string{"layout", "written"}},
	}

	a, err := o.store.ask(ctx, o.store.root+":commit", object{"writes": []object{write}}, new(commit), 400, 404, 409)
	if err == nil && a.Status == 400 && !strings.Contains(string(a.Body), "FAILED_PRECONDITION") {
		return o.store.Fail(a)
	}
	return err
}

// FenceKey implements layout0.KeyFencer.
func (o *oldDocuments) FenceKey(ctx context.Context, key string) (layout0.Key, error) {
	for {
		keys, err := o.load(ctx, key)
		if err != nil {
			return layout0.Key{}, err
		}

		k := keys[0]
		if !k.Unfenced || k.Used() {
			return k.Key, nil
		}
		if err := o.fence(ctx, k); err != nil {
			return k.Key, err
		}
	}
}

func (o *oldDocuments) Records(ctx context.Context, key string) (all []layout0.Record, err error) {
	add := func(page []oldDocument) error {
		for _, d := range page {
			all = append(all, layout0.Record{Record: d.Fields.record(key)})
		}
		return nil
	}

	for _, suffix := range []string{"-runs", "-skips"} {
		if err := o.walk(ctx, o.name("-keys", key), suffix, add); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (f oldFields) record(key string) backends.Record {
	r := backends.Record{
		Key: key, RunID: f["run_id"].Text, Attempt: int(f.number("attempt")), Token: f.number("token"),
		Holder: f["holder"].Text, Host: f["host"].Text, PID: int(f.number("pid")), Slot: layout0.Optional(f["slot"].Integer, 1),
		Outcome: backends.Outcome(f["outcome"].Text), Reason: f["reason"].Text, ExitCode: layout0.Optional(f["exit_code"].Integer, 1),
		StartedAt: f["started"].Time, EndedAt: f["ended"].Time, Waited: layout0.Duration(f.number("waited_us")),
		Duration: layout0.Optional(f["duration_us"].Integer, time.Microsecond),
	}
	if r.EndedAt.Before(r.StartedAt) { // the server sets the end time, in whole milliseconds
		r.EndedAt = r.StartedAt
	}
	return r
}

func (o *oldDocuments) Marks(ctx context.Context, key string, each func([]layout0.Mark) error) error {
	return o.walk(ctx, o.name("-keys", key), "-marks", func(page []oldDocument) error {
		marks := make([]layout0.Mark, len(page))
		for i, d := range page {
			marks[i] = layout0.Mark{RunID: d.Fields["run_id"].Text, Attempts: int(d.Fields.number("attempts")), At: d.Updated}
			if d.Fields["done"].Flag {
				marks[i].Done = d.Updated
			}
		}
		return each(marks)
	})
}
