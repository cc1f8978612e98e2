package supervise

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// wantExit waits for tree, and checks that the command exited on its own with the given code.
func wantExit(t *testing.T, tree *Tree, code int) {
	t.Helper()
	defer tree.Close()
	if r := tree.Wait(); r != (Result{Code: code, Ended: true, Gone: true}) {
		t.Errorf("%q: %+v, want code %d", tree.job.Argv, r, code)
	}
}

func TestExitCodesAndSignals(t *testing.T) {
	if delegated(t, "exec") {
		return
	}
	signals := Listen()
	for _, n := range []int{0, 1, 2, 64, 69, 75, 79, 124, 125, 126, 127, 128, 129, 130, 131, 137, 143, 254, 255} {
		wantExit(t, testutil.Must(new(Starter).Start(shell(fmt.Sprint("exit ", n)), signals, nil)), n)
	}
	for n := 1; n <= 64; n++ {
		switch syscall.Signal(n) {
		case unix.SIGCHLD, unix.SIGCONT, unix.SIGSTOP, unix.SIGTSTP, unix.SIGTTIN, unix.SIGTTOU, unix.SIGURG,
			unix.SIGWINCH, 32, 33: // these signals do not terminate a process, or are reserved by libc
		default:
			wantExit(t, testutil.Must(new(Starter).Start(shell(fmt.Sprintf("kill -%d $$", n)), signals, nil)), 128+n)
		}
	}
}

// The command sees the same process state as it would without lockrun.
func TestChildInheritsProcessState(t *testing.T) {
	t.Parallel()
	if err := exec.Command("sh", "-c", "exec 9</dev/null; ulimit -Sn 777").Run(); err != nil {
		t.Skip("the limit on descriptors cannot be lowered here")
	}
	script := `pwd; umask; ulimit -Sn; ulimit -Hn; readlink /proc/$$/fd/1; printf "%s|" "$0" "a b" "" "*"
		(exec grep -E "^Sig(Ign|Blk|Pnd)" /proc/self/status)`
	descriptors := `; (exec ls -l /proc/self/fd | sed "s/.* \([0-9]* -> .*\)/\1/" | grep -v /fd$ | grep -v pipe:)`
	befores := map[string]string{
		"plain":     `:`,
		"limits":    `ulimit -Sn 777; umask 027`,
		"inherited": `exec 3</dev/null 7</dev/null 9</etc/passwd`,
		"no stdin":  `exec <&-`,
		"ignored":   `trap "" HUP INT TTIN TTOU TSTP`,
	}
	if recordsInherited { // without cgo, lockrun cannot restore closed descriptors or most ignored signals
		befores["no stdin out"] = `exec <&- 2>&-`
		befores["all ignored"] = `trap "" HUP INT QUIT USR1 USR2 PIPE ALRM TERM CHLD CONT TTIN TTOU TSTP WINCH URG VTALRM PROF RTMIN RTMAX`
	}
	for name, before := range befores {
		t.Run(name, func(t *testing.T) {
			script := script
			if recordsInherited || name != "no stdin" {
				script += descriptors
			}
			line := `via() (` + before + `; exec "$@" >seen); via bash look && mv seen direct && via ` + lockrun
			s := newStage(t, line, plan{Argv: []string{"bash", "look"}})
			s.write("look", script)
			s.start().want(0, CauseNone)
			got, want := s.read("seen"), s.read("direct")
			if got != want {
				t.Errorf("through lockrun:\n%s\ndirectly:\n%s", got, want)
			}
			if strings.Count(want, "\n") < 8 {
				t.Errorf("the script printed too little process state: %q", want)
			}
		})
	}
}

func TestChildGetsTheSignalMask(t *testing.T) {
	t.Parallel()
	s := beginVia(t, `exec >mask "$EXE" block`, plan{Argv: []string{"grep", "SigBlk", "/proc/self/status"}})
	s.want(0, CauseNone)
	if got, want := s.read("mask"), fmt.Sprintf("SigBlk:\t%016x\n", blockedMask()); got != want {
		t.Errorf("the command has %q, lockrun's parent %q", got, want)
	}
}

// If lockrun left SIGCHLD ignored, the kernel would reap the command automatically, and the exit
// code would be lost.
func TestIgnoredCHLDLosesNoStatus(t *testing.T) {
	t.Parallel()
	for range 5 {
		beginVia(t, `trap "" CHLD; exec`, plan{Script: "exit 5"}).want(5, CauseNone)
	}
}

// Supervising a job must not reap or kill other children, such as hooks, that lockrun starts with
// os/exec.
func TestOtherChildrenAreNotReaped(t *testing.T) {
	if delegated(t, "exec") {
		return
	}
	j := shell("until test -e done; do (setsid true &); sleep 0.02; done; sleep 600 & exit 6")
	j.Descendants = Kill
	tree := testutil.Must(new(Starter).Start(j, Listen(), nil))
	go func() {
		for range 50 {
			if err := exec.Command("sh", "-c", "exit 3").Run(); fmt.Sprint(err) != "exit status 3" {
				t.Errorf("a short process: %v", err)
			}
		}
		os.WriteFile("done", nil, 0o600)
	}()
	hook := exec.Command("cat")
	input := testutil.Must(hook.StdinPipe())
	hook.Start()
	wantExit(t, tree, 6)
	input.Close()
	if err := hook.Wait(); err != nil {
		t.Errorf("a process that outlives the job: %v", err)
	}
}

// If unrelated processes counted as descendants, stopping a job would kill every process on the
// host.
func TestUnrelatedProcessesAreNotDescendants(t *testing.T) {
	if delegated(t, "exec") {
		return
	}
	for _, g := range []helper{{}, {pid: 1 << 30}} {
		tree := Tree{self: os.Getpid(), ownGroup: syscall.Getpgrp(), guard: g, seesProcesses: true}
		if found := tree.descendants(); len(found) > 0 {
			t.Errorf("with guard %d, a process without children has the descendants %v", g.pid, found)
		}
	}
}

// The kernel sends the command its parent-death signal when the OS thread that started the command
// exits. That thread must survive while other threads are created and destroyed.
func TestThreadsComeAndGo(t *testing.T) {
	if delegated(t, "exec") {
		return
	}
	tree := testutil.Must(new(Starter).Start(shell("until test -e done; do sleep 0.02; done; exit 3"), Listen(), nil))
	for range 200 {
		var thread sync.WaitGroup
		thread.Go(runtime.LockOSThread) // a goroutine that exits while locked terminates its OS thread
		thread.Wait()
	}
	testutil.WriteFile(t, "done", "", 0o600)
	wantExit(t, tree, 3)
}

// lockrun raises its own timer slack, but the command must inherit the original value.
func TestCommandKeepsItsTimerSlack(t *testing.T) {
	t.Parallel()
	s := beginVia(t, "echo 70000 >/proc/self/timerslack_ns; exec", plan{Script: "cat /proc/self/timerslack_ns >slack"})

	s.want(0, CauseNone)
	if s.read("slack") != "70000\n" {
		t.Errorf("the command's timer slack is %q, want 70000", s.read("slack"))
	}
}
