package run

import (
	"time"

	"github.com/lockrun/lockrun/internal/client/holder"
)

// Job is the work that a run guards. The run never stops it: it says when, and the job enforces that alone, so that no store
// can delay a kill.
type Job interface {
	// Check returns why the job cannot start, as far as that is known before the lease is taken.
	Check() error

	// Expect says that the run is next in the queue, and Prepare that the write which takes the lease is next, or has
	// happened. Both may be called many times, promise no lease, and must not block.
	Expect()
	Prepare()

	// Deadlines says by when the job must have stopped, at the start and after each renewal. Stop says that it has to stop now.
	// Any goroutine may call them, also before Work. They must not block.
	Deadlines(holder.Deadlines)
	Stop(cause Cause, why error)

	// Work runs the job. It calls started once the job runs, and ended exactly once, when nothing of it is left.
	Work(started func(), ended func(Result))
}

// Cause is why a job was told to stop.
type Cause int

// A signal is no such cause: whether a job obeys that is its own affair.
const (
	NotStopped Cause = iota
	LeaseLost        // or about to be
	StopAsked        // by lockrun stop, or a run with --replace
	TimeIsUp         // the job's own limit
	NoNewStart       // the lease is lost, and the job may go on; but it must not be tried again
)

// Result is what a job knows about its end.
type Result struct {
	Tries     int           // how often it was started
	StartedAt time.Duration // the last time, on the run's clock
	Duration  time.Duration // since then

	ExitCode *int // nil if it has none
	Failed   bool
	Panicked bool
	Cause    Cause

	// Signal says what has asked this process to end while the job ran, like "TERM". It is the one mark of an interrupted job.
	// A failure with it is the host's and not the job's, so a standby takes over.
	Signal string

	Signalled bool // a signal has reached the job, through this process or straight from the terminal

	// Detail explains a failure that the exit code does not, or names the limit for TimeIsUp.
	Detail string

	// Exit, unless it is empty, takes the place of a failed job's own exit code.
	Exit Exit

	RanOn     bool // it could not be stopped, and has ended by itself, so Cause and Detail do not count
	Survivors bool // a part of it could not be killed, so the lease must not be released

	KeepsOutput bool
	Output      string // the end of what it printed
	OutputFile  string // where its output went instead; "" if not known
}

// StartError is why a job cannot be started. Check may return one.
type StartError struct {
	Err  error
	Exit Exit
}

func (e *StartError) Error() string { return e.Err.Error() }

// Result returns that of a job which has got no further.
func (e *StartError) Result() Result { return Result{Failed: true, Detail: e.Error(), Exit: e.Exit} }

// Unprepared is a part of a Job that needs nothing before its start.
type Unprepared struct{}

func (Unprepared) Check() error { return nil }
func (Unprepared) Expect()      {}
func (Unprepared) Prepare()     {}
