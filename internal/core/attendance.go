package core

import (
	"time"
)

// Roster summarises which hosts request the ticks of a scheduled job. It is built from run records
// and outlives them. Requests made after Noted appear only in the newer records.
type Roster struct {
	Noted time.Time `json:"noted"`          // when the summary was last updated
	Began time.Time `json:"began,omitzero"` // see Entry.Began

	Schedule string `json:"schedule"` // schedule of the newest tick
	Zone     string `json:"zone"`

	// Ticks are the last few ticks that any host requested, oldest first.
	Ticks []time.Time `json:"ticks"`

	// Punctual is when a host first requested a tick on time.
	Punctual time.Time `json:"punctual,omitzero"`

	Hosts []Attendance `json:"hosts"` // sorted by holder
}

// Attendance is one holder's entry in a [Roster].
type Attendance struct {
	Holder string `json:"holder"`
	Member bool   `json:"member,omitempty"` // the host has requested several consecutive ticks

	// Joined is when the host became a member. It is zero if an older release recorded the
	// membership.
	Joined time.Time `json:"joined,omitzero"`

	// Asked is the time of the host's last request.
	Asked time.Time `json:"asked,omitzero"`

	// Ticks are the last few ticks that the host requested, oldest first.
	Ticks []time.Time `json:"ticks,omitempty"`

	// Retired is when the host was removed from the roster. Earlier requests are ignored.
	Retired time.Time `json:"retired,omitzero"`
}
