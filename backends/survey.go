package backends

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/record/refusal"
	"github.com/lockrun/lockrun/internal/record/unresolved"
)

// Selection specifies which keys a survey reads, and in how much detail.
type Selection struct {
	Keys    []string // nil for all keys in the store
	Prefix  string   // only keys with this prefix
	Queues  bool     // fill in State.Waiters and State.Queue
	Outputs bool     // fill in Record.Output, except in Entry.Recent

	// Polling indicates that the survey will be repeated. The backend may then cache the documents
	// that it reads, and fetch only the changed ones next time.
	Polling bool

	// Unresolved also reads each key's unresolved runs. This can cost an additional request to the
	// store, so a run's own surveys do not set it.
	Unresolved bool

	// Within selects the ranges of ticks that Entry.Started covers.
	Within []Stretch

	// Roster reports whether to load an entry's Roster, and is called before History. If Roster is
	// not nil, every entry's Drains are filled in.
	Roster func(e *Entry) bool

	// History returns how many of an entry's Records to read, given the number of selected keys. If
	// History is nil, none are read.
	History func(e *Entry, keys int) Depth

	// Skipped is called for each key that is omitted because a newer release wrote it. If such a
	// key is listed in Keys, the survey fails instead.
	Skipped func(key string, why error)
}

// Depth specifies how far back to read a key's runs and refusals. A nil time means that none are
// read.
type Depth struct {
	Runs, Refusals *time.Time
	Limit          int // applies separately to runs and refusals; 0 for no limit
}

// Entry is the result of a survey for one key.
type Entry struct {
	Key      string
	Known    bool      // false if a key in Selection.Keys does not exist
	At       time.Time // when the key was read, on the store's clock
	Revision uint64    // changes when a run starts or is recorded
	Claim    Claim     // see Claimer
	States   []State   // as Status returns them
	Recent   []Record  // the last few runs and the last success, however old; newest first
	Records  []Record  // see Selection.History; newest first; excludes missed ticks

	Store   string      // the store's name
	Ticks   []Stretch   // past ticks that have not run to completion, oldest first, in UTC
	Started []time.Time // the ticks that were started, in order; see Selection.Within

	Schedules []SeenSchedule // the key's current and recent schedules

	Began  time.Time   // when the key was first used or last forgotten; zero if unknown
	Roster *Roster     // see Selection.Roster; nil for a key without a schedule
	Drains []PauseRule // of all hosts: recently ended drains, oldest first, then current ones

	Unresolved []unresolved.Run // newest first; only if the survey requested them
	Dates      refusal.Dates
}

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

// NewestFirst is a comparison function that sorts records by descending end time.
func NewestFirst(a, b Record) int { return b.EndedAt.Compare(a.EndedAt) }
