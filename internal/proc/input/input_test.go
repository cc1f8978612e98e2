package input

import (
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
)

// If reading the replayed file fails, the command only sees EOF on its pipe and could succeed with
// truncated input, so lockrun must report the error.
func TestReadErrorBehindAPipeIsReported(t *testing.T) {
	r, feed, err := startFeed(io.MultiReader(strings.NewReader("ann\n"), iotest.ErrReader(syscall.EIO)))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()

	got, _ := io.ReadAll(r)
	err = Checkpoint{files: []*file{{fds: []int{0}, feed: feed}}}.Err()
	if string(got) != "ann\n" || !errors.Is(err, syscall.EIO) {
		t.Errorf("read %q, error %v", got, err)
	}
}
