package input

import (
	"errors"
	"io"
	"os"
	"sync"
)

// feed copies input into a pipe in the background.
type feed struct {
	r, w   *os.File
	failed chan error // receives a read error before the command sees end-of-file

	mu      sync.Mutex // held during each write
	written int64
}

func startFeed(source io.Reader) (*feed, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}

	f := &feed{r: r, w: w, failed: make(chan error, 1)}
	go func() {
		defer w.Close()

		if _, err := io.Copy(f, source); err != nil && !errors.Is(err, os.ErrClosed) {
			f.failed <- err
		}
	}()
	return f, nil
}

// Write writes p to the pipe, and counts the bytes.
func (f *feed) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	n, err := f.w.Write(p)
	f.written += int64(n)
	return n, err
}

// stop closes the pipe, and returns the number of bytes that the command has read. It does not wait
// for a read from the input, which may hang.
func (f *feed) stop() (consumed int64) {
	f.w.Close() // interrupts a blocked write

	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.r.Close()

	return f.written - int64(pendingIn(int(f.r.Fd())))
}
