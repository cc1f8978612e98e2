//go:build unix && (!linux || portable)

package supervise

import (
	"os/signal"
	"syscall"

	"github.com/lockrun/lockrun/internal/proc/guard"
)

// This file is for macOS and FreeBSD; the functions are documented in system_linux.go. The build
// tag "portable" also selects this file on Linux, for testing.

const portable = true

func becomeSubreaper() bool { return false }

func allowsSubreaper() bool { return false }

func hasAdopted() bool { return false }

func readsNamedPipe(int) bool { return false }

func setForeground(tty, group int) bool {
	uncatch(syscall.SIGTTOU)
	return guard.SetForeground(tty, group)
}

// altered records the signals that uncatch has set to be ignored. Only the goroutine that calls
// Start and Wait may access it.
var altered guard.SignalSet

// uncatch makes this process ignore sig. It cannot restore the default action instead, because
// os/signal does not support that.
func uncatch(sig syscall.Signal) {
	signal.Ignore(sig)
	altered.Add(sig)
}

func alteredSignals() guard.SignalSet { return altered }
