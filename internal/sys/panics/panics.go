// Package panics turns a panic into an error, so that a bug in one of lockrun's goroutines ends the run in order. It cannot
// catch a panic in a goroutine of a client library. After one of those, the guard kills the job.
package panics

import (
	"errors"
	"fmt"
)

// Bug is a panic that was caught.
type Bug struct{ what any }

func (e *Bug) Error() string {
	return fmt.Sprintf("internal error, please report it: %v", e.what)
}

// Is reports whether err was a panic. Stop using whatever it came from, because a mutex may still be locked.
func Is(err error) bool {
	return errors.As(err, new(*Bug))
}

// Catch must be deferred. It passes a panic of the goroutine to report.
func Catch(report func(error)) {
	if r := recover(); r != nil {
		report(&Bug{r})
	}
}

// Resume continues a panic that Catch has caught in another goroutine. It does nothing for any other error.
func Resume(err error) {
	if bug, ok := errors.AsType[*Bug](err); ok {
		panic(bug.what)
	}
}
