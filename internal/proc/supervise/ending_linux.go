package supervise

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// firstRealTime is SIGRTMIN as glibc counts, and so as container runtimes and systemd do.
const firstRealTime = 34

var (
	fatalOfSystem = []syscall.Signal{unix.SIGSTKFLT}

	// These halt or power off a container.
	endingOfSystem = []syscall.Signal{unix.SIGPWR, firstRealTime + 3, firstRealTime + 4}
)
