//go:build unix

package supervise

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
)

// groupLives reports whether a process group has a member, after reaping those that are our children. Its leader must
// have been reaped. After a no, the number may be reused.
func groupLives(group int) bool {
	for pid := 1; pid > 0; {
		pid, _ = wait4(-group, nil, unix.WNOHANG)
	}

	if unix.Kill(-group, 0) == unix.ESRCH {
		return false
	}
	return adopts() || !onlyZombies(group)
}

// AwaitFilters gives the processes that were left in the command's group a moment to finish. Call it after Wait.
func (t *Tree) AwaitFilters() {
	for t.left > 0 && groupLives(t.pid) && boottime.Now() < t.endedAt+filterTime {
		time.Sleep(groupPoll)
	}
}

// onlyZombies is for a container whose init does not reap. Two scans must agree, because one alone could miss a process
// that forks and exits.
func onlyZombies(group int) bool {
	if !guard.SeesProcesses() || proctable.Hides() {
		return false
	}

	members := proctable.InGroup(group)
	lives := func(p proctable.Process) bool { return !p.Dead }
	return len(members) > 0 && !slices.ContainsFunc(members, lives) && slices.Equal(members, proctable.InGroup(group))
}
