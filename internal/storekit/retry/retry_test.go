package retry

import (
	"context"
	"testing"
	"time"
)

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
