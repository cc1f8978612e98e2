package proctable

import "syscall"

// isThread reports whether id is the ID of a non-main thread rather than of a process. tgkill(id,
// id, 0) finds only a main thread, whereas kill(id, 0) finds any thread. Unlike /proc/PID/status,
// both calls also work for hidden processes.
func isThread(id int) bool {
	return syscall.Tgkill(id, id, 0) == syscall.ESRCH && syscall.Kill(id, 0) != syscall.ESRCH
}
