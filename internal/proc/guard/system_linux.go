//go:build !portable

package guard

import (
	"syscall"
	"time"
	"unsafe"
)

// This file uses raw system calls because x/sys/unix and os/signal import strings and os, which
// would delay this package's init function. See the package comment.

// LastSignal is the highest signal number that this package supports.
const LastSignal = syscall.Signal(64)

const (
	hasProc = true

	handlerDefault, handlerIgnore = 0, 1
	maskSet                       = 2
	setSize                       = unsafe.Sizeof(SignalSet(0))
	pollIn                        = 1
)

// action is a buffer large enough for the kernel's struct sigaction. Only the handler field is
// used.
type action struct {
	handler uintptr
	_       [4]uint64
}

func sigaction(sig syscall.Signal, set *action) (old action) {
	syscall.RawSyscall6(syscall.SYS_RT_SIGACTION,
		uintptr(sig), uintptr(unsafe.Pointer(set)), uintptr(unsafe.Pointer(&old)), setSize, 0, 0)
	return old
}

func ignore(sig syscall.Signal) { sigaction(sig, &action{handler: handlerIgnore}) }

// Reset restores the default action (SIG_DFL) for sig.
func Reset(sig syscall.Signal) { sigaction(sig, &action{handler: handlerDefault}) }

// Ignored reports whether this process ignores a signal.
func Ignored(sig syscall.Signal) bool { return sigaction(sig, nil).handler == handlerIgnore }

func sigprocmask(set *SignalSet) (old SignalSet) {
	syscall.RawSyscall6(syscall.SYS_RT_SIGPROCMASK,
		maskSet, uintptr(unsafe.Pointer(set)), uintptr(unsafe.Pointer(&old)), setSize, 0, 0)
	return old
}

// Blocked returns the signal mask of the calling thread.
func Blocked() SignalSet { return sigprocmask(nil) }

// SetBlocked sets the signal mask of the calling thread.
func SetBlocked(set SignalSet) { sigprocmask(&set) }

// SetTimerSlack sets the calling thread's timer slack, the time by which the kernel may delay its
// timers. It does nothing if slack <= 0.
func SetTimerSlack(slack time.Duration) {
	if slack > 0 {
		syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(slack), 0)
	}
}

// Readable reports whether a message arrives, or the peer closes the connection, within timeout.
func (s Socket) Readable(timeout time.Duration) bool {
	request := struct {
		fd        int32
		events, _ int16
	}{fd: int32(s), events: pollIn}
	left := syscall.NsecToTimespec(int64(max(timeout, 0))) // ppoll updates this value to the remaining time

	for {
		n, _, errno := syscall.Syscall6(syscall.SYS_PPOLL,
			uintptr(unsafe.Pointer(&request)), 1, uintptr(unsafe.Pointer(&left)), 0, 0, 0)
		if errno != syscall.EINTR {
			return n == 1
		}
	}
}

// Foreground returns the foreground process group of tty, or 0.
func Foreground(tty int) int {
	var group int32
	syscall.Syscall(syscall.SYS_IOCTL, uintptr(tty), syscall.TIOCGPGRP, uintptr(unsafe.Pointer(&group)))
	return int(group)
}

// SetForeground makes group the foreground process group of tty, and reports whether it succeeded.
// The caller must block or ignore SIGTTOU.
func SetForeground(tty, group int) bool {
	id := int32(group)
	_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(tty), syscall.TIOCSPGRP, uintptr(unsafe.Pointer(&id)))
	return errno == 0
}

// Inheritable reports whether fd is open and is not close-on-exec.
func Inheritable(fd int) bool {
	flags, _, errno := syscall.RawSyscall(syscall.SYS_FCNTL, uintptr(fd), syscall.F_GETFD, 0)
	return errno == 0 && flags&syscall.FD_CLOEXEC == 0
}

func dup2(from, to int) error { return syscall.Dup3(from, to, 0) }

func setName(name string) {
	text := append([]byte(name), 0)
	syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_NAME, uintptr(unsafe.Pointer(&text[0])), 0)
}
