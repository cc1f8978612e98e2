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

// pipe is one stream of one try. Each has its own goroutine, so that a slow reader of one does not hold up the other.
type pipe struct {
	r, w   *os.File // r does not block
	to     outlet
	stream stream
	keep   *buffer

	asleep, wake *os.File      // closing wake interrupts the goroutine's wait
	written      chan struct{} // closed when all that the command has printed is passed on
	done         chan struct{} // closed when lockrun may exit

	reading  sync.Mutex // held from a read until its bytes are kept
	finished bool
	rest     []byte // what finish has found
}

// warner prints a warning, and does not block.
type warner func(format string, a ...any)

// Relay returns a pipe to a file, for a command that must not have the file itself. Call finish after the command's exit: it
// returns when its output is passed on. It does not wait for a process that was left behind, but that can go on printing.
func Relay(to *os.File) (w *os.File, finish func(), _ error) {
	p, err := startPipe(outletOf(ui.FdOf(to)), stdoutStream, new(buffer), func(string, ...any) {})
	if err != nil {
		return nil, nil, err
	}

	return p.w, func() {
		p.w.Close()
		p.finish()
		<-p.done
	}, nil
}

func startPipe(to outlet, s stream, keep *buffer, warn warner) (_ *pipe, err error) {
	p := &pipe{to: to, stream: s, keep: keep, written: make(chan struct{}), done: make(chan struct{})}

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

// run copies the command's output, and leaves that of its leftover processes to a copier.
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
		warn("what the command has left running can no longer print: %v", err)
	}
}

// copy returns when the pipe has ended, the command's part of it is passed on, or the outlet's reader has left.
func (p *pipe) copy() (hasReader bool) {
	r, asleep := ui.FdOf(p.r), ui.FdOf(p.asleep)
	buf := make([]byte, usualPipeSize)

	for p.to.await(r, asleep) {
		text, more := p.read(r, buf)

		hasReader, err := p.to.write(text)
		if err != nil {
			p.keep.fail(err)
		}

		if !hasReader || !more {
			return hasReader
		}
	}
	return false
}

// read keeps and returns the next bytes, which may be none.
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

// finish keeps what is still in the pipe, and tells copy that this is the last. It does not wait for copy, which may be stuck in a write.
func (p *pipe) finish() {
	p.reading.Lock()
	defer p.reading.Unlock()

	if p.finished {
		return
	}

	// Read only once, because a process that outlives the command may print for ever.
	buf := make([]byte, largestPipeSize)
	n, _ := unix.Read(ui.FdOf(p.r), buf)
	p.rest = slices.Clone(buf[:max(n, 0)])
	p.keep.add(p.stream, p.rest)

	p.finished = true
	p.wake.Close()
}

// hasWriter reports whether more may come. Only a read shows that on all systems, so it passes on what that finds.
func (p *pipe) hasWriter() bool {
	buf := make([]byte, usualPipeSize)

	n, err := unix.Read(ui.FdOf(p.r), buf)
	if n <= 0 {
		return err == unix.EAGAIN
	}

	hasReader, _ := p.to.write(buf[:n])
	return hasReader
}
