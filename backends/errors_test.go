package backends

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"
)

// Errors from servers and libraries often end with a period, which must be removed so that a remedy
// can follow.
func TestErrorsDropTheCausesFinalPeriod(t *testing.T) {
	for _, c := range []struct{ cause, remedy, want string }{
		{"user is disabled.", "check the user name and password", "cannot take the lease on b: user is disabled; check the user name and password"},
		{"user is disabled.", "", "cannot take the lease on b: user is disabled"},
		{"it is", "wait", "cannot take the lease on b: it is; wait"},
		{"cut short...", "wait", "cannot take the lease on b: cut short...; wait"},
	} {
		err := &Error{Op: "take the lease", Backend: "b", Err: errors.New(c.cause), Remedy: c.remedy}
		if err.Error() != c.want {
			t.Errorf("got %q, want %q", err, c.want)
		}
	}
}

func TestOnlyDefiniteErrorsAreRefusals(t *testing.T) {
	reset := &net.OpError{Op: "read", Err: syscall.ECONNRESET}
	for _, c := range []struct {
		err  error
		want bool
	}{
		{nil, false},
		{io.ErrClosedPipe, false},
		{context.DeadlineExceeded, false},
		{&Error{Op: "acquire", Err: io.EOF}, false},
		{fmt.Errorf("asking: %w", reset), false},
		{&HeldError{}, true},
		{&DoneError{}, true},
		{&UsageError{}, true},
		{fmt.Errorf("renew: %w", ErrLost), true},
		{ErrNotHeld, true},
	} {
		if got := IsRefusal(c.err); got != c.want {
			t.Errorf("IsRefusal(%v) = %v", c.err, got)
		}
	}
}

func TestErrorsNameTheServerOnce(t *testing.T) {
	for backend, want := range map[string]string{"x://h:1": "x://h:1: down", "x://u@h:1/t": "x://u@h:1/t: down", "x://g:1,h:1": "x://g:1,h:1: h:1: down"} {
		if err := (&Error{Op: "ask", Backend: backend, Err: errors.New("h:1: down")}); err.Error() != "cannot ask on "+want {
			t.Errorf("got %q, want %q", err, want)
		}
	}
}
