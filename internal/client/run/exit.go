package run

import (
	"errors"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// Exit is the name of an exit status, such as "skipped". The CLI maps each name to a numeric exit
// code.
type Exit string

// These are the exit statuses. Users can change the numeric codes with --exit-code, except those of
// [JobsOwn], [No] and [Interrupted].
const (
	JobsOwn     Exit = ""            // the job's exit code is passed on
	No          Exit = "no"          // a negative result: the condition is false, or the action did not happen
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

// ExitOf returns the exit status for err. It returns Skipped only if the store refused the lease,
// never if the store failed.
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
