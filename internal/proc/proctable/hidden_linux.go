package proctable

import (
	"slices"
	"sync"
	"syscall"
	"unsafe"
)

// Hides reports whether /proc is mounted with hidepid. That option hides other users' processes. It
// also hides the current user's non-dumpable processes, such as ssh-agent, although those can still
// be signalled.
var Hides = sync.OnceValue(func() bool {
	mounts, _ := readFile("/proc/self/mounts", nil)
	groups, _ := syscall.Getgroups()
	return hidesFrom(mounts, append(groups, syscall.Getegid()))
})

// HidesFromUs reports whether the hidepid option of /proc hides processes from this process. Unlike
// Hides, it returns false if this process has CAP_SYS_PTRACE, which bypasses hidepid.
func HidesFromUs() bool {
	const version3, mayDebugAll = 0x20080522, 1 << 19 // CAP_SYS_PTRACE

	header := struct{ version, pid uint32 }{version: version3}
	var sets [2]struct{ effective, _, _ uint32 }
	syscall.RawSyscall(syscall.SYS_CAPGET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(&sets)), 0)

	return sets[0].effective&mayDebugAll == 0 && Hides()
}

// hidesFrom parses mounts, the contents of /proc/self/mounts, and reports whether hidepid applies
// to a user with the given group IDs.
func hidesFrom(mounts []byte, groups []int) (hides bool) {
	for len(mounts) > 0 {
		var line []byte
		line, mounts = cut(mounts, '\n')

		const point, options = 1, 3
		var fields [options + 1][]byte
		for i := range fields {
			fields[i], line = cut(line, ' ')
		}

		if string(fields[point]) == "/proc" { // a later mount covers an earlier one
			hides = optionsHide(fields[options], groups)
		}
	}
	return hides
}

func optionsHide(options []byte, groups []int) bool {
	mode, exempt := "", 0
	for len(options) > 0 {
		var option []byte
		option, options = cut(options, ',')

		switch name, value := cut(option, '='); string(name) {
		case "hidepid":
			mode = string(value)
		case "gid":
			exempt = number(value)
		}
	}

	return mode == "ptraceable" || (mode != "" && !slices.Contains(groups, exempt))
}

// readHidden uses system calls to get the process group, session and state of a process that /proc
// does not show.
func readHidden(pid int) (Process, bool) {
	group, err := syscall.Getpgid(pid)
	if pid <= 0 || err != nil || !Available() {
		return Process{}, false
	}

	session, _, _ := syscall.RawSyscall(syscall.SYS_GETSID, uintptr(pid), 0, 0)
	return Process{PID: pid, Group: group, Session: int(session), Hidden: true, Dead: hasExited(pid)}, true
}

// hasExited reports whether the process has exited, even if it is still a zombie. Before Linux 5.3,
// which added pidfd_open, zombies are reported as alive.
func hasExited(pid int) bool {
	const sysPidfdOpen, pollIn = 434, 1

	fd, _, errno := syscall.RawSyscall(sysPidfdOpen, uintptr(pid), 0, 0)
	if errno != 0 {
		return errno == syscall.ESRCH
	}
	defer syscall.Close(int(fd))

	request := struct {
		fd        int32
		events, _ int16
	}{fd: int32(fd), events: pollIn}
	var noWait syscall.Timespec

	n, _, _ := syscall.RawSyscall6(syscall.SYS_PPOLL,
		uintptr(unsafe.Pointer(&request)), 1, uintptr(unsafe.Pointer(&noWait)), 0, 0, 0)
	return n == 1
}
