package input

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
)

// If reading the replayed file fails, the command only sees EOF on its pipe and could succeed with
// truncated input, so lockrun must report the error.
func TestReadErrorBehindAPipeIsReported(t *testing.T) {
	feed, err := startFeed(io.MultiReader(strings.NewReader("ann\n"), iotest.ErrReader(syscall.EIO)))
	if err != nil {
		t.Fatal(err)
	}
	defer feed.stop()

	got, _ := io.ReadAll(feed.r)
	err = Checkpoint{files: []*file{{fds: []int{0}, feed: feed}}}.Err()
	if string(got) != "ann\n" || !errors.Is(err, syscall.EIO) {
		t.Errorf("read %q, error %v", got, err)
	}
}

// Another process that shares the caller's offset would read its input twice if lockrun moved the
// offset back to where the retry stopped.
func TestCallerIsNeverRewound(t *testing.T) {
	path := filepath.Join(t.TempDir(), "rows")
	if err := os.WriteFile(path, []byte("0123456789"), 0o600); err != nil {
		t.Fatal(err)
	}
	in, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()

	read := func(want string) {
		t.Helper()
		got := make([]byte, len(want))
		if _, err := io.ReadFull(in, got); err != nil || string(got) != want {
			t.Fatalf("read %q, %v; want %q", got, err, want)
		}
	}

	checkpoint := Checkpoint{files: []*file{{fds: []int{int(in.Fd())}}}}
	read("01234") // the first try
	if err := checkpoint.Replay(); err != nil {
		t.Fatal(err)
	}
	read("01") // the retry
	if err := checkpoint.Close(); err != nil {
		t.Fatal(err)
	}
	read("56789") // the caller
}
