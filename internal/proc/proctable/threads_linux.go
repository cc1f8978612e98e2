package proctable

import "syscall"

// isThread reports whether id identifies a non-main thread rather than a process. kill(id, 0) finds
// any thread, whereas tgkill(id, id, 0) finds only a main thread. Reading /proc/PID/status instead
// would fail if /proc hides the process, as it can with hidepid.
func isThread(id int) bool {
	return syscall.Tgkill(id, id, 0) == syscall.ESRCH && syscall.Kill(id, 0) != syscall.ESRCH
}
