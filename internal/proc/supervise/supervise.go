//go:build unix

// Package supervise runs a command, terminates it together with its descendants when required, and
// reports when all of those processes have exited.
//
// # Guarantees
//
// The command runs in its own process group, and otherwise inherits the state that lockrun was
// started with. The command and all its descendants are called the tree. On Linux, lockrun is a
// subreaper, so orphans stay in the tree. A watchdog process, the guard, kills the tree if lockrun
// dies, and enforces the deadline if lockrun is frozen. See package guard.
//
// # Limits
//
// On systems other than Linux, the tree is only the process group. If Linux does not let lockrun
// become a subreaper, the tree is the process group plus the descendants found by scanning /proc.
// [Unprotected] lists the limits that apply to the current system.
//
// If lockrun is killed with SIGKILL on Linux, a descendant survives if it has left the process
// group, has removed LOCKRUN_OWNER from its environment, and started after the guard's last scan
// (usually within the last second). In that case the guard does not release the lease.
//
// Without privileges, lockrun cannot kill another user's process, such as a setuid program.
//
// # Event loop
//
// [Tree.Wait] is a single loop that sleeps until a signal, a wake-up or a deadline. Killing the job
// does not depend on any other goroutine.
package supervise

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"
)

// Job describes a command and how to supervise it.
type Job struct {
	Path string   // path of the executable, as returned by Find
	Argv []string // arguments, including the program name as Argv[0]
	Env  []string // complete environment, including LOCKRUN_OWNER, which identifies the job's processes

	Owner       string        // the value of LOCKRUN_OWNER: unique to this run; "" if there is none
	Grace       time.Duration // delay between SIGTERM and SIGKILL, and time for cleanup after a forwarded SIGTERM
	Timeout     time.Duration // maximum running time, including system suspend; 0 means no limit
	Descendants Policy        // what happens to processes that outlive the command
	Retried     bool          // a failed command will be retried, so background processes may be left running only after a success

	// DoubtsCancelled means that exit code 0 is no success if Result.Cancelled is set.
	DoubtsCancelled bool

	// TrustsExitCode means that a success stands if a signal arrives during Auto's wait for workers.
	TrustsExitCode bool

	// RestartsAfterFailure means that the job may start again as soon as it has failed, so Auto
	// waits for its workers as long as after a success.
	RestartsAfterFailure bool

	// Stdout and Stderr default to lockrun's own.
	Stdout, Stderr *os.File

	// Keep lists files that must stay open until the job is dead. With the SQLite store, a lease
	// holder proves that it is alive by holding a file lock, and closing the file releases that
	// lock. The guard process also keeps the files open, in case lockrun dies.
	//
	// Do not close the files before Wait returns, because lockrun needs them if it restarts the
	// guard.
	Keep []*os.File

	// Alarm, Warn, Notice and Progress each print a one-line message, and may be nil. They must not
	// block, because blocking would delay killing the job.
	Alarm, Warn, Notice, Progress func(string)
}

// Policy determines what happens to background processes after the command exits on its own.
type Policy int

const (
	Leave Policy = iota // leave the processes running, and print a notice
	Wait                // wait for the processes; signals, the timeout and the deadline still apply
	Kill                // send SIGTERM, then SIGKILL after the grace period
	Auto                // like Leave, but first wait for processes that look like workers; see workers.go
)

// leaves reports whether the policy may leave processes running.
func (p Policy) leaves() bool { return p == Leave || p == Auto }

// Cause is the reason why lockrun terminated a job.
type Cause int

const (
	CauseNone     Cause = iota // the command exited on its own
	CauseSignal                // lockrun forwarded a termination signal; any later cause takes precedence
	CauseDeadline              // the Deadline was reached
	CauseTimeout               // Job.Timeout elapsed
	CauseLost                  // Stop was called because the lease was lost
	CauseStopped               // Stop was called for a stop request; the lease is still held
)

func (c Cause) String() string {
	return [...]string{"none", "signal", "deadline", "timeout", "lost", "stopped"}[c]
}

// Result describes how a job ended.
type Result struct {
	Code  int   // the command's exit code, or 128+N when signal N ended it; meaningless when Ended is false
	Ended bool  // the command itself was reaped
	Cause Cause // why the job was stopped, or CauseNone

	Signal     syscall.Signal // first termination signal that lockrun forwarded, or 0; see endWorkersAtSignal for an exception
	StopDenied bool           // lockrun lacked permission to signal the job, which later exited on its own

	// Cancelled is the forwarded SIGTERM or SIGINT that may have made the command exit early, or 0.
	// It is 0 if the command was seen to ignore the signal, unless lockrun then had to end its
	// workers.
	Cancelled syscall.Signal

	// Unfinished is true if Signal ended processes that lockrun was waiting for. The command's exit
	// code says nothing about their work.
	Unfinished bool

	// WorkersKilled is true if a forwarded signal ended the workers, but Code stands as the job's
	// result.
	WorkersKilled bool

	// Gone is true if every descendant is dead or was left running on purpose. Do not release the
	// lease if Gone is false, because a process that survived SIGKILL may still be working.
	Gone bool
	Left int // number of processes left running or not confirmed dead
}

// StartError means that the command was not started. Its text is stored and sent to hooks, so it
// names only the program.
type StartError struct {
	Path  string // path or name of the program; ends in "…" if Find has abridged it
	Whole string // Path before Find abridged it, which may include a secret; "" after Start
	Code  int    // exit code: 126 if not executable, 127 if the file or its interpreter is missing
	Err   error

	Remedy string // advice for the user; may be empty
}

func (e *StartError) Error() string {
	s := fmt.Sprintf("cannot execute %s: %v", e.Path, e.Err)
	if e.Remedy != "" {
		s += "; " + e.Remedy
	}
	return s
}

// LocalPath returns Path as it may be printed on this host. It is whole, because it may be a real
// path with a space, unless it assigns a variable.
func (e *StartError) LocalPath() string {
	name, _, _ := strings.Cut(e.Whole, "=")
	if assigns := e.Path == name+"…" && !strings.Contains(name, "/"); assigns || e.Whole == "" {
		return e.Path
	}
	return e.Whole
}

// Unwrap returns the cause.
func (e *StartError) Unwrap() error { return e.Err }
