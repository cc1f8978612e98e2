//go:build unix

package supervise

import (
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// fatal lists the signals at which Go prints the stack of each goroutine. A real fault still does: Go passes on only those that
// a process has sent.
var fatal = append([]syscall.Signal{
	unix.SIGQUIT, unix.SIGABRT, unix.SIGILL, unix.SIGTRAP, unix.SIGBUS, unix.SIGFPE, unix.SIGSEGV, unix.SIGSYS,
}, fatalOfSystem...)

// ending lists the signals that ask for an end. systemd's watchdog sends ABRT, and a batch system XCPU.
var ending = slices.Concat([]syscall.Signal{unix.SIGHUP, unix.SIGINT, unix.SIGTERM, unix.SIGALRM, unix.SIGXCPU}, fatal, endingOfSystem)

// listeners counts those who deal with all of ending.
var listeners atomic.Int32

// ExitOnFatalSignals makes this process exit with 128+N, and without a stack trace, at such a signal that nobody listens for.
func ExitOnFatalSignals() {
	caught := make(chan os.Signal, 1)
	notify(caught, fatal)

	go func() {
		for sig := range caught {
			if listeners.Load() == 0 {
				os.Exit(128 + int(sig.(syscall.Signal)))
			}
		}
	}()
}

// NotifyEnd sends the signals that ask for an end to c, until stop is called. It is for a command that has no job to supervise.
func NotifyEnd(c chan<- os.Signal) (stop func()) {
	notify(c, ending)
	listeners.Add(1)

	return func() {
		listeners.Add(-1)
		signal.Stop(c)
	}
}

// notify leaves out the signals that lockrun inherited as ignored.
func notify(c chan<- os.Signal, signals []syscall.Signal) {
	for _, sig := range signals {
		if inherited.ignored.Has(sig) {
			signal.Ignore(sig) // Go's runtime has replaced that
		} else {
			signal.Notify(c, sig)
		}
	}
}

// SignalName returns a name like TERM, or the number of a signal that has none. For 0 it returns "".
func SignalName(sig syscall.Signal) string {
	name := strings.TrimPrefix(unix.SignalName(sig), "SIG")
	if name == "" && sig != 0 {
		return "signal " + strconv.Itoa(int(sig))
	}
	return name
}
