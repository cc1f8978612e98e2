package supervise

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// firstRealTime is glibc's value of SIGRTMIN, which container runtimes and systemd also use.
const firstRealTime = 34

var (
	fatalOfSystem = []syscall.Signal{unix.SIGSTKFLT}

	// Container runtimes send these signals to halt or power off a container.
	systemTerminationSignals = []syscall.Signal{unix.SIGPWR, firstRealTime + 3, firstRealTime + 4}
)
