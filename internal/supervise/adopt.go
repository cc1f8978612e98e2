//go:build unix

package supervise

import (
	"os"
	"runtime"
	"syscall"
)

// Adopt is for a helper process that runs one child without a guard or a terminal. It makes this process inherit the child's
// orphans, and returns the attributes to start the child with. The calling goroutine must start the child and outlive it.
func Adopt() *syscall.SysProcAttr {
	Spread()
	becomeSubreaper()
	runtime.LockOSThread()
	return childAttr()
}

// ReapAdopted waits until this process has no children, and returns the exit code of the given one.
func ReapAdopted(child int) (code int) {
	for {
		var st syscall.WaitStatus
		pid, err := wait4(-1, &st, 0)
		if err != nil {
			return code
		}
		if pid == child {
			code = exitCode(st)
		}
	}
}

// KillAdopted kills the child's group and every other descendant of this process.
func KillAdopted(child int) {
	syscall.Kill(-child, syscall.SIGKILL)
	for _, p := range (&Tree{self: os.Getpid(), ownGroup: -1}).descendants() {
		p.signal(syscall.SIGKILL)
	}
}
