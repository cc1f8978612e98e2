//go:build unix

package guard

import (
	"slices"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

const (
	highestPriority = -20
	ownerVariable   = "LOCKRUN_OWNER"

	// groupExitTimeout limits the wait for a killed process group whose members are not visible in
	// /proc. The group might never become empty, because unreaped zombies still count as members.
	groupExitTimeout = 250 * time.Millisecond
)

// SeesProcesses reports whether /proc is usable. Without /proc, lockrun cannot find processes that
// have left the command's process group.
func SeesProcesses() bool { return hasProc && proctable.Available() }

// OwnerEnv returns the environment entry "LOCKRUN_OWNER=owner", which a job's processes inherit and
// can be identified by. It returns "" if owner is empty.
func OwnerEnv(owner string) string {
	if owner == "" {
		return ""
	}
	return ownerVariable + "=" + owner
}

// SeesAll reports whether /proc shows every process and lists the children of each. The guard can
// confirm that all of a job's processes are dead only if SeesAll is true and lockrun is a
// subreaper, which inherits the job's orphans.
func SeesAll() bool { return hasProc && proctable.SeesAll() }

// job tracks the processes that the guard has identified as part of the job.
type job struct {
	Assignment
	orphaned bool // lockrun has died
	family   proctable.Family
	killedAt time.Duration
}

func (j *job) seesAll() bool { return j.Adopts && SeesAll() }

// scan updates j.family with the job's processes, identified by process group and ancestry.
// Processes found by the previous scan remain members even if their parents have died.
//
// While lockrun is alive and is a subreaper, all job processes descend from it, so scan reads only
// lockrun's descendants instead of every process on the host.
func (j *job) scan() {
	j.Daemons.DropUnused()

	if j.orphaned || !j.seesAll() {
		j.scanHost("")
		return
	}

	began := boottime.Now()
	complete := j.family.Descend(j.Lockrun, j.isRoot)

	if complete && syscall.Getppid() == j.Lockrun { // lockrun is still alive, so no orphan escaped the scan
		j.Surveyed = began
	}
}

// scanHost updates j.family by reading every process on the host. If variable (NAME=VALUE) is not
// empty, processes that have it in their environment also count as part of the job.
func (j *job) scanHost(variable string) {
	if !SeesProcesses() {
		return
	}

	j.family.Scan(func(p proctable.Process) bool {
		if j.isRoot(p) {
			return true
		}
		return variable != "" && !j.spares(p) && p.HasVariable(variable)
	})
}

// isRoot reports whether p belongs to the job directly: p is the command, is in the command's
// process group, or is an orphan of the job that was reparented to lockrun.
func (j *job) isRoot(p proctable.Process) bool {
	inGroup := j.Command != 0 && (p.PID == j.Command || p.Group == j.Command)
	adopted := !j.orphaned && p.Parent == j.Lockrun && p.Group != j.LockrunGroup && !j.Daemons.Has(p.Group)

	return (inGroup || adopted) && !j.spares(p)
}

// spares reports whether p must never be killed, because it is init, lockrun or this guard process.
func (j *job) spares(p proctable.Process) bool {
	return p.PID == 1 || p.PID == j.Lockrun || p.PID == syscall.Getpid()
}

// commandEnded is called after the command has been reaped. It scans the command's process group
// one last time, and then forgets the group ID, which the kernel may reuse once the group is empty.
//
// Without /proc the ID is kept, because it is the only way to signal the job's remaining processes.
// The kernel does not reuse the ID while the group has members.
func (j *job) commandEnded() {
	if SeesProcesses() {
		j.scan()
		j.Command = 0
	}
}

// stopAndKill kills all job processes that it can find without reading /proc/PID/environ, because
// that read can hang.
//
// The order is SIGSTOP, scan, SIGKILL. Stopping the known processes first keeps them from forking,
// and from running past the lease's expiry if the scan is slow. Killing comes last because the
// scan cannot trace children through a dead parent.
func (j *job) stopAndKill() {
	j.signal(syscall.SIGSTOP)
	j.scan()
	j.signal(syscall.SIGKILL)
	j.killedAt = boottime.Now()

	if j.Command != 0 {
		syscall.Setpriority(syscall.PRIO_PGRP, j.Command, highestPriority) // killed processes need CPU time to exit
	}
}

// killRest sends SIGKILL to the job's remaining processes, and reports whether it found any.
func (j *job) killRest() bool {
	if j.Command != 0 && syscall.Kill(-j.Command, syscall.SIGKILL) == syscall.ESRCH {
		j.Command = 0
	}
	groupLeft := j.Command != 0 && boottime.Now() < j.killedAt+groupExitTimeout
	if !SeesProcesses() {
		return groupLeft
	}

	j.scanHost(OwnerEnv(j.Owner))
	j.signal(syscall.SIGKILL)
	return len(j.family.Members) > 0 || (groupLeft && proctable.Hides())
}

func (j *job) signal(sig syscall.Signal) {
	if j.Command != 0 {
		syscall.Kill(-j.Command, sig)
	}

	for _, p := range j.family.Members {
		if !isGuard(p) {
			p.Signal(sig)
		}
	}
}

// isGuard reports whether p is the guard process of another lockrun, such as a lockrun nested
// inside the job. A nested guard must not be killed, because only that guard can find the processes
// with the nested run's LOCKRUN_OWNER. The executable is checked too, because any process can
// change its name.
func isGuard(p proctable.Process) bool { return p.Name() == Name && p.RunsThisProgram() }

// returnTerminal moves lockrun's process group back to the terminal's foreground after lockrun has
// died. It does so only if the current foreground group belongs to the job or no longer exists.
func (j *job) returnTerminal() {
	tty, err := syscall.Open("/dev/tty", syscall.O_RDWR|syscall.O_CLOEXEC|syscall.O_NOCTTY, 0)
	if err != nil {
		return
	}
	defer syscall.Close(tty)

	group := Foreground(tty)
	if group <= 0 {
		return
	}

	inGroup := func(p proctable.Process) bool { return p.Group == group }
	ofJob := group == j.Command || slices.ContainsFunc(j.family.Members, inGroup)
	if ofJob || syscall.Kill(-group, 0) == syscall.ESRCH {
		SetForeground(tty, j.LockrunGroup)
	}
}
