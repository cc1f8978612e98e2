//go:build !portable

package supervise

import (
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
)

// portable is true in builds that use no Linux-specific features.
const portable = false

// becomeSubreaper makes the kernel reparent the job's orphans to lockrun, so that lockrun can still
// find them. It reports whether it succeeded. PID 1 inherits orphans in any case.
func becomeSubreaper() bool {
	return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == nil || os.Getpid() == 1
}

// allowsSubreaper predicts the result of becomeSubreaper.
func allowsSubreaper() bool {
	return allows(unix.PR_GET_CHILD_SUBREAPER, unix.PR_SET_CHILD_SUBREAPER) || os.Getpid() == 1
}

func allowsDeathSignal() bool { return allows(unix.PR_GET_PDEATHSIG, unix.PR_SET_PDEATHSIG) }

// allows reports whether a prctl(2) option is usable, by reading its value and writing the same
// value back. Sandboxes and emulators reject some options.
func allows(get, set uintptr) bool {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	var value int32
	_, _, errno := syscall.RawSyscall6(unix.SYS_PRCTL, get, uintptr(unsafe.Pointer(&value)), 0, 0, 0, 0)
	if errno == 0 {
		_, _, errno = syscall.RawSyscall6(unix.SYS_PRCTL, set, uintptr(value), 0, 0, 0, 0)
	}
	return errno == 0
}

// hasAdopted reports whether this process has any child, and so may have adopted an orphan.
func hasAdopted() bool {
	return unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil) != unix.ECHILD
}

// readsNamedPipe reports whether the process's stdin is a named pipe. Unlike stat(2), it uses only
// the kernel's cache, so a dead file server cannot block the supervision of the job.
func readsNamedPipe(pid int) bool {
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, fmt.Sprintf("/proc/%d/fd/0", pid), unix.AT_STATX_DONT_SYNC, unix.STATX_TYPE, &stat)
	return err == nil && stat.Mode&unix.S_IFMT == unix.S_IFIFO
}

// setForeground makes group the foreground process group of tty. It blocks SIGTTOU during the call,
// so that it also works while lockrun is in the background.
func setForeground(tty, group int) bool {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	mask := guard.Blocked()
	defer guard.SetBlocked(mask)
	mask.Add(unix.SIGTTOU)
	guard.SetBlocked(mask)

	return guard.SetForeground(tty, group)
}

// uncatch restores the default action (SIG_DFL) for sig. signal.Reset is not enough, because it
// leaves the Go runtime's handler installed.
func uncatch(sig syscall.Signal) {
	signal.Ignore(sig) // makes a later signal.Notify reinstall the Go handler
	guard.Reset(sig)
}

// alteredSignals returns the signals that lockrun has stopped catching but could not reset to their
// default action; see uncatch. On Linux there are none.
func alteredSignals() guard.SignalSet { return 0 }
