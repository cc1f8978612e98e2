//go:build unix && (!linux || portable)

package guard

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file is for macOS and FreeBSD. The build tag "portable" also selects it on Linux, for
// testing.

const hasProc = false

// LastSignal is the highest signal that this package's functions take. On macOS, signal.Ignored panics above it.
const LastSignal = syscall.Signal(31)

func ignore(sig syscall.Signal) { signal.Ignore(sig) }

// Reset arranges for sig to have its default action after the next exec. It does so by catching
// sig, because exec resets caught signals to their defaults.
func Reset(sig syscall.Signal) { signal.Notify(make(chan os.Signal, 1), sig) }

// Ignored reports whether this process ignores a signal, as far as Go knows.
func Ignored(sig syscall.Signal) bool { return signal.Ignored(sig) }

// Blocked returns the empty set, because Go cannot read the signal mask here.
func Blocked() SignalSet { return 0 }

// SetBlocked does nothing. The inherited mask stays, except for the signals that Go's runtime unblocks.
func SetBlocked(SignalSet) {}

// SetTimerSlack does nothing.
func SetTimerSlack(time.Duration) {}

// Readable waits up to timeout for a message or the end of the connection.
func (s Socket) Readable(timeout time.Duration) bool {
	request := []unix.PollFd{{Fd: int32(s), Events: unix.POLLIN}}
	limit := time.Now().Add(timeout)

	for {
		roundedUp := max(time.Until(limit), 0) + time.Millisecond - 1
		n, err := unix.Poll(request, int(roundedUp.Milliseconds()))
		if err != unix.EINTR {
			return n == 1
		}
	}
}

// Foreground returns the foreground process group of tty, or 0.
func Foreground(tty int) int {
	group, _ := unix.IoctlGetInt(tty, unix.TIOCGPGRP)
	return group
}

// SetForeground makes group the foreground process group of tty, and reports whether it succeeded.
// The caller must ignore SIGTTOU.
func SetForeground(tty, group int) bool {
	return unix.IoctlSetPointerInt(tty, unix.TIOCSPGRP, group) == nil
}

// Inheritable reports whether fd is open and is not close-on-exec.
func Inheritable(fd int) bool {
	flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
	return err == nil && flags&unix.FD_CLOEXEC == 0
}

func dup2(from, to int) error { return unix.Dup2(from, to) }

// setName does nothing: the process keeps the name of the program's file.
func setName(string) {}
