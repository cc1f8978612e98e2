package backends

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/record/unresolved"
)

// Surveyor reads a store of any size, a few keys at a time. It does not write.
//
// [Options.Timeout] bounds each request, so ctx needs no deadline. A sequence ends after an error.
type Surveyor interface {
	// Survey yields the selected keys: named ones in their order, others in byte order.
	Survey(ctx context.Context, s Selection) iter.Seq2[*Entry, error]

	// Records yields what History returns, newest first. Of s it uses only Skipped and Outputs.
	Records(ctx context.Context, q Query, s Selection) iter.Seq2[Record, error]
}

// Selection says which keys to read, and how much of each.
type Selection struct {
	Keys    []string // nil: all that the store knows
	Prefix  string   // only keys that begin with it
	Queues  bool     // fill in State.Waiters and State.Queue
	Outputs bool     // fill in Record.Output, except in Entry.Recent

	// Within fills in Entry.Started, with the ticks in these stretches.
	Within []Stretch

	// Roster chooses the entries that get their Roster, before History is asked. With it, all get their Drains.
	Roster func(e *Entry) bool

	// History chooses the Records of an entry. keys is how many are selected. nil reads none.
	History func(e *Entry, keys int) Depth

	// Skipped hears of each key that is left out because a newer release wrote it. For a named key that is an error.
	Skipped func(key string, why error)
}

// Depth is how far back to read a key's runs and its refusals. nil reads none.
type Depth struct {
	Runs, Refusals *time.Time
	Limit          int // of each kind; 0: no limit
}

// Entry is one key in a survey.
type Entry struct {
	Key      string
	Known    bool      // false for a named key that the store has never seen
	At       time.Time // when it was read, by the store's clock
	Revision uint64    // changes when a run starts or is recorded
	Claim    Claim     // see Claimer
	States   []State   // as Status returns them
	Recent   []Record  // the last few runs and the last success, however old; newest first
	Records  []Record  // see Selection.History; newest first. The gaps are not among them, see Missed

	Store   string      // its name
	Ticks   []Stretch   // those that have come and have not run to their end, oldest first; times are in UTC
	Started []time.Time // the ticks that were started, in order; see Selection.Within

	Schedules []SeenSchedule // by which the key runs, or has run lately

	Began  time.Time   // when the key was first used, or last forgotten; zero if that is not known
	Roster *Roster     // see Selection.Roster; nil for a key without a schedule
	Drains []PauseRule // of all hosts: the last that have ended, oldest first, and then the others

	//lint:ignore U1000 package unresolved reaches it through a promoted method
	hiddenUnresolved
}

// hiddenUnresolved holds a key's unresolved runs for lockrun's own reports. It adds no exported name.
type hiddenUnresolved = unresolved.Hidden

// Running returns the leases whose jobs have not ended.
func (e *Entry) Running() []State {
	return slices.DeleteFunc(slices.Clone(e.States), func(s State) bool { return s.State != Held || s.Ended })
}

// LastSuccess returns the newest successful run, or nil.
func (e *Entry) LastSuccess() *Record {
	for i := range e.Recent {
		if e.Recent[i].Outcome == Succeeded {
			return &e.Recent[i]
		}
	}

	return nil
}

// NewestFirst orders records by their end.
func NewestFirst(a, b Record) int { return b.EndedAt.Compare(a.EndedAt) }
