// Package ledger replays a Kafka partition that lockrun 0.1.0 (the "old release") wrote.
//
// Each record is a request, such as LOCK or RELEASE, whose result is not stored but follows from
// the preceding records. This package must therefore apply exactly the same rules as the old
// release. Times are in milliseconds on the broker's clock.
package ledger

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
)

// Fence is the value of a record that the old release cannot read past.
const Fence = `{"lockrun":2,"did":"migrated"}`

// Record is a record of the partition.
type Record struct {
	Offset int64
	Time   int64
	Epoch  int32 // epoch of the partition leader that appended the record
	Value  []byte
	Header []byte // a request's "lockrun" header; nil for other records
}

// IsRequest reports whether a record with this key and value is a request written by the old
// release.
func IsRequest(key, value []byte) bool {
	return bytes.IndexByte(key, 0) >= 0 && bytes.HasPrefix(value, []byte(`{"lockrun":1,"type":`))
}

// request is the value of a record.
type request struct {
	Type, Key, Owner string
	Writer           string // identifies the writing process
	N                int64  // sequence number among Writer's records

	Token        int64
	TTL          int64  `json:"ttl_ms"`
	Hold         int64  `json:"hold_ms"`
	RunID        string `json:"run_id"`
	Holder, Host string
	Slots, PID   int
	Waited       int64 `json:"waited_us"`
	Last         bool  // final attempt: record a refusal in the history
	Unsure       bool  // ignore the writer's earlier LOCKs if they arrive late
	Past         *past

	Outcome    backends.Outcome
	ExitCode   *int  `json:"exit_code"`
	Duration   int64 `json:"duration_us"`
	Reason, By string
	For        int64 `json:"for_ms"`
	Record     *backends.Record

	KeepRuns int   `json:"keep_runs"`
	DoneAge  int64 `json:"done_ms"`
}

// Ledger is the state that results from the records replayed so far. The zero value represents an
// empty partition.
type Ledger struct {
	Fenced  bool
	keys    map[string]*key
	epoch   int32
	elected int64 // time of the first record in epoch
}

// key is the state of one key, together with its history and the run ids evicted from that state.
type key struct {
	state
	name           string
	offset         int64 // offset of the key's last record
	keep           int
	highest        int64 // highest token in runs
	runs, refusals []layout0.Record
	marks          map[string]run
}

// Add replays the next record. Like the old release, it skips records that it cannot parse.
func (l *Ledger) Add(r Record) {
	if r.Epoch != l.epoch {
		l.epoch, l.elected = r.Epoch, r.Time
	}
	l.Fenced = l.Fenced || string(r.Value) == Fence
	if r.Header == nil {
		return
	}

	var req request
	var header struct {
		AsOf  int64 `json:"as_of"`
		State *state
	}
	err := cmp.Or(json.Unmarshal(r.Value, &req), json.Unmarshal(r.Header, &header))
	if err != nil || req.Key == "" || l.Fenced && req.Type == "LOCK" {
		return
	}

	k := l.key(req.Key)
	// Prefer the header's state if it is up to date, because it also reflects records that the
	// topic has since deleted.
	if header.State != nil && header.AsOf >= k.offset {
		k.state = *header.State
		k.keepMarks()
	}

	k.offset, k.keep = r.Offset, cmp.Or(max(0, req.KeepRuns), 1000)
	k.advance(r.Time, r.Epoch)
	k.apply(&req)
	k.keepMarks()
}

func (l *Ledger) key(name string) *key {
	if l.keys == nil {
		l.keys = map[string]*key{}
	}
	if l.keys[name] == nil {
		l.keys[name] = &key{name: name, offset: -1, marks: map[string]run{}}
	}
	return l.keys[name]
}

func (k *key) keepMarks() {
	for _, r := range k.Runs {
		k.marks[r.ID] = r
	}
}

// record appends r to the history, or merges r into an existing record with the same token.
func (k *key) record(r backends.Record) {
	if old := k.recordOf(r.Token); old != nil {
		*old = backends.Complete(*old, r)
		return
	}

	list := &k.runs
	if r.Outcome.Refusal() {
		list = &k.refusals
	}
	*list = append(*list, layout0.Record{Record: r})
	*list = (*list)[max(0, len(*list)-k.keep):]
	k.highest = max(k.highest, r.Token)
}

func (k *key) recordOf(token int64) *backends.Record {
	if token == 0 || token > k.highest {
		return nil
	}
	for i := len(k.runs) - 1; i >= 0; i-- {
		if k.runs[i].Token == token {
			return &k.runs[i].Record
		}
	}
	return nil
}

// Keys returns the state of all keys at now, a time on the broker's clock.
func (l *Ledger) Keys(now time.Time) (all []layout0.Key) {
	for _, k := range l.keys {
		s := k.state
		s.Leases = slices.Clone(s.Leases)
		if s.Epoch != l.epoch {
			s.advance(l.elected, l.epoch)
		}
		s.advance(now.UnixMilli(), l.epoch)

		is := layout0.Key{Name: k.name, Token: s.Token, Starts: s.Starts}
		if p := s.Pause; p != nil {
			is.Pause = &layout0.Pause{By: p.By, Reason: p.Reason, At: instant(p.At), Until: instant(p.Until)}
		}
		for _, lease := range s.Leases {
			is.Leases = append(is.Leases, lease.at(s.Time))
		}
		all = append(all, is)
	}
	return all
}

// Records returns the runs and refusals of a key.
func (l *Ledger) Records(name string) []layout0.Record {
	return slices.Concat(l.keys[name].runs, l.keys[name].refusals)
}

// Marks calls each with batches of the key's run ids.
func (l *Ledger) Marks(name string, each func([]layout0.Mark) error) error {
	runs := l.keys[name].marks
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(runs)), layout0.Batch) {
		marks := make([]layout0.Mark, len(ids))
		for i, id := range ids {
			marks[i] = layout0.Mark{RunID: id, Attempts: runs[id].Attempts, At: instant(runs[id].At)}
			if runs[id].Done {
				marks[i].Done = marks[i].At
			}
		}

		if err := each(marks); err != nil {
			return err
		}
	}
	return nil
}

func instant(ms int64) time.Time { return layout0.Micros(ms * 1000) }
