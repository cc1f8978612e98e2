//go:build unix && !(linux && cgo)

package supervise

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/boottime"
)

// What native_cgo.go does in C, as far as Go alone can do it.

// guarded is false: a guard in Go would take as much memory as lockrun itself.
const guarded = false

// spawnGivesTerminal is false: between fork and exec Go lets the child be stopped by TTOU before it can take the
// terminal. The parent gives it, and a child that was quicker is stopped and continued by onStop.
const spawnGivesTerminal = false

func spawn(j *Job, tty, guard int, by time.Duration) (pid int, executing bool, err error) {
	if boottime.Now() >= by {
		return 0, false, unix.ETIMEDOUT
	}
	pid, err = syscall.ForkExec(j.Path, j.Argv, &syscall.ProcAttr{
		Env:   j.Env,
		Files: []uintptr{0, uintptr(fdOr(j.Stdout, 1)), uintptr(fdOr(j.Stderr, 2))},
		Sys:   childAttr(),
	})
	return pid, err != unix.EAGAIN && err != unix.ENOMEM, err
}

func spawnGuard(string, []int) (int, error) { return 0, unix.ENOSYS }

// Spread does nothing: without C there is no code that could run before the Go runtime.
func Spread() {}

// WasClosed cannot tell: Go's runtime has opened /dev/null by now.
func WasClosed(int) bool { return false }

// origin is what os/signal needs.
type origin struct{ caught chan os.Signal }

func readOrigin() origin { return origin{} }

// ignored knows only HUP and INT, because the runtime overwrites the others.
func (o *origin) ignored(sig syscall.Signal) bool {
	return (sig == unix.SIGHUP || sig == unix.SIGINT) && signal.Ignored(sig)
}

func (s *Signals) catchTo() {
	s.caught = make(chan os.Signal, 256)
	go func() {
		for sig := range s.caught {
			s.post(sig.(syscall.Signal))
		}
	}()
}

// catch leaves TSTP alone, because os/signal cannot restore the default action that suspend needs. As a result, Ctrl-Z in a
// pipeline does not reach the command.
func (s *Signals) catch(sig syscall.Signal) {
	if sig != unix.SIGTSTP {
		signal.Notify(s.caught, sig)
	}
}

func (s *Signals) release(syscall.Signal) {}

// keepIgnored has nothing to undo: the runtime leaves HUP and INT ignored, and nobody knows about the others.
func (s *Signals) keepIgnored() {}

// tcsetpgrp works from the background too, because TTOU is ignored meanwhile.
func tcsetpgrp(tty, pgrp int) error {
	signal.Ignore(unix.SIGTTOU)
	defer signal.Reset(unix.SIGTTOU)
	return unix.IoctlSetPointerInt(tty, unix.TIOCSPGRP, pgrp)
}
