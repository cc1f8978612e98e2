//go:build linux && cgo

package supervise

/*
#cgo CFLAGS: -O2 -Wall
#cgo noescape lockrun_spawn
#cgo nocallback lockrun_spawn
#cgo noescape lockrun_spawn_guard
#cgo nocallback lockrun_spawn_guard
#include <stdlib.h>
#include "native.h"
*/
import "C"

import (
	"bytes"
	"slices"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// guarded means that this build has a guard, and passes on all ignored signals.
const guarded = true

// spawnGivesTerminal means that spawn puts the command in the foreground before it runs.
const spawnGivesTerminal = true

// spawn executes the job in its own process group. Before the exec, the group gets the terminal tty and the guard gets the
// pid. Nothing is executed after the time by. executing reports whether it got as far as the exec.
func spawn(j *Job, tty, guard int, by time.Duration) (pid int, executing bool, err error) {
	blob := append([]byte(j.Path), 0)
	for _, s := range slices.Concat(j.Argv, j.Env) {
		blob = append(append(blob, s...), 0)
	}
	if bytes.Count(blob, []byte{0}) != 1+len(j.Argv)+len(j.Env) {
		return 0, true, unix.EINVAL // a NUL would end one argument and begin another
	}
	var exec C.int
	n := C.lockrun_spawn((*C.char)(unsafe.Pointer(&blob[0])), C.int(len(j.Argv)), C.int(len(j.Env)), C.int(tty), C.int(guard),
		C.int(fdOr(j.Stdout, 1)), C.int(fdOr(j.Stderr, 2)), C.int64_t(by/time.Millisecond), &exec)
	if n < 0 {
		return 0, exec != 0, syscall.Errno(-n)
	}
	return int(n), true, nil
}

func spawnGuard(marker string, fds []int) (int, error) {
	m, c := append([]byte(marker), 0), make([]C.int, len(fds))
	for i, fd := range fds {
		c[i] = C.int(fd)
	}
	n := C.lockrun_spawn_guard((*C.char)(unsafe.Pointer(&m[0])), &c[0], C.int(len(c)))
	if n < 0 {
		return 0, syscall.Errno(-n)
	}
	return int(n), nil
}

// WasClosed reports whether a standard descriptor was closed when lockrun started. Go's runtime hides that by opening
// /dev/null there.
func WasClosed(fd int) bool { return fd >= 0 && fd <= 2 && C.lockrun_closed()>>fd&1 != 0 }

// origin is the state that lockrun inherited.
type origin struct{ ignoredSet uint64 }

func readOrigin() origin { return origin{uint64(C.lockrun_ignored())} }

// ignored reports whether the signal was ignored when lockrun was started.
func (o origin) ignored(sig syscall.Signal) bool { return o.ignoredSet>>(sig-1)&1 != 0 }

func (s *Signals) catchTo()                 { C.lockrun_catch_to(C.int(s.w)) }
func (s *Signals) catch(sig syscall.Signal) { C.lockrun_catch(C.int(sig)) }

func (s *Signals) release(sig syscall.Signal) { C.lockrun_default(C.int(sig)) }

// keepIgnored ignores the signals again that lockrun inherited as ignored, except those that the Go runtime needs.
func (s *Signals) keepIgnored() {
	for sig := unix.SIGHUP; sig <= unix.SIGSYS; sig++ {
		switch sig {
		case unix.SIGILL, unix.SIGTRAP, unix.SIGABRT, unix.SIGBUS, unix.SIGFPE, unix.SIGSEGV, unix.SIGSYS, unix.SIGKILL,
			unix.SIGSTOP, unix.SIGCHLD, unix.SIGURG, unix.SIGPROF:
		default:
			if s.ignored(sig) {
				C.lockrun_ignore(C.int(sig))
			}
		}
	}
}

func tcsetpgrp(tty, pgrp int) error {
	if e := C.lockrun_tcsetpgrp(C.int(tty), C.int(pgrp)); e != 0 {
		return syscall.Errno(-e)
	}
	return nil
}
