package supervise

import (
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

func threadID() int { return unix.Gettid() }

// becomeSubreaper makes orphans of the tree children of lockrun, so that none gets out of sight.
func becomeSubreaper() { unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// countLeft counts the descendants that outlive the command. We are a subreaper, so without children we have no descendants. A
// scan of /proc alone could miss a process that forks and exits during the scan.
func (t *Tree) countLeft() int {
	if !procIsOurs() {
		return t.countBlind()
	}
	if len(t.orphans()) == 0 {
		return 0
	}
	return max(1, len(t.descendants()))
}

// countBlind works without /proc. It dismisses the guard, so that any remaining child belongs to the job.
func (t *Tree) countBlind() int {
	t.dismissGuard()
	t.Close()
	for pid := 1; pid > 0; {
		pid, _ = wait4(-t.pid, nil, unix.WNOHANG)
	}
	if unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil) == unix.ECHILD {
		return 0
	}
	return 1
}

// children lists our children, including zombies. The command and the guard belong to the thread that started them, and
// orphans to the main thread. The kernel's list is complete unless a child is being reaped, which only we do.
func (t *Tree) children() []int {
	list := childrenOf(nil, t.self)
	if t.thread != t.self {
		list = childrenOf(list, t.thread)
	}
	return list
}

func childrenOf(list []int, thread int) []int {
	fd, err := unix.Open("/proc/self/task/"+strconv.Itoa(thread)+"/children", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return list
	}
	defer unix.Close(fd)
	var buf [4096]byte
	n, _ := unix.Read(fd, buf[:])
	for f := range strings.FieldsSeq(string(buf[:max(n, 0)])) {
		pid, _ := strconv.Atoi(f)
		list = append(list, pid)
	}
	return list
}

// descendants are the living processes of the tree, the command included.
func (t *Tree) descendants() (list []proc) {
	all, in := lookAround(), map[int]bool{t.self: true}
	for grew := true; grew; {
		grew = false
		for _, p := range all {
			// Children in lockrun's own group were started by lockrun, or before it; they are not part of the job.
			if in[p.pid] || !in[p.ppid] || p.pid == t.guard.pid || p.ppid == t.self && p.pgrp == t.ownGroup {
				continue
			}
			in[p.pid], grew = true, true
			list = append(list, p)
		}
	}
	return list
}

// proc is a process as /proc shows it.
type proc struct {
	pid, ppid, pgrp int
	start           string // in clock ticks after boot
}

// procIsOurs reports whether /proc belongs to our PID namespace. After unshare --pid without --mount-proc, its pids are
// useless.
func procIsOurs() bool {
	self, err := os.Readlink("/proc/self")
	return err == nil && self == strconv.Itoa(os.Getpid())
}

// lookAround reads all living processes.
func lookAround() (list []proc) {
	if !procIsOurs() {
		return nil
	}
	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1)
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			if p, ok := look(pid); ok {
				list = append(list, p)
			}
		}
	}
	return list
}

// look reads one process, and returns false if it is gone or a zombie. The state is that of the main thread, so a "zombie"
// with other threads is still alive.
func look(pid int) (proc, bool) {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	f := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:])) // the name may hold anything
	if err != nil || len(f) < 20 || f[0] == "X" || f[0] == "Z" && f[17] == "1" {
		return proc{}, false
	}
	p := proc{pid: pid, start: f[19]}
	p.ppid, _ = strconv.Atoi(f[1])
	p.pgrp, _ = strconv.Atoi(f[2])
	return p, true
}

// signal checks first that the pid has not been reused.
func (p proc) signal(sig syscall.Signal) error {
	if again, ok := look(p.pid); ok && again.start == p.start {
		return unix.Kill(p.pid, sig)
	}
	return unix.ESRCH
}
