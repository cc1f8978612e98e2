package output

import (
	"os"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/ui"
)

const (
	usualPipeSize   = 64 << 10
	largestPipeSize = 1 << 20 // the command may enlarge its pipe
)

// pipe captures and forwards either stdout or stderr for one execution of the command. Each pipe
// has its own goroutine, so that a slow reader of one stream does not block the other stream.
type pipe struct {
	r, w   *os.File // read end (non-blocking) and write end
	to     outlet
	stream stream
	keep   *buffer
	fail   func(error) // receives each error from writing to `to`

	asleep, wake *os.File      // self-pipe: closing wake interrupts the goroutine's poll
	written      chan struct{} // closed when all of the command's output has been forwarded
	done         chan struct{} // closed when forwarding has finished or a helper process has taken over

	reading  sync.Mutex // makes reading from r and appending to the buffer atomic
	finished bool
	rest     []byte // bytes that finish drained from the pipe and copy must still forward
}

// warner prints a warning, and does not block.
type warner func(format string, a ...any)

func ignoreError(error) {}

// Relay creates a pipe whose data is forwarded to the given file, and returns the write end. It is
// for a command that must not inherit the file directly.
//
// Call finish after the command exits, to wait until its output has been forwarded. finish does not
// wait for background processes, whose output continues to be forwarded.
func Relay(to *os.File) (w *os.File, finish func(), _ error) {
	p, err := startPipe(outletOf(ui.FdOf(to)), stdoutStream, new(buffer), ignoreError, func(string, ...any) {})
	if err != nil {
		return nil, nil, err
	}

	return p.w, func() {
		p.w.Close()
		p.finish()
		<-p.done
	}, nil
}

func startPipe(to outlet, s stream, keep *buffer, fail func(error), warn warner) (_ *pipe, err error) {
	p := &pipe{to: to, stream: s, keep: keep, fail: fail, written: make(chan struct{}), done: make(chan struct{})}

	if p.r, p.w, err = os.Pipe(); err != nil {
		return nil, err
	}
	if p.asleep, p.wake, err = os.Pipe(); err != nil {
		p.r.Close()
		p.w.Close()
		return nil, err
	}

	to.copyPermissions(ui.FdOf(p.w))
	go p.run(warn)
	return p, nil
}

// run forwards the command's output. If background processes still have the pipe open afterwards,
// run starts a helper process to forward their output.
func (p *pipe) run(warn warner) {
	defer close(p.done)
	defer p.asleep.Close()
	defer p.r.Close()

	hasReader := p.copy()
	close(p.written)
	p.finish()

	if !hasReader || !p.hasWriter() {
		return
	}
	if err := startCopier(ui.FdOf(p.r), p.to.fd); err != nil {
		warn("cannot forward the output of the command's background processes, so their writes will fail: %v", err)
	}
}

// copy forwards data from the pipe to p.to until EOF. If p.finish is called first, copy forwards
// what was left in the pipe and stops. It returns false if the reader of p.to has closed its end.
func (p *pipe) copy() (hasReader bool) {
	r, asleep := ui.FdOf(p.r), ui.FdOf(p.asleep)
	buf := make([]byte, usualPipeSize)

	for p.to.await(r, asleep) {
		text, more := p.read(r, buf)

		hasReader, err := p.to.write(text)
		if err != nil {
			p.fail(err)
		}

		if !hasReader || !more {
			return hasReader
		}
	}
	return false
}

// read reads from the pipe without blocking, adds the data to the capture buffer p.keep, and
// returns the data, which may be empty. `more` is false after the final read.
func (p *pipe) read(r int, buf []byte) (text []byte, more bool) {
	p.reading.Lock()
	defer p.reading.Unlock()

	if p.finished {
		return p.rest, false
	}

	n, err := unix.Read(r, buf)
	text = buf[:max(n, 0)]
	p.keep.add(p.stream, text)

	return text, n > 0 || err == unix.EAGAIN
}

// finish drains the pipe into the capture buffer p.keep, and makes p.copy stop after forwarding the
// drained data. It does not wait for p.copy, which may be blocked in a write.
func (p *pipe) finish() {
	p.reading.Lock()
	defer p.reading.Unlock()

	if p.finished {
		return
	}

	// Empty the pipe with one large read instead of reading until EOF, because a process that
	// outlives the command may print indefinitely.
	buf := make([]byte, largestPipeSize)
	n, _ := unix.Read(ui.FdOf(p.r), buf)
	p.rest = slices.Clone(buf[:max(n, 0)])
	p.keep.add(p.stream, p.rest)

	p.finished = true
	p.wake.Close()
}

// hasWriter reports whether a process may still write to the pipe. The only portable test is a
// non-blocking read, so hasWriter also forwards any data that the read returns.
func (p *pipe) hasWriter() bool {
	buf := make([]byte, usualPipeSize)

	n, err := unix.Read(ui.FdOf(p.r), buf)
	if n <= 0 {
		return err == unix.EAGAIN
	}

	hasReader, _ := p.to.write(buf[:n])
	return hasReader
}
