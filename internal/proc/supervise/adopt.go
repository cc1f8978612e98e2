//go:build unix

package supervise

import (
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
)

// adopts makes this process a subreaper, so that its orphaned descendants are reparented to it
// instead of to init, and reports whether the kernel allowed the change.
var adopts = sync.OnceValue(becomeSubreaper)

// seesAll reports whether lockrun can find every process of a job. lockrun must be a subreaper, so
// that it inherits the job's orphans, and /proc must list all processes and their children.
func seesAll() bool { return adopts() && guard.SeesAll() }

// Adopt makes this process a subreaper, so that it inherits orphaned descendants, and returns the
// attributes with which to start a child. It is for helper processes that run a single command,
// such as a hook, without a guard (watchdog) process or a terminal.
//
// The calling goroutine must start the child and outlive it, because the child's parent-death
// signal is tied to that goroutine's OS thread.
func Adopt() *syscall.SysProcAttr {
	adopts()
	runtime.LockOSThread()
	return childAttr()
}

// ReapAdopted reaps all children of this process, including adopted orphans, and waits until the
// process group led by child is empty. It returns the exit code of child.
func ReapAdopted(child int) (code int) {
	for {
		var st syscall.WaitStatus
		pid, err := wait4(-1, &st, 0)
		if err != nil {
			break
		}
		if pid == child {
			code = exitCode(st)
		}
	}

	for !adopts() && groupLives(child) {
		time.Sleep(groupPoll)
	}
	return code
}

// KillAdopted sends SIGKILL to the process group led by child and to every other descendant of this
// process.
func KillAdopted(child int) {
	syscall.Kill(-child, syscall.SIGKILL)

	self := os.Getpid()
	for _, p := range proctable.Trees(func(p proctable.Process) bool { return p.Parent == self }) {
		p.Signal(syscall.SIGKILL)
	}
}
