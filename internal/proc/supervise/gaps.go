//go:build unix

package supervise

import (
	"fmt"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
)

// Gap describes a process supervision guarantee that lockrun cannot provide on this system.
type Gap struct {
	What   string // what is not protected, in one sentence
	Remedy string // how to fix it
}

// abilities records which kernel features are available to lockrun.
type abilities struct {
	linux       bool
	proc        bool // /proc shows the processes of our PID namespace
	hides       bool // /proc hides some processes (hidepid)
	subreaper   bool
	deathSignal bool
}

// Unprotected lists the process supervision guarantees that lockrun cannot provide on this system,
// for example because /proc hides some processes.
func Unprotected() []Gap {
	return abilities{
		linux:       !portable,
		proc:        guard.SeesProcesses(),
		hides:       proctable.HidesFromUs(),
		subreaper:   allowsSubreaper(),
		deathSignal: hasDeathSignal(),
	}.gaps()
}

func (a abilities) gaps() (gaps []Gap) {
	const (
		blind     = "lockrun cannot find processes that leave the command's process group"
		useLinux  = "run the job on Linux if you need this protection"
		allowCall = "allow prctl(2) in the sandbox, or upgrade the emulator"
	)
	add := func(missing bool, what, remedy string) {
		if missing {
			gaps = append(gaps, Gap{What: what, Remedy: remedy})
		}
	}

	if !a.linux {
		add(true, "on this system "+blind, useLinux)
		add(!a.deathSignal, "on this system the command survives if lockrun and its guard process are both killed", useLinux)
		return gaps
	}

	add(!a.proc, "/proc is not mounted, or belongs to another PID namespace, so "+blind,
		"mount /proc in this PID namespace (for example, with unshare --mount-proc)")
	add(a.proc && a.hides, "/proc is mounted with hidepid, so lockrun's guard process may miss hidden processes outside the command's process group",
		"add this user to the group set by the gid= mount option of /proc")
	add(!a.subreaper, "the kernel does not let lockrun become a subreaper, so lockrun may miss orphaned processes that leave the command's process group",
		allowCall)
	add(!a.deathSignal, "the kernel does not allow a parent-death signal, so the command survives if lockrun and its guard process are both killed",
		allowCall)
	return gaps
}

// TryGuard tests whether a guard (watchdog) process can be started, and then kills the test
// process. It returns nil on success, and otherwise a single Gap that describes the problem.
func TryGuard() []Gap {
	g, err := startGuard(nil)
	if err == nil {
		err = g.awaitReady()
		g.discard()
	}
	if err == nil {
		return nil
	}

	return []Gap{{
		What:   fmt.Sprintf(unguarded, err),
		Remedy: "raise the limits on processes and open files, and allow socketpair(2)",
	}}
}
