//go:build (freebsd || linux) && !portable

package supervise

import "syscall"

// childAttr has the kernel kill the command, though not what it started, when lockrun dies.
func childAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
