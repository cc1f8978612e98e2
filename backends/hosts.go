package backends

import (
	"context"
	"time"
)

// Roster is what a store remembers of the hosts of a scheduled job. It sums up the records, and outlasts them.
// Only the records that are newer can say who has asked since.
type Roster struct {
	Noted time.Time `json:"noted"`          // when the records were last summed up
	Began time.Time `json:"began,omitzero"` // see Entry.Began

	Schedule string      `json:"schedule"` // of the newest tick
	Zone     string      `json:"zone"`
	Ticks    []time.Time `json:"ticks"`             // the last few that any host asked for, oldest first
	Punctual time.Time   `json:"punctual,omitzero"` // when a host first asked for a tick at its time

	Hosts []Attendance `json:"hosts"` // by holder
}

// Attendance is one holder in a Roster.
type Attendance struct {
	Holder  string      `json:"holder"`
	Member  bool        `json:"member,omitempty"` // it takes part in the job
	Joined  time.Time   `json:"joined,omitzero"`  // since when; zero if an earlier release has noted that
	Asked   time.Time   `json:"asked,omitzero"`   // when it last asked
	Ticks   []time.Time `json:"ticks,omitempty"`  // the last few that it asked for, oldest first
	Retired time.Time   `json:"retired,omitzero"` // what it asked before does not count
}

// Retirer takes hosts off the rosters.
type Retirer interface {
	// Retire removes a holder from the roster of a key, or returns ErrNotHeld. It may take part again later.
	Retire(ctx context.Context, key, holder string) error
}

// Journal keeps what operators did. [Backend.History] returns it as [Notes], within the retention.
type Journal interface {
	// RecordAct adds a record with one of the outcomes in [Acts], and dates it. A repetition with the same owner adds nothing.
	RecordAct(ctx context.Context, r Record) error
}

// Acts are the outcomes of what operators do.
var Acts = []Outcome{WasPaused, Resumed, Forgotten}
