//go:build (freebsd || linux) && !portable

package supervise

import "syscall"

// childAttr gives the command its own process group and a parent-death signal, so that the kernel
// kills the command (but not its descendants) when lockrun dies. The signal is omitted on kernels
// that reject it, because starting the command would fail there.
func childAttr() *syscall.SysProcAttr {
	attr := &syscall.SysProcAttr{Setpgid: true}
	if allowsDeathSignal() {
		attr.Pdeathsig = syscall.SIGKILL
	}
	return attr
}

func hasDeathSignal() bool { return childAttr().Pdeathsig != 0 }
