package supervise

import (
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Each signal reaches the command exactly once, in a session of lockrun's own as in the caller's.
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
			if name == "own group" { // as a terminal sends them
				target = -target
			}
			s.awaitFile("log", want)
			for _, sig := range append(slices.Clone(forwarded), unix.SIGINT, unix.SIGINT) {
				syscall.Kill(target, sig)
				want += unix.SignalName(sig) + "\n"
				s.awaitFile("log", want) // the next signal might otherwise overtake
			}
			s.signal("command", unix.SIGKILL)
			s.want(137, CauseSignal)
			if got := s.read("log"); got != want {
				t.Errorf("the command got %q, want %q", got, want)
			}
		})
	}
}

// A signal that is still queued at the start goes to the command. Those before and after go to the channel.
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
		wantExit(t, must(Start(shell("exec sleep 60"), signals, nil)), 128+int(unix.SIGUSR2))
		syscall.Kill(os.Getpid(), unix.SIGHUP)
		if sig := <-signals.C(); sig != unix.SIGHUP {
			t.Errorf("%s: the signal after Wait is %v", where, sig)
		}
	}
}

// nohup(1): the terminal is hung up, the job runs on to its end.
func TestNohup(t *testing.T) {
	t.Parallel()
	s := beginVia(t, `trap "" HUP; exec`, plan{Script: `trap "exit 4" WINCH; echo >ready` + idle})
	s.awaitFile("ready", "\n")
	s.signal("lockrun", unix.SIGHUP)
	s.signal("lockrun", unix.SIGWINCH)
	s.want(4, CauseNone)
}

// After TERM or HUP, processes that outlive the command are stopped, whatever the policy says.
func TestAfterTermNothingIsLeft(t *testing.T) {
	needsLinux(t)
	t.Parallel()
	for _, sig := range []syscall.Signal{unix.SIGTERM, unix.SIGHUP} {
		s := beginFamily(t, plan{Grace: soon, Script: `trap "" TERM HUP; setsid sleep 600 & echo $! >deaf; trap "exit 7" TERM HUP`})
		s.signal("lockrun", sig)
		if rep := s.want(7, CauseSignal); rep.Signal != sig {
			t.Errorf("it reports %v after %v", rep.Signal, sig)
		}
		s.wantDead(append(members, "deaf")...)
	}
}

// A command that keeps running after a forwarded TERM is not killed.
func TestTermLeavesTheRestToCommand(t *testing.T) {
	t.Parallel()
	begin(t, plan{Grace: time.Millisecond, Script: `trap "sleep 0.5; exit 3" TERM; kill $PPID` + idle}).want(3, CauseSignal)
}

// A job that was stopped by SIGSTOP could not obey.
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
