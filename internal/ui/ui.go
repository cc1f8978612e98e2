// Package ui prints lockrun's messages, and formats values for people.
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

// Printer prints messages on stderr. A message is one line in lower case, without a full stop. An error says what happened,
// where, and what to do.
//
// cron mails all output, so a success or a skip prints nothing, except on a terminal or with --verbose.
//
// Printing never delays or kills lockrun. The first message starts a writer with a bounded queue. If nobody reads stderr and
// the queue is full, messages are dropped. All methods are safe for concurrent use.
type Printer struct {
	Options
	File *os.File // a reference keeps the garbage collector from closing it
	fd   int      // -1 without a file
	tty  bool

	once   sync.Once
	ready  atomic.Bool // the writer runs
	writes chan func()
}

const (
	queue     = 256                    // lines that may wait for a slow reader
	flushTime = 250 * time.Millisecond // how long an exit waits for a reader that does not read
	stallTime = 5 * time.Second        // and for an overloaded host or disk
)

// Options holds the options of a Printer.
type Options struct {
	JSON    bool   // one object a line
	Quiet   bool   // only errors and alarms
	Verbose bool   // also what went well
	Key     string // goes into each JSON object
}

// New returns a Printer that writes to f, which may be nil or broken.
func New(f *os.File, m Options) *Printer {
	u := &Printer{Options: m, File: f, fd: FdOf(f)}
	u.tty = u.fd >= 0 && isatty.IsTerminal(uintptr(u.fd))
	return u
}

// FdOf returns the file's descriptor, or -1. File.Fd would switch a shared descriptor to blocking mode.
func FdOf(f *os.File) int {
	n := -1
	if conn, err := f.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { n = int(fd) })
	}
	return n
}

// Err says why lockrun failed, even with --quiet.
func (u *Printer) Err(format string, a ...any) { u.say("error", format, a...) }

// Warn says what went wrong without changing the outcome; --quiet silences it.
func (u *Printer) Warn(format string, a ...any) {
	if !u.Quiet {
		u.say("warning", format, a...)
	}
}

// Alarm is a warning that a run was dropped, may be doubled, or has no lock. --quiet keeps it.
func (u *Printer) Alarm(format string, a ...any) { u.say("warning", format, a...) }

// Notice says what a person at a terminal wants to know and a crontab does not: a skip, a done.
func (u *Printer) Notice(format string, a ...any) {
	if u.Watched() {
		u.say("notice", format, a...)
	}
}

// Announce is a Notice that needs no terminal; --quiet silences it.
func (u *Printer) Announce(format string, a ...any) {
	if !u.Quiet {
		u.say("notice", format, a...)
	}
}

// Watched reports whether notices are printed.
func (u *Printer) Watched() bool { return u.Verbose || u.tty && !u.Quiet }

// OnTerminal reports whether the messages go to a terminal.
func (u *Printer) OnTerminal() bool { return u.tty }

// Info prints only with --verbose.
func (u *Printer) Info(format string, a ...any) {
	if u.Verbose {
		u.say("info", format, a...)
	}
}

// jsonLine is one line of --log-format json.
type jsonLine struct {
	Time  string `json:"time"`
	Level string `json:"level"`
	Key   string `json:"key,omitempty"`
	Msg   string `json:"msg"`
}

func (u *Printer) say(level, format string, a ...any) {
	text := fmt.Sprintf(format, a...)
	line := "lockrun: " + OneLine(text)
	switch {
	case u.JSON:
		b, _ := JSON(jsonLine{Time: time.Now().UTC().Format(time.RFC3339Nano), Level: level, Key: u.Key, Msg: text})
		line = string(b)
	case level == "warning":
		line = "lockrun: warning: " + OneLine(text)
	}
	u.once.Do(u.start)
	select {
	case u.writes <- func() { _ = WriteRaw(u.fd, line+"\n") }:
	default: // nobody is reading, and the job matters more than the message
	}
}

func (u *Printer) start() {
	u.writes = make(chan func(), queue)
	go func() {
		for write := range u.writes {
			write()
		}
	}()
	u.ready.Store(true)
}

// Flush waits until all messages are written, but gives up on a reader that does not read.
func (u *Printer) Flush() {
	if !u.ready.Load() {
		return
	}
	ctx, written := context.WithTimeout(context.Background(), stallTime)
	defer written()
	defer time.AfterFunc(flushTime, func() {
		if Full(u.fd) {
			written()
		}
	}).Stop()
	select {
	case u.writes <- written:
		<-ctx.Done()
	case <-ctx.Done():
	}
}

// Full reports whether a write would have to wait for the reader.
func Full(fd int) bool {
	n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, 0)
	return n == 0
}

// WriteRaw calls write(2) directly, because os.File raises SIGPIPE on stdout and stderr if the reader is gone. It waits if
// another process has made the descriptor non-blocking.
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
