//go:build unix

package supervise

import "syscall"

// change is a child's state change, as reported by wait4.
type change int

const (
	childEnded change = iota
	childStopped
	childContinued
)

// continuedStatus maps each operating system to the wait status of a child that was resumed by
// SIGCONT. The values come from sys/wait.h.
var continuedStatus = map[string]syscall.WaitStatus{"linux": 0xffff, "darwin": 0x137f, "freebsd": 0x13}

// changeOf decodes a wait status. For a stopped child, it also returns the stop signal.
//
// The methods of syscall.WaitStatus are only correct on Linux. Elsewhere they report a child
// stopped by SIGSTOP as continued, and a continued child as stopped (macOS) or killed (FreeBSD).
func changeOf(system string, status syscall.WaitStatus) (change, syscall.Signal) {
	const stopMark = 0x7f

	continued, known := continuedStatus[system]
	switch {
	case known && status == continued:
		return childContinued, 0
	case status&stopMark == stopMark:
		return childStopped, syscall.Signal(status >> 8 & 0xff)
	}
	return childEnded, 0
}
