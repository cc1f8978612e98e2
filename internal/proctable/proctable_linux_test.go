package proctable

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"
)

// oddName looks like the fields that follow it in /proc/PID/stat.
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
		t.Errorf("%+v is called %q", p, p.Name())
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
