//go:build unix

package supervise

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// terminal manages the controlling terminal. The command runs in its own process group, so it can
// only use the terminal while that group is in the foreground.
//
// If lockrun is the only process in the shell's foreground job, the command is moved to the
// foreground when it starts, and receives Ctrl-C and Ctrl-Z directly. In a pipeline or script,
// other processes also need the terminal, so the command is moved to the foreground only when it
// first tries to use the terminal.
type terminal struct {
	fd    int // descriptor of /dev/tty, or 0 without a controlling terminal
	own   int // lockrun's process group
	job   int // the command's process group
	eager bool
	given bool // the command's group has been put in the foreground

	suspended      bool          // lockrun has sent itself a stop signal and has not yet received SIGCONT
	resumeDeadline time.Duration // if no SIGCONT arrives by this time, assume that the stop signal was discarded
}

// sigcontTimeout is how long lockrun waits for SIGCONT after trying to suspend itself. If lockrun
// is running but no SIGCONT arrives, the suspension never happened: the kernel discards terminal
// stop signals that are sent to an orphaned process group.
const sigcontTimeout = 100 * time.Millisecond

func (tt *terminal) open(own int) {
	fd, err := unix.Open("/dev/tty", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NOCTTY, 0)
	if err != nil {
		return
	}
	tt.fd, tt.own = fd, own
	tt.eager = own == os.Getpid() && !inPipeline()
}

func (tt *terminal) close() {
	if tt.fd > 0 {
		unix.Close(tt.fd)
		tt.fd = 0
	}
}

// inPipeline reports whether stdin, stdout or stderr is a pipe or socket. If so, lockrun is
// probably part of a shell pipeline and shares its process group with other commands.
func inPipeline() bool {
	for fd := range 3 {
		var st unix.Stat_t
		if unix.Fstat(fd, &st) == nil && (st.Mode&unix.S_IFMT == unix.S_IFIFO || st.Mode&unix.S_IFMT == unix.S_IFSOCK) {
			return true
		}
	}
	return false
}

// foreground returns the terminal's foreground process group, or 0 if there is no terminal or the
// query fails.
func (tt *terminal) foreground() int {
	if tt.fd == 0 {
		return 0
	}
	return guard.Foreground(tt.fd)
}

func (tt *terminal) inForeground() bool { return tt.fd > 0 && tt.foreground() == tt.own }

// started records the command's process group. If lockrun is the only process in the terminal's
// foreground, started moves the command to the foreground immediately.
func (tt *terminal) started(job int) {
	tt.job = job
	if tt.eager && tt.inForeground() {
		tt.give()
	}
}

func (tt *terminal) give() bool {
	if !setForeground(tt.fd, tt.job) {
		return false
	}
	tt.given = true
	return true
}

// giveBack returns lockrun's process group to the foreground, if the current foreground group is
// the command's group or no longer exists.
func (tt *terminal) giveBack() {
	fg := tt.foreground()
	if fg <= 0 || fg == tt.own {
		return
	}

	lent := tt.given && fg == tt.job
	if lent || unix.Kill(-fg, 0) == unix.ESRCH {
		setForeground(tt.fd, tt.own)
	}
}

// interrupted reports whether Ctrl-C or Ctrl-\ terminated the command. lockrun has to infer this
// from the exit code, because the terminal sends those signals directly to a foreground command.
func (tt *terminal) interrupted(code int) bool {
	return tt.given && (code == 128+int(unix.SIGINT) || code == 128+int(unix.SIGQUIT))
}

func (tt *terminal) dueAt() time.Duration {
	if tt.suspended {
		return tt.resumeDeadline
	}
	return never
}

// onStop implements job control after the command has been stopped by sig.
func (t *Tree) onStop(sig syscall.Signal) {
	if t.tty.fd == 0 || t.stopping {
		return
	}
	fg := t.tty.foreground()
	switch sig {
	case unix.SIGTTIN, unix.SIGTTOU:
		switch {
		case fg == t.tty.own && t.tty.give(), fg == t.pid:
			t.signalGroup(unix.SIGCONT)
			t.stopped = false
		default:
			t.suspend(sig)
		}
	case unix.SIGTSTP:
		t.suspend(sig)
	case unix.SIGSTOP:
		// Suspend lockrun too, so that the shell takes the terminal back and shows its prompt.
		if fg == t.pid {
			t.suspend(unix.SIGTSTP)
		}
	}
}

// suspend stops lockrun's own process group with sig, so that the shell notices that the command
// has been suspended. The guard keeps running and enforces the deadline.
//
// suspend may return before lockrun has stopped, because the kernel can deliver the signal to
// another thread. The SIGTSTP handler that suspend removes could then catch the pending signal, so
// the handler is not reinstalled until t.resume is called.
func (t *Tree) suspend(sig syscall.Signal) {
	t.tty.giveBack()
	t.tty.suspended = true
	t.tty.resumeDeadline = boottime.Now() + sigcontTimeout
	if sig == unix.SIGTSTP {
		t.catchTSTP(false)
	}
	if alteredSignals().Has(sig) {
		sig = unix.SIGTTIN // lockrun now ignores the original signal, but SIGTTIN still stops the process
	}
	unix.Kill(0, sig)
}

// resumeOrphan resumes the stopped command if lockrun tried to suspend itself (after Ctrl-Z, for
// example) but the kernel discarded the stop signal, as it does in an orphaned process group.
// lockrun assumes that this has happened if no SIGCONT arrives by resumeDeadline.
//
// If `now` is well past that deadline, however, lockrun probably was suspended and has only just
// been resumed. resumeOrphan then extends the deadline to give SIGCONT time to arrive.
func (t *Tree) resumeOrphan(now time.Duration) {
	switch late := now - t.tty.resumeDeadline; {
	case !t.tty.suspended || late < 0:
	case late > sigcontTimeout/2:
		t.tty.resumeDeadline = now + sigcontTimeout
	default:
		t.resume()
	}
}

// resume sends SIGCONT to the command. A command that uses the terminal would be stopped again in
// the background, so resume first moves it to the foreground, provided that lockrun is in the
// foreground itself.
func (t *Tree) resume() {
	if t.tty.suspended {
		t.tty.suspended = false
		t.catchTSTP(true)
	}
	if (t.tty.eager || t.tty.given) && !t.ended && t.tty.inForeground() {
		t.tty.give()
	}
	t.signalGroup(unix.SIGCONT)
	t.stopped = false
}

// catchTSTP starts or stops catching SIGTSTP. lockrun catches the signal in order to forward Ctrl-Z
// to the command's process group.
func (t *Tree) catchTSTP(yes bool) {
	switch {
	case t.tty.fd == 0 || inherited.ignored.Has(unix.SIGTSTP):
	case portable && t.tty.eager: // the command receives Ctrl-Z directly, and this build cannot restore SIG_DFL
	case yes:
		t.signals.catch(unix.SIGTSTP)
	default:
		uncatch(unix.SIGTSTP)
	}
}
