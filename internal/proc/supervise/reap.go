//go:build unix

package supervise

import (
	"fmt"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// reap collects the wait statuses of the command and the guard, without blocking. It waits for
// specific PIDs, because wait4(-1) could steal the status of a process that os/exec started.
func (t *Tree) reap() {
	if !t.ended {
		t.reapCommand()
	}
	if t.guard.pid != 0 {
		var st syscall.WaitStatus
		if pid, _ := wait4(t.guard.pid, &st, unix.WNOHANG); pid == t.guard.pid {
			t.replaceGuard(st)
		}
	}
}

func (t *Tree) reapCommand() {
	for {
		var st syscall.WaitStatus
		pid, err := wait4(t.pid, &st, unix.WNOHANG|unix.WUNTRACED|unix.WCONTINUED)
		if err != nil || pid != t.pid {
			return
		}

		switch what, sig := changeOf(runtime.GOOS, st); what {
		case childStopped:
			t.stopped = true
			t.onStop(sig)
		case childContinued:
			t.stopped = false
		case childEnded:
			t.ended, t.endedAt, t.status = true, boottime.Now(), st
			if t.cause == CauseNone && t.tty.interrupted(exitCode(st)) {
				t.cause = CauseSignal
			}
			return
		}
	}
}

// orphans reaps exited processes that were reparented to lockrun, and returns the PIDs of the job's
// orphans that are still alive. It skips children in lockrun's own process group, which are not
// part of the job.
func (t *Tree) orphans() []int {
	if !t.seesProcesses {
		return nil
	}

	for {
		var living []int
		reaped := false // if true, list again: the reaped process's children were reparented to lockrun
		for _, pid := range proctable.Children(t.self) {
			isCommand := pid == t.pid && !t.ended
			if isCommand || pid == t.guard.pid {
				continue
			}

			group, err := unix.Getpgid(pid)
			if err != nil || group == t.ownGroup {
				continue
			}

			if got, _ := wait4(pid, nil, unix.WNOHANG); got == pid {
				reaped = true
			} else if !t.daemons.Has(group) {
				living = append(living, pid)
			}
		}
		if !reaped {
			return living
		}
	}
}

func wait4(pid int, st *syscall.WaitStatus, options int) (int, error) {
	for {
		got, err := syscall.Wait4(pid, st, options, nil)
		if err != unix.EINTR {
			return got, err
		}
	}
}

func plural(n int) string {
	if n == 1 {
		return "a process"
	}
	return fmt.Sprintf("%d processes", n)
}
