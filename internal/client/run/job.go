package run

import (
	"time"

	"github.com/lockrun/lockrun/internal/client/holder"
)

// Job is the work that runs under the lease. The Run only supplies deadlines and stop requests. The
// Job enforces them itself, so that a slow store cannot delay killing the job.
type Job interface {
	// Check is called before the lease is acquired. It returns an error if it is already clear that
	// the job cannot start.
	Check() error

	// Expect and Prepare notify the job that it will probably start soon, so that it can do startup
	// work in advance, such as starting helper processes. Expect is called when the run is next in
	// line for the key. Prepare is called just before or after the store write that acquires the
	// lease.
	//
	// Both methods may be called repeatedly, and must not block. The run may still fail to acquire
	// the lease afterwards.
	Expect()
	Prepare()

	// Deadlines sets the times by which the job must stop, and is called initially and after each
	// renewal. Stop requests an immediate stop. Both may be called from any goroutine, even before
	// Work, and must not block.
	Deadlines(holder.Deadlines)
	Stop(cause Cause, why error)

	// Work runs the job. It calls started when the job is running, and calls ended exactly once,
	// after the job has fully terminated.
	Work(started func(), ended func(Result))
}

// Cause says why lockrun stopped a job, for example because of a timeout.
type Cause int

// These are the reasons for stopping a job. Forwarding a signal does not count as stopping the job,
// because the job decides for itself whether to exit.
const (
	NotStopped Cause = iota
	LeaseLost        // the lease is lost or about to expire
	StopAsked        // `lockrun stop` or a run with --replace requested the stop
	TimeIsUp         // the job exceeded its timeout
	NoNewStart       // the lease is lost; the job may continue, but must not be retried
)

// Result describes how a job ended.
type Result struct {
	Tries     int           // how many times the job was started
	StartedAt time.Duration // when the last try started, as read from the run's Clock
	Duration  time.Duration // measured from StartedAt

	ExitCode *int // nil if the job has no exit code
	Failed   bool
	Panicked bool
	Cause    Cause

	// Signal names the shutdown signal, such as "TERM", that this process received while the job
	// ran. If the job then fails, the failure is attributed to the shutdown, and a host waiting
	// with --standby reruns the job. That decision depends on this field, not on Signalled below.
	Signal string

	Signalled bool // a signal has reached the job, through this process or straight from the terminal

	// WorkersKilled means that a signal ended the job's background processes without affecting its
	// result. Their remote work may continue, so the lock delay starts.
	WorkersKilled bool

	Cancellation Cancellation

	// Detail explains a failure if the exit code is not sufficient. If Cause is TimeIsUp, Detail
	// names the timeout.
	Detail string

	// Exit, if set, overrides the exit code of a failed job.
	Exit Exit

	StopDenied bool // the job could not be stopped and finished on its own, so Cause and Detail are ignored
	Survivors  bool // some of the job's processes could not be killed, so the lease must not be released

	KeepsOutput bool
	Output      string // the tail of the job's output
	Redirected  bool   // the job's command line redirects its output to a file
	OutputFile  string // the name of that file; "" if unknown
	DiskFull    bool   // the job's output was written to a full disk
}

// Cancellation describes a forwarded signal that may have cut the job's work short even if the job
// did not fail. The zero value means that there was none.
type Cancellation struct {
	Signal int // the number of the signal that Result.Signal names

	// EndedWorkers means that the signal ended background processes that the run was waiting for.
	// Otherwise it reached the job itself, which may have caught it and finished its work.
	EndedWorkers bool
}

// StartError explains why a job cannot be started. Job.Check may return it.
type StartError struct {
	Err   error
	Exit  Exit
	Local string // replaces the text of Err on stderr; may include words that must not be stored
}

func (e *StartError) Error() string { return e.Err.Error() }

// Result returns the Result of a job that failed to start with this error.
func (e *StartError) Result() Result { return Result{Failed: true, Detail: e.Error(), Exit: e.Exit} }

// Unprepared provides no-op Check, Expect and Prepare methods. Embed it in a Job that needs no
// preparation.
type Unprepared struct{}

func (Unprepared) Check() error { return nil }
func (Unprepared) Expect()      {}
func (Unprepared) Prepare()     {}
