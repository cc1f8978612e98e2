package proctable

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// oddName is a process name that could be confused with the fields after the name in
// /proc/PID/stat.
const oddName = "a) Z 1 (b"

// startChild returns a child that waits for input.
func startChild(t *testing.T) Process {
	path := filepath.Join(t.TempDir(), oddName)
	if err := os.Symlink("/bin/sh", path); err != nil {
		t.Fatal(err)
	}

	cmd := &exec.Cmd{Path: path, Args: []string{"sh", "-c", "echo; read x"}, Env: []string{"A=1", "MARK=abc"}}
	cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})

	out.Read(make([]byte, 1))
	p, ok := Read(cmd.Process.Pid)
	if !ok {
		t.Fatal("the child cannot be read")
	}
	return p
}

func TestRead(t *testing.T) {
	p := startChild(t)

	if p.Parent != os.Getpid() || p.Group != syscall.Getpgrp() || p.Dead || p.Name() != oddName {
		t.Errorf("got process %+v with name %q", p, p.Name())
	}
	if !p.HasVariable("MARK=abc") || p.HasVariable("MARK=ab") || p.HasVariable("ARK=abc") {
		t.Error("variables are not compared as a whole")
	}

	p.Start -= Tick
	if err := p.Signal(syscall.SIGKILL); err != syscall.ESRCH {
		t.Errorf("a signal to an earlier process with this pid: %v", err)
	}
}

func TestChildrenWithAndWithoutTheKernelsList(t *testing.T) {
	living, dead := startChild(t), startChild(t)
	dead.Signal(syscall.SIGKILL)
	for dead.Lives() {
		time.Sleep(time.Millisecond)
	}

	defer func(name string) { childrenFile = name }(childrenFile)
	for _, childrenFile = range []string{childrenFile, "missing"} {
		got := Children(os.Getpid())
		if len(got) != 2 || !slices.Contains(got, living.PID) || !slices.Contains(got, dead.PID) {
			t.Errorf("with the file %q: %v, want %d and %d", childrenFile, got, living.PID, dead.PID)
		}
	}
}

// On gVisor, /proc's list of children includes every thread of each child. The test simulates that
// list with a file containing this process's thread IDs.
func TestThreadsAreNotChildren(t *testing.T) {
	threads := readDir("/proc/self/task")
	list := filepath.Join(t.TempDir(), "children")
	if err := os.WriteFile(list, []byte(strings.Join(threads, " ")), 0o600); err != nil {
		t.Fatal(err)
	}

	defer func(name string) { childrenFile = name }(childrenFile)
	childrenFile = "root" + list

	got, exact := ExactChildren(startChild(t).PID)
	if !exact || !slices.Equal(got, []int{os.Getpid()}) {
		t.Errorf("of the threads %v, these count as processes: %v; exact: %v", threads, got, exact)
	}
}

// The tree includes an orphan and a grandchild, and a shell loop keeps changing the lists of
// children.
func TestDescendFindsWhatAScanFinds(t *testing.T) {
	const setSubreaper = 36
	syscall.RawSyscall(syscall.SYS_PRCTL, setSubreaper, 1, 0)
	defer syscall.RawSyscall(syscall.SYS_PRCTL, setSubreaper, 0, 0)

	outsider := startChild(t)
	cmd := exec.Command("sh", "-c", "(sleep 600 &); sh -c 'sleep 600 & wait' & echo; while /bin/true; do :; done")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	out.Read(make([]byte, 1))

	group := cmd.Process.Pid
	defer func() {
		syscall.Kill(-group, syscall.SIGKILL)
		for err := error(nil); err != syscall.ECHILD; {
			_, err = syscall.Wait4(-group, nil, 0, nil)
		}
	}()

	for completed := 0; completed < 20; {
		before := InGroup(group)

		var f Family
		if !f.Descend(os.Getpid(), func(p Process) bool { return p.Group == group }) {
			continue
		}
		completed++

		for _, p := range before {
			if !slices.ContainsFunc(f.Members, p.Is) && p.Lives() {
				t.Fatalf("%+v is not among %+v", p, f.Members)
			}
		}
		if slices.ContainsFunc(f.Members, outsider.Is) {
			t.Fatal("Descend included a child that is not a root")
		}
	}
}

func TestHidepidMountOptions(t *testing.T) {
	const plain = "proc /proc proc rw,relatime 0 0\n"
	with := func(options string) string { return "proc /proc proc rw," + options + " 0 0\n" }

	for mounts, want := range map[string]bool{
		plain:                             false,
		with("hidepid=2"):                 true,
		with("hidepid=noaccess"):          true,
		with("gid=7,hidepid=invisible"):   true,
		with("gid=26,hidepid=invisible"):  false,
		with("gid=26,hidepid=ptraceable"): true,
		plain + with("hidepid=2"):         true,
		with("hidepid=2") + plain:         false,

		plain + "proc /srv/jail/proc proc rw,hidepid=2 0 0\n": false,
	} {
		if got := hidesFrom([]byte(mounts), []int{26, 1000}); got != want {
			t.Errorf("hidesFrom(%q) = %v", mounts, got)
		}
	}
}

func TestHiddenProcessIsKnownUntilItDies(t *testing.T) {
	shown := startChild(t)
	hidden, ok := readHidden(shown.PID)
	if !ok || hidden.Dead || !hidden.Is(shown) {
		t.Fatalf("%+v was read as %+v", shown, hidden)
	}

	other := hidden
	other.Group++
	if err := other.Signal(syscall.SIGKILL); err != syscall.ESRCH {
		t.Errorf("a signal to an earlier process with this pid: %v", err)
	}

	hidden.Signal(syscall.SIGKILL)
	for shown.Lives() {
		time.Sleep(time.Millisecond)
	}
	if zombie, _ := readHidden(shown.PID); !zombie.Dead {
		t.Errorf("a zombie was read as %+v", zombie)
	}
}
