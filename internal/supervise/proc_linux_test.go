package supervise

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// marked are the living processes whose environment has this owner; a zombie is not alive.
func marked(owner string) (pids []int) {
	for _, p := range lookAround() {
		env, _ := os.ReadFile("/proc/" + strconv.Itoa(p.pid) + "/environ")
		if strings.Contains(string(env), "LOCKRUN_OWNER="+owner+"\x00") {
			pids = append(pids, p.pid)
		}
	}
	return pids
}

// named are the living processes with this as one of their arguments.
func named(argument string) (pids []int) {
	for _, p := range lookAround() {
		line, _ := os.ReadFile("/proc/" + strconv.Itoa(p.pid) + "/cmdline")
		for a := range strings.SplitSeq(string(line), "\x00") {
			if a == argument {
				pids = append(pids, p.pid)
			}
		}
	}
	return pids
}

func alive(pid int) bool {
	_, ok := look(pid)
	return ok
}

// guardOf finds the guard of a runner; 0 while there is none.
func guardOf(pid int) int {
	for _, p := range lookAround() {
		comm, _ := os.ReadFile("/proc/" + strconv.Itoa(p.pid) + "/comm")
		if p.ppid == pid && strings.TrimSpace(string(comm)) == guardName {
			return p.pid
		}
	}
	return 0
}

func awaitGuard(t *testing.T, pid int) (guard int) {
	t.Helper()
	needsGuard(t)
	eventually(t, "there is a guard", func() bool {
		guard = guardOf(pid)
		return guard != 0
	})
	return guard
}

// replaceGuard kills the guard of a runner, and waits for the next one.
func replaceGuard(t *testing.T, pid int) {
	t.Helper()
	old := awaitGuard(t, pid)
	syscall.Kill(old, syscall.SIGKILL)
	eventually(t, "there is another guard", func() bool { return !alive(old) && guardOf(pid) != 0 })
}

func awaitDead(t *testing.T, pids map[string]int) {
	t.Helper()
	for name, pid := range pids {
		eventually(t, name+" is dead", func() bool { return !alive(pid) })
	}
}

// statFields returns the fields of /proc/PID/stat that follow the name.
func statFields(pid int) []string {
	text := contents("/proc/" + strconv.Itoa(pid) + "/stat")
	return strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
}

// statusLine is one line of /proc/PID/status or of a copy of it.
func statusLine(text, name string) string {
	for line := range strings.Lines(text) {
		if v, ok := strings.CutPrefix(line, name+":"); ok {
			return strings.TrimSpace(v)
		}
	}
	return ""
}

func statusOf(pid int, name string) string {
	return statusLine(contents("/proc/"+strconv.Itoa(pid)+"/status"), name)
}

// awaitChild finds the command, by its parent.
func awaitChild(t *testing.T, parent int) (child int) {
	t.Helper()
	eventually(t, "the command runs", func() bool {
		for _, p := range lookAround() {
			if p.ppid == parent && p.pid != guardOf(parent) {
				child = p.pid
			}
		}
		return child != 0
	})
	return child
}

func needsGuard(t *testing.T) {
	t.Helper()
	if !guarded {
		t.Skip("this build has no guard")
	}
}

// If unrelated processes counted as descendants, a stop would kill the whole host.
func TestStrangersAreNotDescendants(t *testing.T) {
	for name, tree := range map[string]*Tree{
		"no guard": {self: os.Getpid(), ownGroup: syscall.Getpgrp()},
		"a guard":  {self: os.Getpid(), ownGroup: syscall.Getpgrp(), guard: guard{pid: 1 << 30}},
	} {
		parents := map[int]int{}
		for _, p := range lookAround() {
			parents[p.pid] = p.ppid
		}
		for _, p := range tree.descendants() {
			pid := p.pid
			for pid > 1 && pid != os.Getpid() {
				pid = parents[pid]
			}
			if pid != os.Getpid() {
				t.Fatalf("%s: process %d, whose parent is %d, is none of ours", name, p.pid, p.ppid)
			}
		}
	}
}
