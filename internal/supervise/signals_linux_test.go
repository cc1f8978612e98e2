package supervise

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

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
			log := filepath.Join(t.TempDir(), "log")
			p := plan{Argv: []string{role(t, "signals").Path, log}}
			cmd := runner(t, &p)
			cmd.Env = append(cmd.Env, childRole+"=signals")
			cmd.SysProcAttr = attr
			s := start(t, cmd, p.Report)
			awaitFile(t, log, "ready\n")

			want := "ready\n"
			for _, sig := range append(forwarded[:], unix.SIGINT, unix.SIGINT) {
				if name == "own group" { // as a terminal sends them
					syscall.Kill(-s.Process.Pid, sig)
				} else {
					s.Process.Signal(sig)
				}
				want += unix.SignalName(sig) + "\n"
				awaitFile(t, log, want) // the next signal might otherwise overtake
			}
			syscall.Kill(awaitChild(t, s.Process.Pid), syscall.SIGKILL)
			s.end().want(t, 137, CauseSignal)
			if got := contents(log); got != want {
				t.Errorf("the command got %q, want %q", strings.Fields(got), strings.Fields(want))
			}
		})
	}
}

// A signal that is still queued at the start goes to the command.
func TestSignalBeforeTheStart(t *testing.T) {
	t.Parallel()
	for _, where := range []string{"in the channel", "in the pipe"} {
		out, err := role(t, "pending", where).Output()
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.TrimSpace(string(out)); got != "140 hangup" {
			t.Errorf("%s: code of the command, and the signal after Wait: %q", where, got)
		}
	}
}

// After TERM or HUP, processes that outlive the command are stopped, whatever the policy says.
func TestAfterTermNothingIsLeft(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{unix.SIGTERM, unix.SIGHUP} {
		dir := t.TempDir()
		p := plan{Grace: 200 * 1e6, Argv: []string{"sh", "-c", `
			(trap "" TERM INT QUIT HUP; echo $$; exec setsid sh -c 'echo $$ >` + dir + `/far; sleep 99; sleep 99') &
			(trap "" INT QUIT; sh -c 'echo $$ >` + dir + `/near; exec sleep 99') &
			trap "exit 7" ` + strings.TrimPrefix(unix.SignalName(sig), "SIG") + `
			echo >` + dir + `/ready
			while :; do sleep 0.02; done`}}
		s := begin(t, p)
		awaitFile(t, dir+"/ready", "\n")
		far, near := awaitPID(t, dir+"/far"), awaitPID(t, dir+"/near")
		s.Process.Signal(sig)
		rep := s.end()
		if rep.Code != 7 || rep.Cause != CauseSignal || !rep.Gone || rep.Left != 0 {
			t.Errorf("%v: %+v", sig, rep)
		}
		if alive(far) || alive(near) {
			t.Errorf("%v: something outlived it: setsid %v, group %v", sig, alive(far), alive(near))
		}
	}
}

// A command that keeps running after a forwarded TERM is not killed.
func TestTermLeavesTheRestToCommand(t *testing.T) {
	t.Parallel()
	log := filepath.Join(t.TempDir(), "log")
	s := begin(t, plan{Grace: 50 * 1e6, Argv: []string{"sh", "-c",
		`trap "echo got >` + log + `" TERM; echo >` + log + `.ready; sleep 0.1; while [ ! -s ` + log + ` ]; do sleep 0.02; done; sleep 0.5; exit 3`}})
	awaitFile(t, log+".ready", "\n")
	s.Process.Signal(unix.SIGTERM)
	s.end().want(t, 3, CauseSignal)
}

// A job that was stopped by SIGSTOP could not obey.
func TestTermContinuesAStoppedTree(t *testing.T) {
	t.Parallel()
	log := filepath.Join(t.TempDir(), "log")
	s := begin(t, plan{Argv: []string{"sh", "-c",
		`trap "exit 7" TERM; sleep 60 & echo $$ >` + log + `; wait`}})
	pid := awaitPID(t, log)
	syscall.Kill(-pid, syscall.SIGSTOP)
	eventually(t, "it is stopped", func() bool { return statusOf(pid, "State")[0] == 'T' })
	s.Process.Signal(unix.SIGTERM)
	s.end().want(t, 7, CauseSignal)
}

func TestNoDescriptorsForSignals(t *testing.T) {
	t.Parallel()
	out, err := role(t, "few").Output()
	if err != nil {
		t.Fatal(err)
	}
	if got := string(out); !strings.HasPrefix(got, "signals cannot be caught: ") || !strings.Contains(got, "too many open files; raise ulimit -n") {
		t.Errorf("told %q", got)
	}
}
