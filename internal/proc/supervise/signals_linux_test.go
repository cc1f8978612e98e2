package supervise

import (
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// Each signal reaches the command exactly once, whether lockrun has its own session or shares its
// caller's session.
func TestForwardsEachSignalOnce(t *testing.T) {
	t.Parallel()
	for name, attr := range map[string]*syscall.SysProcAttr{
		"same session": nil,
		"own group":    {Setpgid: true},
		"own session":  {Setsid: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t, "exec "+lockrun, plan{Script: `exec "$EXE" signals >log`})
			s.SysProcAttr = attr
			target, want := s.start().pid("lockrun"), "ready\n"
			if name == "own group" { // signal the whole process group, as a terminal does
				target = -target
			}
			s.awaitFile("log", want)
			for _, sig := range append(slices.Clone(forwarded), unix.SIGINT, unix.SIGINT) {
				syscall.Kill(target, sig)
				want += unix.SignalName(sig) + "\n"
				s.awaitFile("log", want) // wait, or the next signal could be delivered first
			}
			s.signal("command", unix.SIGKILL)
			s.want(137, CauseSignal)
			if got := s.read("log"); got != want {
				t.Errorf("the command got %q, want %q", got, want)
			}
		})
	}
}

// A signal that is still queued when the job starts is forwarded to the command. While no job is
// running, signals are delivered to Signals.C.
func TestSignalBeforeTheStart(t *testing.T) {
	if delegated(t, "exec") {
		return
	}
	signals := Listen()
	for _, where := range []string{"on its way", "in the channel"} {
		syscall.Kill(os.Getpid(), unix.SIGUSR2)
		for where == "in the channel" && len(signals.C()) == 0 {
			time.Sleep(time.Millisecond)
		}
		wantExit(t, testutil.Must(new(Starter).Start(shell("exec sleep 60"), signals, nil)), 128+int(unix.SIGUSR2))
		syscall.Kill(os.Getpid(), unix.SIGHUP)
		if sig := <-signals.C(); sig != unix.SIGHUP {
			t.Errorf("%s: the signal after Wait is %v", where, sig)
		}
	}
}

// If SIGHUP is ignored, as under nohup(1), the job keeps running after a hangup.
func TestNohup(t *testing.T) {
	t.Parallel()
	s := beginVia(t, `trap "" HUP; exec`, plan{Script: `trap "exit 4" WINCH; echo >ready` + idle})
	s.awaitFile("ready", "\n")
	s.signal("lockrun", unix.SIGHUP)
	s.signal("lockrun", unix.SIGWINCH)
	s.want(4, CauseNone)
}

// After SIGTERM or SIGHUP, processes that outlive the command are terminated, regardless of the
// Descendants policy.
func TestAfterTermNothingIsLeft(t *testing.T) {
	needsLinux(t)
	t.Parallel()
	for _, sig := range []syscall.Signal{unix.SIGTERM, unix.SIGHUP} {
		s := beginFamily(t, plan{Grace: soon, Script: `trap "" TERM HUP; setsid sleep 600 & echo $! >deaf; trap "exit 7" TERM HUP`})
		s.signal("lockrun", sig)
		if rep := s.want(7, CauseSignal); rep.Signal != sig {
			t.Errorf("reported signal is %v, want %v", rep.Signal, sig)
		}
		s.wantDead(append(members, "deaf")...)
	}
}

// A command that keeps running after a forwarded SIGTERM is not killed.
func TestCommandThatSurvivesTermIsNotKilled(t *testing.T) {
	t.Parallel()
	begin(t, plan{Grace: time.Millisecond, Script: `trap "sleep 0.5; exit 3" TERM; kill $PPID` + idle}).want(3, CauseSignal)
}

// A job stopped by SIGSTOP cannot handle SIGTERM, so lockrun must also send SIGCONT.
func TestTermContinuesAStoppedTree(t *testing.T) {
	t.Parallel()
	p := plan{Script: `trap "exit 7" TERM; kill -STOP $$` + idle, Stop: true}
	signalled, lost := begin(t, p), begin(t, p)
	signalled.awaitState("command", "T")
	signalled.signal("lockrun", unix.SIGTERM)
	signalled.want(7, CauseSignal)
	lost.awaitState("command", "T")
	lost.cue()
	lost.want(7, CauseLost)
}
