package lease

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// format is the version of the document. Older releases fail on another one, and drop the fields that they do not know.
// So the format stays, and the loss of any field in the second group of a struct here must be safe.
const format = 1

// document is all that is known about one key, except for what was archived.
type document struct {
	Format int            `json:"lockrun"`
	Did    string         `json:"did"` // the last change, for people who read the store
	Key    string         `json:"key"`
	Rev    int64          `json:"rev"`              // rises with each change; it tells which copy of a run's mark is newer
	Token  int64          `json:"token"`            // the last one granted
	Starts int            `json:"starts,omitempty"` // since the last success, of runs without a run id
	Pause  *pause         `json:"pause,omitempty"`
	Pauses []pause        `json:"pauses,omitempty"` // those that have ended
	Slots  []slot         `json:"slots,omitempty"`  // by number; one that ran out stays until somebody takes it
	Runs   map[string]run `json:"runs,omitempty"`   // by run id, the newest
	Moved  bool           `json:"moved,omitempty"`  // older run ids were archived
	Log    runLog         `json:"log"`

	Queue   queueNote     `json:"queue,omitzero"`
	Age     time.Duration `json:"age,omitempty"`      // how long records are kept; 0: the default
	DoneAge time.Duration `json:"done_age,omitempty"` // the same for done-marks
	Swept   int64         `json:"swept,omitempty"`    // when all of the key's folders were last cleaned, in Unix time
	Cursor  string        `json:"cursor,omitempty"`   // where cleaning goes on among the archived run ids
	Forgot  forgetting    `json:"forgot,omitzero"`
	Layout  layoutNote    `json:"layout,omitzero"`
	unknown unknown
}

// pause keeps the key from being granted.
type pause struct {
	By     string    `json:"by"`
	Reason string    `json:"reason,omitempty"`
	At     time.Time `json:"at"`
	Until  time.Time `json:"until,omitzero"`

	Bulk    bool `json:"bulk,omitempty"` // without it, the pause has to be resumed by name
	unknown unknown
}

// run is what is known about a run id.
type run struct {
	Rev      int64     `json:"rev"`
	Attempts int       `json:"n"`
	At       time.Time `json:"at"` // last change
	Done     time.Time `json:"done,omitzero"`

	Schedule string `json:"schedule,omitempty"` // of the success, or else of the last attempt
	Zone     string `json:"zone,omitempty"`
	Failed   int    `json:"failed,omitempty"` // the last attempt that no standby may repeat
	unknown  unknown
}

// slot is one lease.
type slot struct {
	N        int           `json:"slot"`
	Owner    string        `json:"owner"`
	Token    int64         `json:"token"`
	Attempt  int           `json:"attempt"`
	RunID    string        `json:"run_id,omitempty"`
	Schedule string        `json:"schedule,omitempty"`
	Holder   string        `json:"holder"`
	Host     string        `json:"host"`
	PID      int           `json:"pid"`
	Waited   time.Duration `json:"waited,omitempty"`
	TTL      time.Duration `json:"ttl"`
	At       time.Time     `json:"at"`
	Renewed  time.Time     `json:"renewed"`
	Expires  time.Time     `json:"expires"`
	For      time.Duration `json:"for"`             // the ttl of the last renewal
	Proof    string        `json:"proof,omitempty"` // that the holder lives, see backends.Witness
	Hold     time.Time     `json:"hold,omitzero"`   // end of the minimum hold
	Loose    bool          `json:"loose,omitempty"`
	Minded   bool          `json:"minded,omitempty"`
	Takeover bool          `json:"takeover,omitempty"`
	Released bool          `json:"released,omitempty"` // only the minimum hold keeps the slot
	Recorded bool          `json:"recorded,omitempty"` // the run's record is in the log

	terms
	unknown unknown
}

// terms are what older releases drop from a slot. Its holder puts them back with each write.
type terms struct {
	// Limit is the holder's number of slots. 0 sets no limit: taking it for 1 would skip the runs of a fleet with several
	// slots while some of its hosts are older.
	Limit     int    `json:"limit,omitempty"`
	Zone      string `json:"zone,omitempty"`
	Stoppable bool   `json:"stoppable,omitempty"`
}

// moment is the store's clock, which is only known to be between early and late.
//
// Other leases are judged by early, so that a live one is never taken for dead. A new lease is counted from late, so that it
// lasts at least as long as its holder believes. Pauses end and old data is deleted by early too. Everything else is
// dated by now.
type moment struct {
	early, now, late time.Time
	ended            func(proof string) bool // reports that a holder has died; nil if the store cannot know
}

var errForeign = &backends.Error{Err: errors.New("what is stored under this key was not written by this version of lockrun"),
	Remedy: "use another key, table or prefix", Permanent: true}

var errNewer = &backends.Error{
	Err:       backends.InWords("this key was written by a newer version of lockrun", backends.ErrVersion),
	Remedy:    "upgrade lockrun on this host",
	Permanent: true,
}

// decode reads a document. Without data it returns that of a key never seen. Without key any key will do.
func decode(key string, data []byte) (*document, error) {
	if data == nil {
		return &document{Format: format, Key: key}, nil
	}

	d := &document{}
	head, records, some := strings.Cut(string(data), "\n")
	err := unmarshalKeeping(head, d)
	switch {
	case err != nil && formatOf(data) > format, d.Format > format:
		return nil, errNewer
	case err != nil, d.Format != format, key != "" && d.Key != key, !d.sound():
		return nil, errForeign
	}

	if some {
		d.Log.recent = strings.Split(records, "\n")
	}
	d.Log.Good = d.Log.GoodLine.record()
	d.Log.Unanswered = d.Log.UnansweredLine.record()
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
func (d *document) sound() bool {
	g := &d.Log
	return d.Token>>53 == 0 && g.First >= 0 && g.Next >= g.First && g.Next-g.First < 1<<20 && g.Runs >= 0 &&
		d.Age >= 0 && d.DoneAge >= 0
}

// encode returns the document as text. Its first line is JSON. Each further line is a record, which most operations never
// need to parse.
func (d *document) encode(at moment) []byte {
	d.Rev = d.nextRev(at)
	d.Log.GoodLine.set(d.Log.Good)
	d.Log.UnansweredLine.set(d.Log.Unanswered)
	if !d.queued(at) {
		d.Queue.Until, d.Queue.Served = time.Time{}, ""
	}

	text := marshalKeeping(d)
	for _, l := range d.Log.recent {
		text = append(append(text, '\n'), l...)
	}
	return text
}

// nextRev follows the clock, so that it rises even if the store has lost the document.
func (d *document) nextRev(at moment) int64 { return max(d.Rev+1, at.now.UnixMicro()) }

// live reports whether the lease lasts. It ends by the clock, and before that if its holder is known to have died.
func (l *slot) live(at moment) bool {
	return !l.Released && at.early.Before(l.Expires) && !l.died(at)
}

func (l *slot) died(at moment) bool { return l.Proof != "" && at.ended != nil && at.ended(l.Proof) }

// taken also counts a minimum hold.
func (l *slot) taken(at moment) bool { return l.live(at) || at.now.Before(l.Hold) }

// until is when the slot will be free without a renewal.
func (l *slot) until(at moment) time.Time {
	if l.live(at) && l.Expires.After(l.Hold) {
		return l.Expires
	}
	return l.Hold
}

// left is the time until then. With a blurred clock it is still never more than was asked for.
func (l *slot) left(until time.Time, at moment) time.Duration {
	if until.Equal(l.Expires) {
		return min(until.Sub(at.now), l.For)
	}
	return until.Sub(at.now)
}

// Drift is how far two clocks may run apart in d.
func Drift(d time.Duration) time.Duration { return d / 1000 }

func (l *slot) grant() backends.Grant {
	return backends.Grant{Token: l.Token, Slot: l.N, Attempt: l.Attempt, AcquiredAt: l.At, TTL: l.TTL, Drift: Drift(l.TTL), Takeover: l.Takeover}
}

func (d *document) find(f func(l *slot) bool) *slot {
	if i := slices.IndexFunc(d.Slots, func(l slot) bool { return f(&l) }); i >= 0 {
		return &d.Slots[i]
	}
	return nil
}

// of is the live lease of an owner.
func (d *document) of(owner string, at moment) *slot {
	return d.find(func(l *slot) bool { return l.Owner == owner && l.live(at) })
}

func (d *document) free(n int) {
	d.Slots = slices.DeleteFunc(d.Slots, func(l slot) bool { return l.N == n })
}

func (d *document) paused(at moment) bool {
	return d.Pause != nil && (d.Pause.Until.IsZero() || at.early.Before(d.Pause.Until))
}

// micros is t as precise as every store keeps it.
func micros(t time.Time) time.Time { return t.UTC().Truncate(time.Microsecond) }
