package supervise

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func procFile(pid int, name string) string { return fmt.Sprintf("/proc/%d/%s", pid, name) }

func alive(pid int) bool {
	p, ok := proctable.Read(pid)
	return ok && !p.Dead
}

// killAllIn kills the processes whose working directory is dir, and returns their number.
func killAllIn(dir string) (n int) {
	for _, p := range proctable.Living() {
		if cwd, _ := os.Readlink(procFile(p.PID, "cwd")); cwd == dir {
			p.Signal(unix.SIGKILL)
			n++
		}
	}
	return n
}

// statFields returns the fields of /proc/PID/stat that follow the name.
func statFields(pid int) []string {
	text := contents(procFile(pid, "stat"))
	return strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
}

// statusOf returns the first word of a line of /proc/PID/status.
func statusOf(pid int, name string) (word string) {
	_, rest, _ := strings.Cut("\n"+contents(procFile(pid, "status")), "\n"+name+":")
	fmt.Sscan(rest, &word)
	return word
}

func stateOf(pid int) string { return statusOf(pid, "State") }

// pid waits until the named file contains a PID, and returns the PID. The methods below identify
// each process by the name of its PID file.
func (s *stage) pid(name string) int {
	s.t.Helper()
	s.awaitFile(name, "\n")
	return testutil.Must(strconv.Atoi(strings.TrimSpace(s.read(name))))
}

func (s *stage) signal(name string, sig syscall.Signal) { syscall.Kill(s.pid(name), sig) }

func (s *stage) awaitState(name, state string) {
	s.t.Helper()
	s.eventually(name+" is in state "+state, func() bool { return stateOf(s.pid(name)) == state })
}

// awaitSleep waits until each process has become "sleep 600". By then it has its final session,
// environment and signal handlers.
func (s *stage) awaitSleep(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.eventually(name+" sleeps", func() bool {
			_, args, _ := strings.Cut(contents(procFile(s.pid(name), "cmdline")), "\x00")
			return args == "600\x00"
		})
	}
}

func (s *stage) awaitDead(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.eventually(name+" is dead", func() bool { return !alive(s.pid(name)) })
	}
}

func (s *stage) wantDead(names ...string) {
	s.t.Helper()
	for _, name := range names {
		if alive(s.pid(name)) {
			s.t.Errorf("%s is still alive", name)
		}
	}
}

// findGuard waits until the given lockrun process has a guard, writes the guard's PID to the file
// "guard", and returns the PID.
func (s *stage) findGuard(of string) int {
	s.t.Helper()
	parent := s.pid(of)
	s.eventually("there is a guard", func() bool {
		for _, p := range proctable.Living() {
			if p.Parent == parent && contents(procFile(p.PID, "cmdline")) == guard.Name+"\x00" {
				s.write("guard", fmt.Sprintln(p.PID))
				return true
			}
		}
		return false
	})
	return s.pid("guard")
}

func (s *stage) killGuard() {
	s.t.Helper()
	syscall.Kill(s.findGuard("lockrun"), syscall.SIGKILL)
	s.awaitDead("guard")
}

// awaitScan waits until the given lockrun's guard has woken up, scanned the job's processes, and
// gone back to sleep.
func (s *stage) awaitScan(of string) {
	s.t.Helper()
	pid := s.findGuard(of)
	polling := func() bool {
		return strings.HasPrefix(contents(procFile(pid, "syscall")), fmt.Sprint(unix.SYS_PPOLL, " "))
	}
	reads := func() string { return contents(procFile(pid, fmt.Sprintf("task/%d/io", pid))) }

	s.eventually("the guard blocks in ppoll", polling)
	before := reads()
	s.eventually("the guard scans", func() bool { return portable || reads() != before })
	s.eventually("the guard blocks in ppoll again", polling)
}

// awaitRounds waits until the guard's I/O counters have changed n times, which shows that the guard
// is still scanning /proc for the killed job's processes.
func (s *stage) awaitRounds(n int) {
	s.t.Helper()
	reads := func() string { return contents(procFile(s.pid("guard"), "io")) }

	for range n {
		before := reads()
		s.eventually("the guard scans again", func() bool { return reads() != before || !alive(s.pid("guard")) })
	}
}
