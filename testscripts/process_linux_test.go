package testscripts

import (
	"syscall"

	"golang.org/x/sys/unix"
)

func becomeSubreaper() error { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

func killedWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }

// containedIn starts a process as PID 1 of a new PID namespace, with root as its root directory.
func containedIn(root string, user *syscall.Credential) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Chroot: root, Cloneflags: syscall.CLONE_NEWPID, Credential: user}
}
