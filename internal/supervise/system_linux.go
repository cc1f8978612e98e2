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

	"github.com/lockrun/lockrun/internal/guard"
)

// portable means that only what every Unix system offers is used.
const portable = false

// becomeSubreaper makes orphans of the tree children of lockrun, so that none gets out of sight.
func becomeSubreaper() { unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// hasAdopted reports whether this process has any child, and so may have adopted an orphan.
func hasAdopted() bool {
	return unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil) != unix.ECHILD
}

// executable returns a path that runs this program again.
func executable() (string, error) {
	const link = "/proc/self/exe" // works even if an upgrade has replaced the file
	if !missing(link) {
		return link, nil
	}

	const atExecFn = 31 // the path that this process was started with
	vector, _ := unix.Auxv()
	for _, entry := range vector {
		if entry[0] == atExecFn {
			return unix.BytePtrToString(*(**byte)(unsafe.Pointer(&entry[1]))), nil
		}
	}
	return os.Executable()
}

// hostIsBusy reports whether other programs are waiting for a processor right now.
func hostIsBusy() bool {
	const ownThreads = 3 // Go's runtime has just started them

	var average string
	var runnable int
	text, _ := os.ReadFile("/proc/loadavg")
	fmt.Sscanf(string(text), "%s %s %s %d/", &average, &average, &average, &runnable)

	return runnable > runtime.NumCPU()+ownThreads
}

// setForeground gives the terminal to a group, even from the background.
func setForeground(tty, group int) bool {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	mask := guard.Blocked()
	defer guard.SetBlocked(mask)
	mask.Add(unix.SIGTTOU)
	guard.SetBlocked(mask)

	return guard.SetForeground(tty, group)
}

// uncatch gives a signal its default action again, which signal.Reset does not.
func uncatch(sig syscall.Signal) {
	signal.Ignore(sig) // so that a later Notify installs Go's handler anew
	guard.Reset(sig)
}

// alteredSignals are those whose default action lockrun could not get back.
func alteredSignals() guard.SignalSet { return 0 }
