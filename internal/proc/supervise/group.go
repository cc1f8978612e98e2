//go:build unix

package supervise

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// groupLives reaps any exited children in the process group, and reports whether the group still
// has members. The caller must already have reaped the group leader. Once groupLives has returned
// false, the kernel may reuse the group ID.
func groupLives(group int) bool {
	for pid := 1; pid > 0; {
		pid, _ = wait4(-group, nil, unix.WNOHANG)
	}

	if unix.Kill(-group, 0) == unix.ESRCH {
		return false
	}
	return adopts() || !onlyZombies(group)
}

// AwaitFilters waits briefly for processes that remain in the command's process group, so that an
// output filter such as tee can finish writing. Call it after Wait.
func (t *Tree) AwaitFilters() {
	for t.left > 0 && groupLives(t.pid) && boottime.Now() < t.endedAt+filterTime {
		time.Sleep(groupPoll)
	}
}

// onlyZombies reports whether all members of the process group are zombies, as happens in a
// container whose init does not reap orphans. It requires two identical scans, because a single
// scan can miss a process that forks and then exits.
func onlyZombies(group int) bool {
	if !guard.SeesProcesses() || proctable.Hides() {
		return false
	}

	members := proctable.InGroup(group)
	lives := func(p proctable.Process) bool { return !p.Dead }
	return len(members) > 0 && !slices.ContainsFunc(members, lives) && slices.Equal(members, proctable.InGroup(group))
}
