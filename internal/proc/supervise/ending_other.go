//go:build unix && !linux

package supervise

import "syscall"

var fatalOfSystem, endingOfSystem = []syscall.Signal{syscall.SIGEMT}, []syscall.Signal(nil)
