package supervise

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// session is a test process that runs on its own pseudo-terminal. All terminal output is recorded
// in the file "screen".
type session struct {
	*stage
	tty  *os.File
	seen int // number of bytes of terminal output that await has consumed
}

const (
	ctrlC, ctrlZ = "\x03", "\x1a"

	// prompt is a shell snippet that reads a line from the terminal. It uses only builtins, because
	// a shell that receives a stop signal during vfork is not reported as stopped.
	prompt = `read x </dev/tty; echo "got <$x>"; `
)

func onTerminal(t *testing.T, line string, p plan) *session {
	t.Helper()
	s := &session{stage: newStage(t, line, p)}
	var err error
	if s.tty, err = pty.Start(s.Cmd); err != nil {
		t.Skipf("no terminal: %v", err)
	}
	screen := testutil.Must(os.Create(filepath.Join(s.Dir, "screen")))
	go io.Copy(screen, s.tty)
	t.Cleanup(func() {
		s.tty.Close()
		screen.Close()
		t.Logf("the terminal showed:\n%s", s.read("screen"))
	})
	return s
}

// typed types line into an interactive shell with job control, and waits for the command to start.
func typed(t *testing.T, line string, p plan) *session {
	t.Helper()
	needs(t, "bash")
	s := onTerminal(t, "exec env TERM=dumb HISTFILE= bash --norc --noprofile --noediting -i", p)
	s.send("stty -echo; set -m\n")
	s.awaitShell()
	s.send(line + "\n")
	s.pid("command")
	return s
}

func (s *session) send(keys string) { s.tty.WriteString(keys) }

// await waits until text appears in the terminal output after the previous match.
func (s *session) await(text string) {
	s.t.Helper()
	s.eventually("the terminal shows "+text, func() bool {
		i := strings.Index(s.read("screen")[s.seen:], text)
		if i >= 0 {
			s.seen += i + len(text)
		}
		return i >= 0
	})
}

// answer types a line, and checks that the running script reads it from the terminal.
func (s *session) answer() {
	s.t.Helper()
	s.send("hello\n")
	s.await("got <hello>")
}

// awaitShell checks that the interactive shell is back in the foreground, by making the shell read
// and run a command.
func (s *session) awaitShell() {
	s.t.Helper()
	s.send("echo ali've'\n")
	s.await("alive")
}

// awaitForeground waits until a process runs in the foreground group.
func (s *session) awaitForeground(name string) {
	s.t.Helper()
	s.eventually(name+" has the terminal", func() bool {
		f := statFields(s.pid(name))
		return len(f) > 5 && f[2] == f[5] && f[0] != "T"
	})
}

// suspend presses Ctrl-Z, and checks that the command stops and the shell reports a stopped job.
func (s *session) suspend() {
	s.t.Helper()
	s.awaitForeground("command")
	s.send(ctrlZ)
	s.await("Stopped")
	s.awaitState("command", "T")
}

// Each Ctrl-C delivers exactly one SIGINT to the command, whether the terminal signals the command
// directly or lockrun forwards the signal.
func TestOneCtrlCIsOneInterrupt(t *testing.T) {
	t.Parallel()
	for _, line := range []string{lockrun, lockrun + " | cat"} {
		s := typed(t, line, plan{Script: "trap 'echo INT >>log' INT; trap 'exit 4' TERM; echo >ready" + idle})
		s.awaitFile("ready", "\n")
		for i := range 3 {
			s.send(ctrlC)
			s.awaitFile("log", strings.Repeat("INT\n", i+1))
		}
		s.signal("lockrun", unix.SIGTERM) // SIGTERM arrives after any SIGINT that lockrun forwards
		s.awaitShell()
		if got := s.read("log"); got != "INT\nINT\nINT\n" {
			t.Errorf("%s: the command got %q", line, got)
		}
	}
}

// Ctrl-Z suspends lockrun and the command as one shell job, and fg resumes the command in the
// foreground. The shell regains the terminal when the command exits.
func TestCtrlZAndForeground(t *testing.T) {
	t.Parallel()
	for _, line := range []string{lockrun, lockrun + " | cat"} {
		s := typed(t, line, plan{Script: strings.Repeat(prompt, 4)})
		s.answer()
		for range 3 {
			s.suspend()
			s.awaitShell()
			s.send("fg\n")
			s.answer()
		}
		s.awaitShell()
	}
}

// If a command in a pipeline has never used the terminal, Ctrl-Z goes to lockrun's process group,
// so lockrun must forward it.
func TestCtrlZInAPipelineReachesTheCommand(t *testing.T) {
	t.Parallel()
	s := typed(t, lockrun+" | cat", plan{Script: "exec sleep 600"})
	s.awaitSleep("command")

	for range 2 {
		s.send(ctrlZ)
		s.await("Stopped")
		s.awaitState("command", "T")

		s.send("fg\n")
		s.awaitState("command", "S")
	}
}

// A background command that reads from the terminal is stopped, and the shell must report the whole
// job as stopped.
func TestBackgroundJobWantsTheTerminal(t *testing.T) {
	t.Parallel()
	s := typed(t, lockrun+" &", plan{Script: prompt})
	s.awaitState("command", "T")
	s.send("until jobs | grep Stopped; do sleep 0.02; done; fg\n")
	s.answer()
	s.awaitShell()
}

// bg resumes a stopped job without giving it the terminal.
func TestCtrlZAndBackground(t *testing.T) {
	t.Parallel()
	s := typed(t, "mkfifo end; "+lockrun, plan{Script: "read x <end; echo finished"})
	s.suspend()
	s.send("bg\n")
	s.awaitState("command", "S")
	s.send("echo >end; wait\n")
	s.await("finished")
	s.awaitShell()
}

// Other commands in lockrun's pipeline can use the terminal as long as the supervised command does
// not access it.
func TestPipelineKeepsTheTerminal(t *testing.T) {
	t.Parallel()
	s := typed(t, lockrun+" | (read x; "+prompt+")", plan{Script: "exec yes"})
	s.answer()
	s.awaitShell()
}

// When lockrun is called from a script, which has no job control, the command gets the terminal on
// its first read, and the script regains the terminal afterwards.
func TestScriptGetsTheTerminalBack(t *testing.T) {
	t.Parallel()
	s := typed(t, "sh -c '"+lockrun+"; "+prompt+"'", plan{Script: prompt})
	s.answer()
	s.answer()
	s.awaitShell()
}

// The caller regains the terminal however the job ends, even if lockrun itself is killed.
func TestTerminalComesBack(t *testing.T) {
	t.Parallel()
	const reader = "echo $$ >reader; " + prompt + prompt
	// A script has no job control, so it relies on lockrun or the guard to restore the foreground
	// process group. This script polls until it is in the foreground, because reading earlier would
	// stop it with SIGTTIN.
	const script = `sh -c '` + lockrun + `; until set -- $(cat /proc/$$/stat); [ $5 = $8 ]; do sleep 0.02; done; ` + prompt + `'`
	for name, c := range map[string]struct {
		job, victim string
		sig         syscall.Signal
	}{
		"the command killed":        {reader, "command", unix.SIGKILL},
		"TERM":                      {reader, "lockrun", unix.SIGTERM},
		"lockrun killed":            {reader, "lockrun", unix.SIGKILL},
		"from a job of the command": {"set -m; sh -c '" + reader + "'; true", "lockrun", unix.SIGKILL},
	} {
		t.Run(name, func(t *testing.T) {
			if c.job != reader {
				needsLinux(t)
			}
			for _, line := range []string{lockrun, script} {
				s := typed(t, line, plan{Script: c.job})
				s.answer()
				s.signal(c.victim, c.sig)
				s.awaitDead("reader")
				if line == script {
					s.answer()
				}
				s.awaitShell()
			}
		})
	}
}

// The deadline also applies to a suspended job. The test's deadline is long enough for Ctrl-Z to
// arrive first on a busy machine.
func TestSuspendedJobIsKilledAtItsDeadline(t *testing.T) {
	t.Parallel()
	s := typed(t, lockrun, plan{Script: "exec sleep 600", Deadline: 7 * time.Second})
	s.suspend()
	s.awaitDead("command")
	s.send("fg\nexit\n")
	s.want(137, CauseDeadline)
}

// If lockrun is the session leader, as in a container with a terminal, there is no shell to resume
// it. After Ctrl-Z, lockrun must therefore resume the command automatically.
func TestSessionLeaderIsNotStopped(t *testing.T) {
	t.Parallel()
	s := onTerminal(t, "exec "+lockrun, plan{Script: prompt + "exit 3"})
	s.awaitForeground("command")
	s.send(ctrlZ)
	s.await("^Z")
	s.answer()
	s.want(3, CauseNone)
}

// Ctrl-C goes directly to the foreground command, but lockrun must still terminate the command's
// background processes.
func TestCtrlCStopsTheTree(t *testing.T) {
	t.Parallel()
	s := typed(t, lockrun, plan{Script: "sleep 600 & echo $! >background; exec sleep 600"})
	s.awaitSleep("command", "background")
	s.awaitForeground("command")
	s.send(ctrlC)
	s.awaitDead("background")
	s.awaitShell()
}

func TestCtrlCEndsTheWaitForADaemon(t *testing.T) {
	needsLinux(t)
	t.Parallel()
	s := typed(t, lockrun, plan{Script: "setsid sh -c 'sleep 600 & echo $! >daemon'", Descendants: Wait})
	s.awaitState("command", "") // wait until the command has been reaped
	s.awaitForeground("lockrun")
	s.send(ctrlC)
	s.awaitDead("daemon")
	s.awaitShell()
}
