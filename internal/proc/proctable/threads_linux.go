package proctable

import "syscall"

// isThread reports whether a number is that of a thread, and not of a process. tgkill(2) finds only a thread whose number is
// also that of its process, and kill(2) finds any. Unlike the file status, both work for a hidden process.
func isThread(id int) bool {
	return syscall.Tgkill(id, id, 0) == syscall.ESRCH && syscall.Kill(id, 0) != syscall.ESRCH
}
