package sim

import (
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// Plan is all that a simulation depends on. [Draw] makes one from a seed, and a test can write one by hand. The zero
// value of each field is the plainest choice, so a plan names only what matters.
type Plan struct {
	Seed   uint64  // decides the delays, and which requests of a flaky process fail
	Stores []Store // the main store first; none means one plain backend
	Keep   int     // history_keep
	Strict bool    // the runs are those of a recipe, so the judge holds their options against lockrun and not against the user
	Sturdy bool    // the recipe promises to lose no run to one ordinary event, and the plan has only one
	Steps  []Step
}

// Store says what a store is for, and what it can do.
type Store struct {
	Role  storeset.Role // 0: a backend
	Local bool          // each host has its own

	Watches   bool // it reports changes
	Notifies  bool // its reports carry the document
	Pages     bool // it lists a part of a folder
	Removes   bool // it deletes on a condition
	Creates   bool // it creates a document on the condition that another is unchanged
	Billed    bool
	Witnesses bool // it knows which holders live, and also watches and pages
	Piecemeal bool // it reads one document a request

	Latency time.Duration // one way, at most; 0: a millisecond
	Blur    time.Duration // each reading of its clock is off by up to so much
	Offset  time.Duration // its clock is ahead of the hosts' clocks
	Drift   int           // its clock gains so many parts per million
}

// Step is something that happens at a time: a [Run], a [Command], a [Drain], a [Program], an [Outage] or a [ClockStep].
type Step interface {
	start() time.Duration
	play(w *world)
}

// Run is one lockrun with a job. Most fields are the options of the same names.
type Run struct {
	At   time.Duration
	Host string // "": a
	Key  string // "": db

	With string // the further keys, like "web heavy=2"

	Holder string // for a Drain; no two runs have the same. "": its number

	RunID      string
	Schedule   string        // names the run, unless it has a RunID
	CatchUp    time.Duration // needs a Schedule, and no RunID
	TTL        time.Duration // 0: 6 s
	Grace      time.Duration
	Slots      int
	Attempts   int
	PauseAfter int
	Hold       time.Duration
	Delay      time.Duration // --lock-delay
	Wait       time.Duration
	Standby    time.Duration
	Rerun      bool
	Replace    bool
	Anyway     bool // --on-unavailable run, unless there is a fallback
	Continues  bool // --on-lost continue
	Hooks      bool // it has one for the event recovered too
	Script     bool // lockrun acquire --while-pid, and lockrun release
	Old        bool // it drops the fields that 388f6f7 does not know; it must not wait or replace

	Job      time.Duration // how long it takes
	Fails    bool          // and prints something
	Step     string        // the key of a nested run that it starts halfway; "": none
	Stubborn bool          // it ignores TERM

	Snapshots Snapshots
	Mishap    Mishap
}

// Verb is what an operator does.
type Verb string

// The verbs are lockrun's.
const (
	Pause   Verb = "pause"
	Resume  Verb = "resume"
	Stop    Verb = "stop"
	Unlock  Verb = "unlock"
	Forget  Verb = "forget"
	Done    Verb = "done"
	Prune   Verb = "prune"
	History Verb = "history"
	Table   Verb = "history with gaps"
)

// Command is one command of an operator.
type Command struct {
	At   time.Duration
	Host string
	Verb Verb

	Key    string
	All    bool          // pause or resume all keys that begin with Prefix, instead of Key
	Prefix string        // with All
	For    time.Duration // of a pause; --idle of prune
	RunID  string        // to mark as done; or forget only this

	Mishap Mishap
}

// Drain is lockrun pause --host, or resume --host.
type Drain struct {
	At     time.Duration
	Host   string // of the operator
	Holder string
	Resume bool

	For, Wait time.Duration
	Mishap    Mishap
}

// Harm is what can happen to a process.
type Harm string

// Each harm but the first three lasts for a while.
const (
	Kill        Harm = "kill"         // with its guard
	KillLockrun Harm = "kill-lockrun" // the guard ends the lease
	Term        Harm = "term"
	Freeze      Harm = "freeze"      // lockrun alone; its guard and its job go on
	FreezeHost  Harm = "freeze-host" // all of them
	Cut         Harm = "cut"         // the main store does not hear it
)

// Mishap is the bad luck of one process.
type Mishap struct {
	Flaky int // percent of its requests that are lost, late or fail, or whose answers do

	Harm    Harm
	After   time.Duration // since its start
	Request int           // instead of After: as it has sent its nth request
	For     time.Duration
}

// Program is a Go program that has just looked at two new keys. The next run on its host uses its clients.
type Program struct {
	At   time.Duration
	Host string
}

// Outage stops a store, and starts it again. A store that comes and goes has several.
type Outage struct {
	At       time.Duration
	Store    int // index into Plan.Stores
	For      time.Duration
	Silent   bool          // requests get no answer, instead of an error
	ReadOnly bool          // it still answers reads, as if its disk were full
	Says     Complaint     // it is up, but answers with this error
	Loses    time.Duration // the writes of so long before are undone
}

// ClockStep sets a store's clock.
type ClockStep struct {
	At    time.Duration
	Store int
	By    time.Duration
}

func (r Run) start() time.Duration       { return r.At }
func (c Command) start() time.Duration   { return c.At }
func (p Program) start() time.Duration   { return p.At }
func (d Drain) start() time.Duration     { return d.At }
func (o Outage) start() time.Duration    { return o.At }
func (c ClockStep) start() time.Duration { return c.At }
