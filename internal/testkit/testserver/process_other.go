//go:build !linux

package testserver

import "syscall"

// attributes gives a server its own process group. On these systems, the server survives if this
// process is killed.
func attributes(user *syscall.Credential) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Credential: user}
}

// stopped assumes that SIGSTOP has taken effect.
func stopped(int) error { return nil }
