// Package panics converts a panic to an error, so that a bug in one of lockrun's goroutines ends
// the run cleanly. It cannot catch a panic in a client library's goroutine; in that case lockrun
// crashes and the guard kills the job.
package panics

import (
	"errors"
	"fmt"
)

// Bug is the error for a recovered panic.
type Bug struct{ what any }

func (e *Bug) Error() string {
	return fmt.Sprintf("internal error, please report it: %v", e.what)
}

// Is reports whether err is a recovered panic. If so, stop using the value that panicked, because
// it may still hold a mutex.
func Is(err error) bool {
	return errors.As(err, new(*Bug))
}

// Catch recovers from a panic and passes it to report as a [*Bug]. It must be deferred directly.
func Catch(report func(error)) {
	if r := recover(); r != nil {
		report(&Bug{r})
	}
}

// Resume panics again if err is a panic that Catch recovered in another goroutine. It does nothing
// for any other error.
func Resume(err error) {
	if bug, ok := errors.AsType[*Bug](err); ok {
		panic(bug.what)
	}
}
