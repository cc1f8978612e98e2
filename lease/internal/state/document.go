package state

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// format is the version of the document. Older releases fail on another one, and drop the fields that they do not know.
// So the format stays, and the loss of any field in the second group of a struct here must be safe.
const format = 1

// Document is all that is known about one key, except for what was archived.
type Document struct {
	Format   int                 `json:"lockrun"`
	Did      string              `json:"did"` // the last change, for people who read the store
	Key      string              `json:"key"`
	Rev      int64               `json:"rev"`              // rises with each change; it tells which copy of a run's mark is newer
	Token    int64               `json:"token"`            // the last one granted
	Starts   int                 `json:"starts,omitempty"` // since the last success, of runs without a run id in slot 0
	Pause    *Pause              `json:"pause,omitempty"`  // the one that lasts longest, see pause_stored.go
	Pauses   []Pause             `json:"pauses,omitempty"` // those that have ended
	Slots    []Slot              `json:"slots,omitempty"`  // by number; one that ran out stays until somebody takes it
	Runs     map[string]RunState `json:"runs,omitempty"`   // by run id, the newest
	Archived bool                `json:"moved,omitempty"`  // older run ids were archived
	Log      Log                 `json:"log"`

	Born           int64         `json:"born,omitempty"` // the first revision; see Slot.LostIn
	Queue          QueueNote     `json:"queue,omitzero"`
	Age            time.Duration `json:"age,omitempty"`      // how long records are kept; 0: the default
	DoneAge        time.Duration `json:"done_age,omitempty"` // the same for done-marks
	Swept          int64         `json:"swept,omitempty"`    // when all of the key's folders were last cleaned, in Unix time
	Cursor         string        `json:"cursor,omitempty"`   // where cleaning goes on among the archived run ids
	Forgot         Forgetting    `json:"forgot,omitzero"`
	Layout         LayoutNote    `json:"layout,omitzero"`
	Ledger         Ledger        `json:"ticks,omitzero"`
	Broken         []int64       `json:"broken,omitempty"` // the last tokens that were unlocked without a record, see Unlock
	PendingCrashes []int64       `json:"untold,omitempty"` // the tokens of crashes that only another job has found, see deferCrash
	Warned         []string      `json:"warned,omitempty"` // the last warnings that only one run is to give, see NoteWarning
	Streak         Streak        `json:"streak,omitzero"`
	Main           string        `json:"main,omitempty"` // see Claim
	MainKey        string        `json:"main_key,omitempty"`
	unknown        unknown

	SlotStarts map[int]int `json:"slot_starts,omitempty"` // Starts, for the other slots

	FinalAttempts []FinalAttempt `json:"final_attempts,omitempty"` // oldest first; see unresolved.go

	RulesSeen   time.Time  `json:"rules,omitzero"` // PauseRules.Changed, when they were last copied
	Used        time.Time  `json:"used,omitzero"`  // see noteLastUse
	Rules       PauseRules `json:"-"`              // the store's, if they were read with the document
	RulesUnread bool       `json:"-"`              // they were not

	resumedSelf bool // see restartStreak
}

var errForeign = &backends.Error{Err: errors.New("what is stored under this key was not written by this version of lockrun"),
	Remedy: "use another key, table or prefix", Permanent: true}

var errNewer = &backends.Error{
	Err:       backends.InWords("this key was written by a newer version of lockrun", backends.ErrVersion),
	Remedy:    "upgrade lockrun on this host",
	Permanent: true,
}

// Decode reads a document. Without data it returns that of a key never seen. Without key any key will do.
func Decode(key string, data []byte) (*Document, error) {
	if data == nil {
		return &Document{Format: format, Key: key}, nil
	}

	d := &Document{}
	head, records, some := strings.Cut(string(data), "\n")
	err := UnmarshalPreserving(head, d)
	switch {
	case err != nil && formatOf(data) > format, d.Format > format:
		return nil, errNewer
	case err != nil, d.Format != format, key != "" && d.Key != key, !d.sound():
		return nil, errForeign
	}

	if some {
		d.Log.Recent = strings.Split(records, "\n")
	}
	d.Log.LastSuccess = d.Log.LastSuccessLine.record()
	d.Log.LastUnavailable = d.Log.LastUnavailableLine.record()
	return d, nil
}

// formatOf returns the format of a document whose other fields may have changed their types.
func formatOf(data []byte) int {
	var head struct {
		Format int `json:"lockrun"`
	}
	_ = json.NewDecoder(bytes.NewReader(data)).Decode(&head) // a foreign value has format 0
	return head.Format
}

// sound reports whether the counters are plausible, so that a forged one cannot cause an endless loop. Tokens fit into a float, see backends.Grant.
func (d *Document) sound() bool {
	g := &d.Log
	return d.Token>>53 == 0 && g.First >= 0 && g.Next >= g.First && g.Next-g.First < 1<<20 && g.Runs >= 0 &&
		d.Age >= 0 && d.DoneAge >= 0
}

// Encode returns the document as text. Its first line is JSON. Each further line is a record, which most operations never
// need to parse.
func (d *Document) Encode(at Moment) []byte {
	if d.Rev == 0 {
		d.Born = d.NextRev(at)
	}
	d.Rev = d.NextRev(at)
	d.countStreak(at)
	d.Settle(at)
	d.Log.LastSuccessLine.set(d.Log.LastSuccess)
	d.Log.LastUnavailableLine.set(d.Log.LastUnavailable)
	if !d.MayHaveQueue(at) {
		d.Queue.Until, d.Queue.Served, d.Queue.First = time.Time{}, "", waitingReplacer{}
	}

	size := 0
	for _, l := range d.Log.Recent {
		size += 1 + len(l)
	}

	text := slices.Grow(MarshalPreserving(d), size)
	for _, l := range d.Log.Recent {
		text = append(append(text, '\n'), l...)
	}
	return text
}

// NextRev follows the clock, so that it rises even if the store has lost the document.
func (d *Document) NextRev(at Moment) int64 { return max(d.Rev+1, at.Now.UnixMicro()) }

// LayoutNote is a part of a key's document. Release 0.2.0 drops it, which costs the next run another look.
type LayoutNote struct {
	// Checked says that the key has no old data left to merge. So a key in use needs no further request.
	Checked bool `json:"checked,omitempty"`

	// Early is when a run succeeded that the first release had named after a tick still to come.
	Early time.Time `json:"early,omitzero"`

	unknown unknown
}

func (d *Document) visit(tree object, f visitor) {
	f(reflect.TypeFor[Document](), &d.unknown, tree)
	f(reflect.TypeFor[Log](), &d.Log.unknown, member(tree, "log"))
	f(reflect.TypeFor[QueueNote](), &d.Queue.unknown, member(tree, "queue"))
	f(reflect.TypeFor[Forgetting](), &d.Forgot.unknown, member(tree, "forgot"))
	f(reflect.TypeFor[LayoutNote](), &d.Layout.unknown, member(tree, "layout"))
	d.Streak.visit(member(tree, "streak"), f)
	d.Ledger.visit(member(tree, "ticks"), f)

	if d.Pause != nil {
		f(reflect.TypeFor[Pause](), &d.Pause.unknown, member(tree, "pause"))
	}
	for i := range d.Pauses {
		f(reflect.TypeFor[Pause](), &d.Pauses[i].unknown, element(tree, "pauses", i))
	}
	for i := range d.Slots {
		f(reflect.TypeFor[Slot](), &d.Slots[i].unknown, element(tree, "slots", i))
	}
	for i := range d.FinalAttempts {
		f(reflect.TypeFor[FinalAttempt](), &d.FinalAttempts[i].unknown, element(tree, "final_attempts", i))
	}
	for id, runState := range d.Runs {
		runState.visit(member(member(tree, "runs"), id), f)
		d.Runs[id] = runState
	}
}

// Claim returns whose the key is, if the store is a fallback. Losing it is safe: the key is then as earlier releases left
// it, and the next main store that needs it claims it.
func (d *Document) Claim() backends.Claim { return backends.Claim{Main: d.Main, Key: d.MainKey} }

// SetClaim gives the key to a main store.
func (d *Document) SetClaim(c backends.Claim) {
	d.Main, d.MainKey = c.Main, c.Key
	d.Did = "claimed as a fallback"
}
