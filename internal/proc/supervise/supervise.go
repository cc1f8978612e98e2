//go:build unix

// Package supervise runs a command as a tree of processes, stops the tree as a whole, and reports when it is gone.
//
// # Guarantees
//
// The command gets its own process group, and everything else as lockrun inherited it. The tree is the command and all its
// descendants. On Linux lockrun is a subreaper, so orphans stay in the tree. A second process, the guard, kills
// the tree if lockrun dies, and enforces the deadline if lockrun is frozen. See package guard.
//
// # Limits
//
// On other systems the tree is only the process group. If Linux refuses a subreaper, it is the group and what a scan
// finds. [Unprotected] names such gaps. On Linux a descendant survives a SIGKILL of
// lockrun if it has left the group, has dropped LOCKRUN_OWNER, and is newer than the guard's last scan, which is
// usually a second old at most. The guard then leaves the lease alone.
// An unprivileged lockrun cannot kill a process of another user, such as a setuid program.
//
// # One loop
//
// Wait is a single loop that sleeps until a signal, a wake-up or a deadline. The kill depends on no other goroutine.
package supervise

import (
	"fmt"
	"os"
	"syscall"
	"time"
)

// Job is what to run and how.
type Job struct {
	Path string   // what to execute, as Find returned it
	Argv []string // Argv[0] included
	Env  []string // the whole environment; LOCKRUN_OWNER in it marks the tree

	Owner       string        // the value of LOCKRUN_OWNER: unique to this run; "" if there is none
	Grace       time.Duration // between TERM and KILL
	Timeout     time.Duration // longest run of the tree, by the boot clock; 0: none
	Descendants Policy        // what happens to processes that outlive the command
	Retried     bool          // another try follows a failure, so Leave applies only to a success

	// Stdout and Stderr default to lockrun's own.
	Stdout, Stderr *os.File

	// Keep lists files that the guard holds open until the tree is dead, to show the store that the holder is alive. They must
	// stay open until Wait returns, because the guard may have to be replaced.
	Keep []*os.File

	// Warn and Notice print one line. They may be nil. They must not block, because that would delay the kill.
	Warn, Notice func(string)
}

// Policy says what happens to processes that outlive a command that exited by itself.
type Policy int

const (
	Leave Policy = iota // they keep running, and a notice says so
	Wait                // they are waited for; signals, timeout and deadline still act on them
	Kill                // TERM, grace, KILL
)

// Cause is why the tree was stopped.
type Cause int

const (
	CauseNone     Cause = iota // the command ended by itself
	CauseSignal                // lockrun forwarded a signal like TERM; any later cause replaces it
	CauseDeadline              // the Deadline came
	CauseTimeout               // Job.Timeout
	CauseLost                  // a Stop: the lease was lost
	CauseStopped               // a Stop: somebody asked for it, and the lease is still kept
)

func (c Cause) String() string {
	return [...]string{"none", "signal", "deadline", "timeout", "lost", "stopped"}[c]
}

// Result describes how a job ended.
type Result struct {
	Code  int   // the command's exit code, or 128+N when signal N ended it; meaningless when Ended is false
	Ended bool  // the command itself was reaped
	Cause Cause // why it was stopped, if it was

	Signal syscall.Signal // the first signal like TERM that lockrun forwarded; 0: none
	RanOn  bool           // lockrun was not allowed to signal any process of the job, which then exited by itself

	// Gone means that every descendant is dead, or was left running on purpose. Do not release the lease without it: a process
	// that survived SIGKILL may still be working.
	Gone bool
	Left int // how many were left running, or could not be seen dead
}

// StartError means that the command was not started.
type StartError struct {
	Path string // what was to be executed
	Code int    // 126: it is there but cannot be executed; 127: it, or the interpreter it names, is not there
	Err  error

	Remedy string // what to do about it; may be empty
}

func (e *StartError) Error() string {
	s := fmt.Sprintf("cannot execute %s: %v", e.Path, e.Err)
	if e.Remedy != "" {
		s += "; " + e.Remedy
	}
	return s
}

// Unwrap returns the cause.
func (e *StartError) Unwrap() error { return e.Err }
