// Package ui prints lockrun's messages and formats values for display.
package ui

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/mattn/go-isatty"
	"golang.org/x/sys/unix"
)

// Printer prints messages on stderr. A message is one line in lower case, without a full stop. An
// error states what failed, where, and what to do.
//
// Because cron mails all output, a success or skip prints nothing, except on a terminal or with
// --verbose.
//
// Printing never blocks or kills lockrun. The first message starts a writer goroutine with a
// bounded queue, and messages are dropped while the queue is full. All methods are safe for
// concurrent use.
type Printer struct {
	Options
	File *os.File // keeps the garbage collector from closing fd
	fd   int      // -1 without a file
	tty  bool

	once   sync.Once
	ready  atomic.Bool // the writer goroutine has started
	writes chan func()
}

const (
	queue     = 256                    // messages buffered for a slow reader
	flushTime = 250 * time.Millisecond // how long Flush waits for a blocked reader
	stallTime = 5 * time.Second        // how long Flush waits for an overloaded host or disk
)

// Options holds the options of a Printer.
type Options struct {
	JSON    bool   // print one JSON object per line
	Quiet   bool   // print only errors and alarms
	Verbose bool   // also print notices and informational messages
	Key     string // included in each JSON object
}

// New returns a Printer that writes to f, which may be nil or broken.
func New(f *os.File, m Options) *Printer {
	u := &Printer{Options: m, File: f, fd: FdOf(f)}
	u.tty = u.fd >= 0 && isatty.IsTerminal(uintptr(u.fd))
	return u
}

// FdOf returns f's descriptor, or -1. It avoids File.Fd, which would switch a shared descriptor to
// blocking mode.
func FdOf(f *os.File) int {
	n := -1
	if conn, err := f.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { n = int(fd) })
	}
	return n
}

// Err prints an error, even with --quiet.
func (p *Printer) Err(format string, a ...any) { p.emit("error", format, a...) }

// Warn prints a warning about a problem that does not change the outcome. --quiet suppresses it.
func (p *Printer) Warn(format string, a ...any) {
	if !p.Quiet {
		p.emit("warning", format, a...)
	}
}

// Alarm prints a warning that a run was dropped, may be duplicated, or has no lock. --quiet does
// not suppress it.
func (p *Printer) Alarm(format string, a ...any) { p.emit("warning", format, a...) }

// Notice prints a message that is useful interactively but unwanted under cron, such as a skip. See
// [Printer.Watched].
func (p *Printer) Notice(format string, a ...any) {
	if p.Watched() {
		p.emit("notice", format, a...)
	}
}

// Announce is like Notice, but prints even without a terminal. --quiet suppresses it.
func (p *Printer) Announce(format string, a ...any) {
	if !p.Quiet {
		p.emit("notice", format, a...)
	}
}

// Watched reports whether Notice prints anything.
func (p *Printer) Watched() bool { return p.Verbose || p.tty && !p.Quiet }

// OnTerminal reports whether the messages go to a terminal.
func (p *Printer) OnTerminal() bool { return p.tty }

// Info prints a message only with --verbose.
func (p *Printer) Info(format string, a ...any) {
	if p.Verbose {
		p.emit("info", format, a...)
	}
}

// jsonLine is one line of --log-format json.
type jsonLine struct {
	Time  string `json:"time"`
	Level string `json:"level"`
	Key   string `json:"key,omitempty"`
	Msg   string `json:"msg"`
}

func (p *Printer) emit(level, format string, a ...any) {
	text := fmt.Sprintf(format, a...)
	line := "lockrun: " + OneLine(text)
	switch {
	case p.JSON:
		b, _ := JSON(jsonLine{Time: time.Now().UTC().Format(time.RFC3339Nano), Level: level, Key: p.Key, Msg: text})
		line = string(b)
	case level == "warning":
		line = "lockrun: warning: " + OneLine(text)
	}
	p.once.Do(p.start)
	select {
	case p.writes <- func() { _ = WriteRaw(p.fd, line+"\n") }:
	default: // the queue is full: drop the message rather than block
	}
}

func (p *Printer) start() {
	p.writes = make(chan func(), queue)
	go func() {
		for write := range p.writes {
			write()
		}
	}()
	p.ready.Store(true)
}

// Flush waits until all queued messages are written. It gives up after flushTime if the reader is
// blocked, and otherwise after stallTime.
func (p *Printer) Flush() {
	if !p.ready.Load() {
		return
	}
	ctx, written := context.WithTimeout(context.Background(), stallTime)
	defer written()
	defer time.AfterFunc(flushTime, func() {
		if Full(p.fd) {
			written()
		}
	}).Stop()
	select {
	case p.writes <- written:
		<-ctx.Done()
	case <-ctx.Done():
	}
}

// Full reports whether a write to fd would block.
func Full(fd int) bool {
	n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, 0)
	return n == 0
}

// WriteRaw writes s with write(2) directly, because os.File raises SIGPIPE if stdout or stderr is a
// broken pipe. It blocks even if another process has made the descriptor non-blocking.
func WriteRaw(fd int, s string) error {
	for b := []byte(s); len(b) > 0; {
		n, err := syscall.Write(fd, b)
		switch err {
		case nil:
			b = b[n:]
		case syscall.EINTR:
		case syscall.EAGAIN:
			if _, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, -1); err != nil && err != unix.EINTR {
				return err
			}
		default:
			return err
		}
	}
	return nil
}
