// Package output passes on what the command prints, and keeps the end of it.
package output

import (
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/mattn/go-isatty"

	"github.com/lockrun/lockrun/internal/supervise"
	"github.com/lockrun/lockrun/internal/ui"
)

// Tail is the output of a run. Until Capture is called it is empty, and its methods do nothing.
type Tail struct {
	pipes []*pipe // of all tries, because a slow reader may still be busy with an earlier one
	last  *buffer // of the last try
}

// buffer holds the end of what one try has printed.
type buffer struct {
	size int

	mu   sync.Mutex
	data []byte
	err  error // why some output could not be passed on
}

// pipe is one stream. Each has its own goroutine, so that a slow reader of one does not hold up the other.
type pipe struct {
	r, w *os.File
	to   int
	keep *buffer
	done chan struct{}
}

// pipeSize is how much the command can have left in a pipe when it exits, if it has enlarged the pipe.
const pipeSize = 1 << 20

// Capture returns stdout and stderr for the next try, copies them to out and errs, and keeps their last size bytes. If out and
// errs are the same file they share a pipe, which preserves the order. A nil result means that the stream is not captured.
func (t *Tail) Capture(size int, out, errs *os.File, u *ui.Voice) (stdout, stderr *os.File) {
	if t.last == nil && isatty.IsTerminal(uintptr(ui.FdOf(out))) {
		u.Notice("the command does not see the terminal, because --keep-output copies what it prints")
	}
	t.last = &buffer{size: size}
	var err error
	if !supervise.WasClosed(1) {
		stdout, err = t.pipeTo(out)
	}
	switch {
	case err != nil || supervise.WasClosed(2):
	case stdout != nil && sameFile(out, errs):
		stderr = stdout
	default:
		stderr, err = t.pipeTo(errs)
	}
	if err != nil {
		u.Warn("cannot keep what the command prints: %v", err)
	}
	return stdout, stderr
}

func sameFile(a, b *os.File) bool {
	fa, errA := a.Stat()
	fb, errB := b.Stat()
	return errA == nil && errB == nil && os.SameFile(fa, fb)
}

func (t *Tail) pipeTo(f *os.File) (*os.File, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	p := &pipe{r: r, w: w, to: ui.FdOf(f), keep: t.last, done: make(chan struct{})}
	t.pipes = append(t.pipes, p)
	go p.copy()
	return w, nil
}

// copy runs until the pipe ends or is drained. If our reader goes away it closes the pipe, so the command gets its SIGPIPE.
func (p *pipe) copy() {
	defer close(p.done)
	defer p.r.Close()
	if _, err := io.Copy(p, p.r); errors.Is(err, os.ErrDeadlineExceeded) {
		// Read only once more, because a process that outlives the command may print for ever. The pipe does not block.
		rest := make([]byte, pipeSize)
		if n, _ := syscall.Read(ui.FdOf(p.r), rest); n > 0 {
			_, _ = p.Write(rest[:n])
		}
	}
}

// Write keeps the end of data, and passes all of it on.
func (p *pipe) Write(data []byte) (int, error) {
	b := p.keep
	b.mu.Lock()
	b.data = append(b.data, data...)
	if len(b.data) > 2*b.size { // trimming at each write would cost too much
		b.data = slices.Delete(b.data, 0, len(b.data)-b.size)
	}
	b.mu.Unlock()
	err := ui.WriteRaw(p.to, string(data))
	if err != nil && err != syscall.EPIPE { // a reader that has left misses nothing
		b.mu.Lock()
		defer b.mu.Unlock()
		b.err = err
	}
	return len(data), err
}

// Started closes our copies of the command's ends, so that the pipes end when it exits.
func (t *Tail) Started() {
	for _, p := range t.pipes {
		p.w.Close()
	}
}

// Drain collects what the command has left in the pipes. A slow reader delays it, and with it the release, by 100 ms at most.
func (t *Tail) Drain() {
	now := time.Now()
	for _, p := range t.pipes {
		_ = p.r.SetReadDeadline(now)
	}
	for _, p := range t.pipes {
		select {
		case <-p.done:
		case <-time.After(100*time.Millisecond - time.Since(now)):
		}
	}
}

// Flush waits until all output is passed on, as the command itself would have had to. A signal ends the wait. A command that
// was stopped would not have waited, so then each stream gets a second.
func (t *Tail) Flush(signals *supervise.Signals, stopped bool) {
	for _, p := range t.pipes {
		var limit <-chan time.Time
		if stopped {
			limit = time.After(time.Second)
		}
		if signals.Await(p.done, limit) != 0 {
			return
		}
	}
}

// Err returns why some output could not be written. The command has not noticed that.
func (t *Tail) Err() error {
	if t.last == nil {
		return nil
	}
	t.last.mu.Lock()
	defer t.last.mu.Unlock()
	return t.last.err
}

// String returns the end of the last try's output.
func (t *Tail) String() string {
	if t.last == nil {
		return ""
	}
	t.last.mu.Lock()
	defer t.last.mu.Unlock()
	return string(t.last.data[max(0, len(t.last.data)-t.last.size):])
}
