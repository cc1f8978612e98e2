package sim

import (
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// Plan is the complete input of a simulation. [Generate] derives a plan from a seed, and tests can
// write plans by hand. Each field's zero value is the simplest choice, so a plan needs to set only
// the fields that matter.
type Plan struct {
	Seed   uint64  // determines the delays, and which requests of a flaky process fail
	Stores []Store // the main store first; empty means one store without optional features
	Keep   int     // history_keep
	Strict bool    // the runs follow a recipe, so lockrun is at fault if their options prove insufficient
	Sturdy bool    // the plan has one ordinary event, which must not lose a run
	Steps  []Step

	MixedTzdata bool // some runs have a Shift, and only the rule OneTwin is checked
	Applies     bool // the plan has Apply commands, and only the rules for expectations are checked
	Moves       bool // the plan has Installs, and is checked by checkMoves
	OneFile     bool // with Moves: all hosts install versions of one line; see checkOneFile
	Zones       bool // hosts in two zones start one line, and the plan is checked by checkZones

	IgnoresApplies bool // the Apply commands do nothing; Play sets this for its comparison
}

// Store describes a store's role and capabilities.
type Store struct {
	Role  storeset.Role // 0 means storeset.Backend
	Local bool          // each host has its own instance

	Watches   bool // implements backends.Watcher
	Notifies  bool // implements backends.Notifier
	Pages     bool // implements backends.Pager
	Removes   bool // supports conditional deletes
	Creates   bool // can create a document on the condition that another is unchanged
	Billed    bool
	Witnesses bool // implements backends.Witness, Watcher and Pager
	Piecemeal bool // reads one document per request

	Replicated bool // acknowledges a write only once a replica has it; see Outage.Stalls

	Latency time.Duration // the maximum one-way latency; 0 means 1 ms
	Blur    time.Duration // the maximum error of a clock reading
	Offset  time.Duration // how far the store's clock is ahead of the hosts' clocks
	Drift   int           // how fast the store's clock gains, in parts per million
}

// Step is a timed event in a plan: a [Run], [Command], [Install], [Drain], [Program], [Outage] or
// [ClockStep].
type Step interface {
	start() time.Duration
	play(w *world)
}

// Run is one invocation of lockrun with a job. Most fields correspond to the options of the same
// name.
type Run struct {
	At   time.Duration
	Host string // default "a"
	Key  string // default "db"

	Far time.Duration // added to the one-way latency of each of the run's requests

	Shift time.Duration // how much later the host's tzdata puts the tick; RunID must include it

	Zone    string // lockrun's time zone, if Schedule names none; default UTC
	FiredIn string // with Plan.Zones: the zone in which a scheduler has just fired; "" for any other start

	With string // additional keys, such as "web heavy=2"

	Holder string // a unique name for a Drain to refer to; default "runN"

	About      string
	RunID      string
	Schedule   string        // determines the run id, unless RunID is set
	CatchUp    time.Duration // requires a Schedule and no RunID
	TTL        time.Duration // default 6 s
	Grace      time.Duration
	Slots      int
	Attempts   int
	PauseAfter int
	Hold       time.Duration
	Delay      time.Duration // --lock-delay
	Wait       time.Duration
	Standby    time.Duration
	Splay      time.Duration // for scenarios and Plan.Zones only, because the other checks do not allow for it
	Rerun      bool
	Replace    bool
	Anyway     bool // --on-unavailable run, unless the plan has a fallback store
	Continues  bool // --on-lost continue
	Trusts     bool // --trust-exit-code
	Hooks      bool // also has a hook for the recovered event
	Script     bool // lockrun acquire --while-pid, and lockrun release

	Job      time.Duration // the job's duration
	Fails    bool          // the job prints output and exits with an error
	Step     string        // the key of a nested run that the job starts halfway through, if any
	Stubborn bool          // the job ignores SIGTERM
	Obliging bool          // the job stops at a forwarded SIGTERM, but exits 0

	Snapshots Snapshots
	Mishap    Mishap
}

// Verb is the subcommand that an operator runs.
type Verb string

// Each verb is a lockrun subcommand. Apply is crontab --apply, Table is history including the
// missed ticks, and Status reads what status and check report.
const (
	Pause   Verb = "pause"
	Resume  Verb = "resume"
	Stop    Verb = "stop"
	Unlock  Verb = "unlock"
	Forget  Verb = "forget"
	Done    Verb = "done"
	Apply   Verb = "apply"
	Prune   Verb = "prune"
	Status  Verb = "status"
	History Verb = "history"
	Table   Verb = "history with gaps"
)

// Command is a lockrun command that an operator runs.
type Command struct {
	At   time.Duration
	Host string
	Verb Verb

	Key    string
	All    bool          // pause or resume all keys that begin with Prefix, instead of Key
	Prefix string        // with All
	For    time.Duration // the duration of a pause, or --idle for prune
	RunID  string        // the run id to mark as done or to forget

	Schedule string // of the job that Apply installs

	Mishap Mishap
}

// Install is lockrun crontab --apply on one host, for the lines with the default key. Unlike the
// verb Apply, it can move a job. The Installs of a plan must not overlap.
type Install struct {
	At   time.Duration
	Host string

	From, To string // the schedules of the host's lines before and after, separated by "; "
	Attempts int    // of the new line
	About    string // of the new line; a store sees a new command only as a new description
	Force    bool

	Mishap Mishap
}

// Drain is lockrun pause --host, or resume --host.
type Drain struct {
	At     time.Duration
	Host   string // the operator's host
	Holder string
	Resume bool

	For, Wait time.Duration
	Mishap    Mishap
}

// FaultKind is a fault that affects a whole process.
type FaultKind string

// Freeze, FreezeHost and Cut last for Mishap.For.
const (
	Kill        FaultKind = "kill"         // kills lockrun and its guard
	KillLockrun FaultKind = "kill-lockrun" // the guard survives and ends the lease
	Term        FaultKind = "term"
	Freeze      FaultKind = "freeze"      // freezes lockrun, but not its guard or job
	FreezeHost  FaultKind = "freeze-host" // freezes lockrun, its guard and its job
	Cut         FaultKind = "cut"         // drops all requests to the main store
)

// Mishap describes the faults to inject into one process.
type Mishap struct {
	Flaky int // the percentage of requests or responses that are lost, delayed or fail

	Harm    FaultKind
	After   time.Duration // when Harm occurs, relative to the start of the process
	Request int           // if not 0, Harm instead occurs after this many requests
	AtJob   bool          // Harm instead occurs just before the job starts
	For     time.Duration
}

// Program is a Go program that has just probed two new keys. The next run on its host reuses its
// clients.
type Program struct {
	At   time.Duration
	Host string
}

// Outage makes a store unavailable for a period. A flapping store has several outages.
type Outage struct {
	At       time.Duration
	Store    int // index into Plan.Stores
	For      time.Duration
	Silent   bool          // requests get no response instead of an error
	ReadOnly bool          // reads still work, as if the disk were full
	Stalls   bool          // with ReadOnly: writes take effect and can be read, but are never acknowledged
	Says     StoreError    // the store is up, but returns this error
	Loses    time.Duration // writes from this long before the outage are rolled back
}

// ClockStep sets a store's clock forward or back.
type ClockStep struct {
	At    time.Duration
	Store int
	By    time.Duration
}

func (r Run) start() time.Duration       { return r.At }
func (c Command) start() time.Duration   { return c.At }
func (i Install) start() time.Duration   { return i.At }
func (p Program) start() time.Duration   { return p.At }
func (d Drain) start() time.Duration     { return d.At }
func (o Outage) start() time.Duration    { return o.At }
func (c ClockStep) start() time.Duration { return c.At }
