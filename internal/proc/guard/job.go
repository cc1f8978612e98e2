//go:build unix

package guard

import (
	"slices"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/proc/proctable"
)

const (
	highestPriority = -20
	ownerVariable   = "LOCKRUN_OWNER"

	// groupPatience is how long a killed group is waited for if /proc does not show it. Zombies that nobody reaps count as its
	// members, so it may never end.
	groupPatience = 250 * time.Millisecond
)

// SeesProcesses reports whether processes can be found outside the command's group.
func SeesProcesses() bool { return hasProc && proctable.Available() }

// Mark returns the variable that the processes of this owner's job inherit; "" if there is no owner.
func Mark(owner string) string {
	if owner == "" {
		return ""
	}
	return ownerVariable + "=" + owner
}

// SeesAll reports whether the job's processes can be followed from lockrun down, provided that lockrun adopts orphans. Only
// then can the guard prove that a job is gone.
func SeesAll() bool { return hasProc && proctable.SeesAll() }

// job is the job's processes, as far as the guard knows them.
type job struct {
	Assignment
	orphaned bool // lockrun has died
	family   proctable.Family
	struckAt time.Duration
}

func (j *job) seesAll() bool { return j.Adopts && SeesAll() }

// scan finds the members by group and by ancestry. Those of the last scan stay members, even if their parents have died.
// While lockrun lives, all of them descend from it, and the other processes of the host need not be read.
func (j *job) scan() {
	j.Daemons.DropUnused()

	if j.orphaned || !j.seesAll() {
		j.scanHost("")
		return
	}

	began := boottime.Now()
	complete := j.family.Descend(j.Lockrun, j.isRoot)

	if complete && syscall.Getppid() == j.Lockrun { // lockrun has adopted every orphan until now
		j.Surveyed = began
	}
}

// scanHost reads all processes of the host. It also takes those that have this variable, unless it is empty.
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

// isRoot reports whether a process is the job's, whatever its ancestors are.
func (j *job) isRoot(p proctable.Process) bool {
	inGroup := j.Command != 0 && (p.PID == j.Command || p.Group == j.Command)
	adopted := !j.orphaned && p.Parent == j.Lockrun && p.Group != j.LockrunGroup && !j.Daemons.Has(p.Group)

	return (inGroup || adopted) && !j.spares(p)
}

// spares reports whether a process is init, lockrun or the guard itself.
func (j *job) spares(p proctable.Process) bool {
	return p.PID == 1 || p.PID == j.Lockrun || p.PID == syscall.Getpid()
}

// commandEnded takes the last chance to find members by their group. Without /proc the group is all there is, and its
// number is safe while it has members.
func (j *job) commandEnded() {
	if SeesProcesses() {
		j.scan()
		j.Command = 0
	}
}

// strike kills what it can find without reading environments, which might hang.
//
// It stops the processes first: a dead parent no longer leads to its children, and a stopped tree cannot grow during
// the scan. It starts with the known members, because on a busy host a scan takes longer than the lease has left.
func (j *job) strike() {
	j.signal(syscall.SIGSTOP)
	j.scan()
	j.signal(syscall.SIGKILL)
	j.struckAt = boottime.Now()

	if j.Command != 0 {
		syscall.Setpriority(syscall.PRIO_PGRP, j.Command, highestPriority) // exiting needs processor time too
	}
}

// killRest kills what is left, and reports whether there was anything.
func (j *job) killRest() bool {
	if j.Command != 0 && syscall.Kill(-j.Command, syscall.SIGKILL) == syscall.ESRCH {
		j.Command = 0
	}
	groupLeft := j.Command != 0 && boottime.Now() < j.struckAt+groupPatience
	if !SeesProcesses() {
		return groupLeft
	}

	j.scanHost(Mark(j.Owner))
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

// isGuard recognises the guard of a lockrun inside the job. It is spared, because only it can find the processes with
// the inner owner's mark. The name is not enough, since any process can take it.
func isGuard(p proctable.Process) bool { return p.Name() == Name && p.RunsThisProgram() }

// returnTerminal gives the terminal back for a dead lockrun. The foreground may be any group of the job, or one that no
// longer exists.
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
