//go:build unix && !linux

package supervise

import "syscall"

var fatalOfSystem, systemTerminationSignals = []syscall.Signal{syscall.SIGEMT}, []syscall.Signal(nil)
