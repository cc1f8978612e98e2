package run

import (
	"errors"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/panics"
)

// Exit names lockrun's own answer to its caller. The command has a number for each.
type Exit string

// The names are those of --exit-code, except for the first three.
const (
	JobsOwn     Exit = ""            // the job's exit code is passed on
	No          Exit = "no"          // what was asked for is not so, or did not happen
	Interrupted Exit = "interrupted" // see InterruptedError

	Usage         Exit = "usage"
	Unavailable   Exit = "unavailable"
	Internal      Exit = "internal"
	Skipped       Exit = "skipped"
	Done          Exit = "done"
	Lost          Exit = "lost"
	Stopped       Exit = "stopped"
	Timeout       Exit = "timeout"
	CannotExecute Exit = "cannot-execute"
	NotFound      Exit = "not-found"
)

// ExitOf returns the exit for an error. Only a definite refusal is a skip; an unknown answer never is.
func ExitOf(err error) Exit {
	switch {
	case err == nil:
		return JobsOwn
	case errors.As(err, new(*InterruptedError)):
		return Interrupted
	case panics.Is(err):
		return Internal
	case errors.As(err, new(*backends.HeldError)):
		return Skipped
	case errors.As(err, new(*backends.DoneError)):
		return Done
	case errors.As(err, new(*backends.UsageError)):
		return Usage
	case errors.Is(err, backends.ErrLost):
		return Lost
	case errors.Is(err, backends.ErrNotHeld):
		return No
	default:
		return Unavailable
	}
}
