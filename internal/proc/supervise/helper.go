//go:build unix

package supervise

import (
	"errors"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/process"
)

// helper holds the PID and control socket of a helper process: either the guard (a watchdog) or the
// gate (which execs the command). The zero value means no process.
type helper struct {
	pid int
	guard.Socket
}

// startGuard starts a guard process. If orders is not nil, it is sent to the new process.
func startGuard(orders *guard.CrashOrders) (helper, error) {
	g, err := startHelper(guard.Name, &syscall.SysProcAttr{Setpgid: true})
	if err != nil || orders == nil {
		return g, err
	}

	err = g.SetCrashOrders(*orders)
	if err != nil && err != unix.EPIPE { // EPIPE means that the guard died, which awaitReady or reap detects later
		g.discard()
		return helper{}, err
	}
	return g, nil
}

// startGate starts the gate, the process that later execs the command. Call it through
// onPermanentThread, because the gate's parent-death signal is tied to the calling thread.
func startGate() (helper, error) { return startHelper(guard.GateName, childAttr()) }

func startHelper(name string, attr *syscall.SysProcAttr) (helper, error) {
	path, err := process.Executable()
	if err != nil {
		return helper{}, err
	}

	// Discard the helper's output by making its stdout and stderr the read end of a pipe, where
	// writes fail. If they were closed instead, the Go runtime would open /dev/null, which may not
	// exist. If they were the socket, a warning from the dynamic loader would corrupt the protocol.
	mute, unused, err := os.Pipe()
	if err != nil {
		return helper{}, err
	}
	defer mute.Close()
	unused.Close()

	ours, theirs, err := socketPair(int(mute.Fd()))
	if err != nil {
		return helper{}, err
	}
	defer unix.Close(theirs)

	pid, err := syscall.ForkExec(path, []string{name}, &syscall.ProcAttr{
		Env:   guard.Environment(name),
		Files: []uintptr{uintptr(theirs), mute.Fd(), mute.Fd()},
		Sys:   attr,
	})
	if err != nil {
		unix.Close(ours)
		return helper{}, err
	}
	return helper{pid: pid, Socket: guard.Socket(ours)}, nil
}

// socketPair creates a connected pair of sockets: `ours` for lockrun and `theirs` for a child
// process. `other` is a second descriptor that will be passed to the child. It affects only which
// number `theirs` gets, as explained below.
//
// ForkLock is held until both sockets are close-on-exec, so that a concurrent fork cannot leak
// them.
func socketPair(other int) (ours, theirs int, err error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return 0, 0, err
	}
	ours, theirs = pair[0], pair[1]
	unix.CloseOnExec(ours)
	unix.CloseOnExec(theirs)

	// If n is the highest descriptor passed to ForkExec, ForkExec may overwrite descriptor n+1 in
	// the child, and the job might need to inherit that one. Renumber the child's socket, `theirs`,
	// until it is the highest descriptor passed and theirs+1 is unused or close-on-exec.
	for theirs < other || guard.Inheritable(theirs+1) {
		moved, err := unix.FcntlInt(uintptr(theirs), unix.F_DUPFD_CLOEXEC, theirs+1)
		unix.Close(theirs)
		if err != nil {
			unix.Close(ours)
			return 0, 0, err
		}
		theirs = moved
	}
	return ours, theirs, nil
}

// awaitMessage waits for the helper's next message.
func (h helper) awaitMessage() (guard.Kind, int64, error) {
	for !h.Readable(time.Second) {
		// Ctrl-Z may have stopped the helper just before it called exec, and no other process would
		// send it SIGCONT.
		unix.Kill(h.pid, unix.SIGCONT)
	}
	return h.Receive()
}

// awaitReady waits until the helper is set up, and checks that it has not died since.
func (h helper) awaitReady() error {
	kind, version, err := h.awaitMessage()
	if err != nil || kind != guard.Ready || version != guard.Version || h.Readable(0) {
		return errors.New("a helper process failed during startup; check the limits on memory and on the number of processes")
	}
	return nil
}

func (h helper) hangUp() { unix.Close(int(h.Socket)) }

// discard kills and reaps the helper, if there is one.
func (h helper) discard() {
	if h.pid != 0 {
		h.kill()
		wait4(h.pid, nil, 0)
	}
}

func (h helper) kill() {
	unix.Kill(h.pid, unix.SIGKILL)
	h.hangUp()
}

// onPermanentThread calls f asynchronously on an OS thread that never exits. The returned channel
// is closed when f returns.
//
// Children must be started from such a thread, because the kernel sends the parent-death signal as
// soon as the thread that forked the child exits (golang/go#27505).
func onPermanentThread(f func()) <-chan struct{} {
	done := make(chan struct{})
	permanentThread() <- func() {
		defer close(done)
		f()
	}
	return done
}

var permanentThread = sync.OnceValue(func() chan<- func() {
	tasks := make(chan func(), 1)
	go func() {
		runtime.LockOSThread()
		guard.SetTimerSlack(inherited.slack) // processes forked from this thread inherit its timer slack
		for task := range tasks {
			task()
		}
	}()
	return tasks
})
