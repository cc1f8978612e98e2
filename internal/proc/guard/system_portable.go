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

// LastSignal is the highest signal number that this package supports. On macOS, signal.Ignored
// panics for higher numbers.
const LastSignal = syscall.Signal(31)

func ignore(sig syscall.Signal) { signal.Ignore(sig) }

// Reset makes sig have its default action after the next exec. It installs a handler for sig,
// because exec resets handled signals but leaves ignored signals ignored.
func Reset(sig syscall.Signal) { signal.Notify(make(chan os.Signal, 1), sig) }

// Ignored reports whether this process ignores sig, according to package os/signal.
func Ignored(sig syscall.Signal) bool { return signal.Ignored(sig) }

// Blocked always returns the empty set, because Go cannot read the signal mask on this platform.
func Blocked() SignalSet { return 0 }

// SetBlocked does nothing on this platform. The process keeps its inherited signal mask, minus the
// signals that the Go runtime unblocks.
func SetBlocked(SignalSet) {}

// SetTimerSlack does nothing, because timer slack is a Linux feature.
func SetTimerSlack(time.Duration) {}

// Readable reports whether a message arrives, or the peer closes the connection, within timeout.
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
