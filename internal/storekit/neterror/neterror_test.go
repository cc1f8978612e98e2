package neterror

import (
	"context"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/backends"
)

func TestIsHangUp(t *testing.T) {
	reset := &net.OpError{Op: "read", Err: syscall.ECONNRESET}
	for err, want := range map[error]bool{
		nil:                      false,
		io.ErrClosedPipe:         false,
		context.DeadlineExceeded: false,
		backends.ErrLost:         false,
		&backends.Error{Op: "acquire", Err: io.EOF}: true,
		fmt.Errorf("asking: %w", reset):             true,
	} {
		if got := IsHangUp(err); got != want {
			t.Errorf("IsHangUp(%v) = %v", err, got)
		}
	}
}
