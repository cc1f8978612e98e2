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

// fatal lists the signals that by default make a Go program dump its goroutine stacks and exit.
// Catching them affects only signals sent by a process, as with kill(2). A real fault, such as an
// invalid memory access, still causes the usual panic or crash.
var fatal = append([]syscall.Signal{
	unix.SIGQUIT, unix.SIGABRT, unix.SIGILL, unix.SIGTRAP, unix.SIGBUS, unix.SIGFPE, unix.SIGSEGV, unix.SIGSYS,
}, fatalOfSystem...)

// terminationSignals lists the signals that lockrun treats as a request to exit. They include
// SIGABRT, which systemd's watchdog sends, and SIGXCPU, which batch schedulers send.
var terminationSignals = slices.Concat([]syscall.Signal{unix.SIGHUP, unix.SIGINT, unix.SIGTERM, unix.SIGALRM, unix.SIGXCPU}, fatal, systemTerminationSignals)

// listeners counts the active handlers for terminationSignals, installed by Listen or NotifyEnd.
var listeners atomic.Int32

// ExitOnFatalSignals makes signals such as SIGQUIT and SIGABRT exit this process with code 128+N
// instead of printing stack traces. A handler installed by Listen or NotifyEnd takes precedence.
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

// NotifyEnd relays termination signals, such as SIGTERM and SIGINT, to c until stop is called. It
// is for subcommands that do not supervise a job.
func NotifyEnd(c chan<- os.Signal) (stop func()) {
	notify(c, terminationSignals)
	listeners.Add(1)

	return func() {
		listeners.Add(-1)
		signal.Stop(c)
	}
}

// notify is like signal.Notify, except that signals that were ignored when lockrun started remain
// ignored.
func notify(c chan<- os.Signal, signals []syscall.Signal) {
	for _, sig := range signals {
		if inherited.ignored.Has(sig) {
			signal.Ignore(sig) // the Go runtime replaced the inherited SIG_IGN at startup
		} else {
			signal.Notify(c, sig)
		}
	}
}

// SignalName returns the name of sig without the SIG prefix, such as "TERM". It returns "signal N"
// for an unnamed signal, and "" if sig is 0.
func SignalName(sig syscall.Signal) string {
	name := strings.TrimPrefix(unix.SignalName(sig), "SIG")
	if name == "" && sig != 0 {
		return "signal " + strconv.Itoa(int(sig))
	}
	return name
}
