package invocation

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/lockrun/lockrun/internal/client/run"
)

// reported marks the error types that only select an exit code. Package main derives the exit code
// from the error that a subcommand returns, and does not print errors of these types, because the
// subcommand has already printed a message or none is needed.
type reported interface {
	error
	reported()
}

// IsReported reports whether err only selects an exit code and must not be printed.
func IsReported(err error) bool {
	_, ok := errors.AsType[reported](err)
	return ok
}

// ExitError is a failure with a fixed exit code, which --exit-code does not change.
type ExitError string

// These are the values of ExitError.
const (
	ErrFailed     ExitError = "the command failed, or the condition that it checks is false"
	ErrUsage      ExitError = "invalid input"
	ErrUnfinished ExitError = "blocked by a running job"
)

func (e ExitError) Error() string { return string(e) }
func (ExitError) reported()       {}

// Status is one of lockrun's own exit statuses. --exit-code can change the code of any status that
// the help lists.
type Status run.Exit

func (s Status) Error() string { return "exit status " + string(s) }
func (Status) reported()       {}

// Signalled means that a signal interrupted lockrun itself, or cut short a job that exited with 0.
// For signal N, the exit code is 128+N.
type Signalled syscall.Signal

func (Signalled) Error() string { return "ended by a signal" }
func (Signalled) reported()     {}

// Exited passes on the exit code of another program, which may be 0.
type Exited int

func (e Exited) Error() string { return fmt.Sprint("exit code ", int(e)) }
func (Exited) reported()       {}

// ErrorOf returns the error that selects the exit code for a run's ending.
func ErrorOf(e run.Ending) error {
	sig, signalled := errors.AsType[Signalled](e.Refusal)

	switch {
	case signalled:
		return sig
	case e.Exit != run.JobsOwn:
		return Status(e.Exit)
	case e.KilledBy != 0:
		return Signalled(e.KilledBy)
	case e.Job.ExitCode != nil:
		return Exited(*e.Job.ExitCode)
	}
	return nil
}
