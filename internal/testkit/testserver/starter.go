package testserver

import (
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// startAs starts a command that dies with this process. If this process is root, the command runs
// as the named user.
//
// The kernel sends Pdeathsig when the parent thread exits, not the process (golang/go#27505), so
// all commands are started from one thread that never exits.
func startAs(name string, cmd *exec.Cmd) error {
	who, err := credential(name)
	if err != nil {
		return err
	}
	cmd.SysProcAttr = attributes(who)
	done := make(chan error)
	starter() <- func() { done <- cmd.Start() }
	return <-done
}

// StartCommand starts a command in its own process group. It dies with this process.
func StartCommand(cmd *exec.Cmd) error { return startAs("", cmd) }

var starter = sync.OnceValue(func() chan<- func() {
	c := make(chan func())
	go func() {
		runtime.LockOSThread() // never unlocked: this goroutine never ends
		for start := range c {
			start()
		}
	}()
	return c
})

// runAs is like startAs, but waits for the command. Its error includes all output, because
// some programs print a page of general advice after the cause.
func runAs(name string, argv ...string) error {
	cmd, out := exec.Command(argv[0], argv[1:]...), &strings.Builder{}
	cmd.Stdout, cmd.Stderr, cmd.Dir = out, out, os.TempDir()
	err := startAs(name, cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %s", filepath.Base(argv[0]), err, strings.TrimSpace(out.String()))
	}
	return nil
}

// credential looks up a user. It returns nil if name is empty or we are not root.
func credential(name string) (*syscall.Credential, error) {
	if name == "" || os.Getuid() != 0 {
		return nil, nil
	}
	u, err := user.Lookup(name)
	if err != nil {
		return nil, fmt.Errorf("the server cannot run as root, and its system user does not exist: %w", err)
	}
	uid, _ := strconv.Atoi(u.Uid)
	gid, _ := strconv.Atoi(u.Gid)
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, nil
}

// chownAll changes the owner of dir recursively. It does nothing unless this process is root.
func chownAll(dir, name string) error {
	who, err := credential(name)
	if err != nil || who == nil {
		return err
	}
	return filepath.Walk(dir, func(path string, _ os.FileInfo, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(path, int(who.Uid), int(who.Gid))
	})
}
