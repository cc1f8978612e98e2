//go:build unix

// Package proctable reads the process table of a Linux host from /proc. On other systems it finds
// no processes.
//
// Do not import os or strings here. Package guard imports this package, and those imports would
// delay guard's init function, which must run before the store client libraries are initialised.
package proctable

import (
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"time"
)

// Process is a snapshot of a process's state.
type Process struct {
	PID, Parent, Group, Session int

	Start time.Duration // start time since boot, a multiple of Tick; used to detect PID reuse
	Dead  bool          // the process is a zombie

	// Hidden is true if /proc does not show the process; see Hides. For a hidden process, the Start
	// field is zero, and the Parent field is set only by functions that scan all of /proc.
	Hidden bool
}

// Tick is the resolution of Process.Start.
const Tick = 10 * time.Millisecond

// Available reports whether /proc is mounted and belongs to this process's PID namespace. PIDs from
// another namespace would identify the wrong processes.
func Available() bool {
	return runtime.GOOS == "linux" && readLink("/proc/self") == strconv.Itoa(syscall.Getpid())
}

// Read returns the process with this pid, if there is one.
func Read(pid int) (Process, bool) {
	var buf [1024]byte
	stat, _ := readFile(pathOf(pid, "stat"), buf[:0])

	if p, ok := parseStat(pid, stat); ok {
		return p, true
	}
	return readHidden(pid)
}

// parseStat parses the contents of /proc/PID/stat.
func parseStat(pid int, stat []byte) (Process, bool) {
	// The command name in parentheses may contain any character, so parse the fields after the last
	// ')'.
	end := len(stat)
	for end > 0 && stat[end-1] != ')' {
		end--
	}
	_, rest := cut(stat[end:], ' ')

	const state, parent, group, session, threads, start = 0, 1, 2, 3, 17, 19
	var fields [start + 1][]byte
	for i := range fields {
		fields[i], rest = cut(rest, ' ')
	}
	if len(fields[start]) == 0 {
		return Process{}, false
	}

	// /proc reports state Z as soon as the main thread has exited. The process is a zombie only if
	// no other thread remains.
	zombie := string(fields[state]) == "Z" && number(fields[threads]) <= 1
	ticks, _ := strconv.ParseInt(string(fields[start]), 10, 64)

	return Process{
		PID:     pid,
		Parent:  number(fields[parent]),
		Group:   number(fields[group]),
		Session: number(fields[session]),
		Start:   time.Duration(ticks) * Tick,
		Dead:    zombie || string(fields[state]) == "X",
	}, true
}

// Living returns all processes that have not exited.
func Living() []Process { return living(all(nil)) }

func living(table []Process) []Process {
	return slices.DeleteFunc(table, func(p Process) bool { return p.Dead })
}

// InGroup returns the members of a process group, including zombies.
func InGroup(group int) []Process {
	return slices.DeleteFunc(all(nil), func(p Process) bool { return p.Group != group })
}

// all returns every process that can be found. If /proc is mounted with hidepid, a hidden process
// is included if it is listed in `known` or has a visible parent.
func all(known []Process) []Process {
	if !Available() {
		return nil
	}

	names := readDir("/proc")
	table := make([]Process, 0, len(names))
	for _, name := range names {
		if name[0] < '1' || name[0] > '9' {
			continue
		}
		if p, ok := Read(number([]byte(name))); ok {
			table = append(table, p)
		}
	}

	if Hides() {
		return withHidden(table, known)
	}
	return table
}

func withHidden(table, known []Process) []Process {
	parents := map[int]int{} // maps PID to parent PID, or to 0 if the parent is unknown
	for _, p := range known {
		parents[p.PID] = 0
	}
	for _, p := range table {
		children, _ := listedChildren(p.PID)
		for _, child := range children {
			parents[child] = p.PID
		}
	}

	for i, p := range table {
		if p.Hidden { // with hidepid=1, /proc lists the process but does not reveal its parent
			table[i].Parent = parents[p.PID]
		}
		delete(parents, p.PID)
	}

	for pid, parent := range parents {
		if p, ok := Read(pid); ok {
			p.Parent = parent
			table = append(table, p)
		}
	}
	return table
}

// Is reports whether p and other are snapshots of the same process. It compares more than the PID,
// because PIDs can be reused.
func (p Process) Is(other Process) bool {
	if p.Hidden || other.Hidden {
		return p.PID == other.PID && p.Group == other.Group && p.Session == other.Session
	}
	return p.PID == other.PID && p.Start == other.Start
}

// Lives reports whether p is still running. It returns false if another process has reused the PID.
func (p Process) Lives() bool {
	now, ok := Read(p.PID)
	return ok && !now.Dead && now.Is(p)
}

// Signal sends sig to p, after checking that the PID has not been reused.
func (p Process) Signal(sig syscall.Signal) error {
	if !p.Lives() {
		return syscall.ESRCH
	}
	return syscall.Kill(p.PID, sig)
}

// Name returns the process's command name, as shown by top(1).
func (p Process) Name() string {
	line, _ := readFile(pathOf(p.PID, "comm"), nil)
	name, _ := cut(line, '\n')
	return string(name)
}

// RunsThisProgram reports whether the process was started from the same file as the caller.
func (p Process) RunsThisProgram() bool {
	program := readLink(pathOf(p.PID, "exe"))
	return program != "" && program == readLink("/proc/self/exe")
}

// Variable returns the value of a variable in the process's initial environment, or "". The call
// can hang while the kernel holds the lock on that process's memory map.
func (p Process) Variable(name string) string {
	var buf [8192]byte
	env, _ := readFile(pathOf(p.PID, "environ"), buf[:0])

	for len(env) > 0 {
		var entry []byte
		entry, env = cut(env, 0)
		if key, value := cut(entry, '='); string(key) == name {
			return string(value)
		}
	}
	return ""
}

// HasVariable is like Variable, but tests for an entry NAME=VALUE, whose value must not be empty.
func (p Process) HasVariable(variable string) bool {
	name, value := cut([]byte(variable), '=')
	return len(value) > 0 && p.Variable(string(name)) == string(value)
}
