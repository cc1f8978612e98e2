package core

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/refusal"
	"github.com/lockrun/lockrun/internal/record/unresolved"
)

// Entry is the result of a survey for one key.
type Entry struct {
	Key      string
	Known    bool              // false if a key in Selection.Keys does not exist
	At       time.Time         // when the key was read, on the store's clock
	Revision uint64            // changes when a run starts or is recorded
	Claim    Claim             // see Claimer
	States   []backends.State  // as Status returns them
	Recent   []backends.Record // the last few runs and the last success, however old; newest first
	Records  []backends.Record // see Selection.History; newest first; excludes missed ticks

	Store   string      // the store's name
	Ticks   []Stretch   // past ticks that have not run to completion, oldest first, in UTC
	Started []time.Time // the ticks that were started, in order; see Selection.Within

	Schedules []SeenSchedule // the current and recent schedules of the key's runs
	Expected  []Expectation  // oldest first; includes those that runs have superseded
	Ledger    []Stretch      // like Ticks, but regardless of Expected, which must not affect a run

	Remembered Remembered
	LeftBehind []LeftBehind
	DoneTwins  []Twin // the recent ticks whose twins need not run, in any order and without holders

	// RefusedTick is the last tick of the job's own schedule that was refused because its twin had
	// succeeded, or nil. It has no Outcome, and its StartedAt is the time of the refusal.
	RefusedTick  *backends.Record
	RefusedZones []RefusedZone

	// Pauses holds every pause that blocks the key, whereas States shows only the one that ends
	// last. The key's own pause, which is resumed by name, has no Scope.
	Pauses []PauseRule

	Began  time.Time   // when the key was first used or last forgotten; zero if unknown
	Roster *Roster     // see Selection.Roster; nil for a key without a schedule
	Drains []PauseRule // of all hosts: recently ended drains, oldest first, then current ones

	Unresolved []unresolved.Run // newest first; only if the survey requested them
	Dates      refusal.Dates
}

// Running returns the leases whose jobs have not ended.
func (e *Entry) Running() []backends.State {
	return slices.DeleteFunc(slices.Clone(e.States), func(s backends.State) bool { return s.State != backends.Held || s.Ended })
}

// LastSuccess returns the newest successful run, or nil.
func (e *Entry) LastSuccess() *backends.Record {
	for i := range e.Recent {
		if e.Recent[i].Outcome == backends.Succeeded {
			return &e.Recent[i]
		}
	}

	return nil
}

// NewestFirst is a comparison function that sorts records by descending end time.
func NewestFirst(a, b backends.Record) int { return b.EndedAt.Compare(a.EndedAt) }
