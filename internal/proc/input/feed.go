package input

import (
	"errors"
	"io"
	"os"
	"sync"
	"time"
)

// drainPoll is the interval for checking whether the command has emptied the pipe.
const drainPoll = 50 * time.Millisecond

// feed copies input into a pipe in the background.
type feed struct {
	r, w   *os.File
	failed chan error // receives a read error before the command sees end-of-file

	mu      sync.Mutex // held during each write
	written int64
	stopped bool
}

// startFeed copies first into a new pipe, waits until the command has read all of it, and then
// copies rest. A single read by the command therefore never spans both parts.
func startFeed(first, rest io.Reader) (*feed, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}

	f := &feed{r: r, w: w, failed: make(chan error, 1)}
	go func() {
		defer w.Close()

		_, err := io.Copy(f, first)
		if err == nil {
			for f.hasUnread() {
				time.Sleep(drainPoll)
			}
			_, err = io.Copy(f, rest)
		}
		if err != nil && !errors.Is(err, os.ErrClosed) {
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

func (f *feed) hasUnread() bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	return !f.stopped && pendingIn(int(f.r.Fd())) > 0
}

// stop closes the pipe, and returns the number of bytes that the command has read. It does not wait
// for a read from the input, which may hang.
func (f *feed) stop() (consumed int64) {
	f.w.Close() // interrupts a blocked write

	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.r.Close()

	f.stopped = true
	return f.written - int64(pendingIn(int(f.r.Fd())))
}
