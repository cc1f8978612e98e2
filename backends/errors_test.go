package backends

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"
	"time"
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
		if got := Positive(c.err); got != c.want {
			t.Errorf("Positive(%v) = %v", c.err, got)
		}
	}
}

// A dial can time out at the context's deadline just before ctx.Err reports the timeout.
func TestAContextHasEndedAtItsDeadline(t *testing.T) {
	past := lateContext{context.Background(), time.Now().Add(-time.Millisecond)}
	if err := Ended(past); err != context.DeadlineExceeded {
		t.Errorf("Ended = %v after the deadline, want DeadlineExceeded", err)
	}
	past.at = time.Now().Add(time.Hour)
	if err := Ended(past); err != nil {
		t.Errorf("Ended = %v before the deadline, want nil", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Ended(ctx); err != context.Canceled {
		t.Errorf("Ended = %v after cancel, want Canceled", err)
	}
}

// lateContext reports a deadline, but is not cancelled when the deadline passes.
type lateContext struct {
	context.Context
	at time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.at, true }

func TestErrorsNameTheServerOnce(t *testing.T) {
	for backend, want := range map[string]string{"x://h:1": "x://h:1: down", "x://u@h:1/t": "x://u@h:1/t: down", "x://g:1,h:1": "x://g:1,h:1: h:1: down"} {
		if err := (&Error{Op: "ask", Backend: backend, Err: errors.New("h:1: down")}); err.Error() != "cannot ask on "+want {
			t.Errorf("got %q, want %q", err, want)
		}
	}
}
