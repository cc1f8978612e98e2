package supervise

import (
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// leavesWorker is a shell snippet that leaves a worker behind. Like every background process of a script,
// the worker ignores SIGINT.
const leavesWorker = `sh -c 'echo $$ >worker; while :; do read line <fifo; done' &`

func withWorker() plan { return plan{Script: "mkfifo fifo; " + leavesWorker, Descendants: Auto} }

func TestCtrlCEndsTheWaitForWorkers(t *testing.T) {
	t.Parallel()
	needsLinux(t)

	s := typed(t, lockrun, withWorker())
	s.awaitFile("progress", "waiting for")
	s.send(ctrlC)

	if rep := s.report(); !rep.Unfinished || rep.Signal != syscall.SIGINT || rep.Left != 0 {
		t.Errorf("%+v, want the worker to be ended by SIGINT", rep)
	}
	s.awaitShell()
}

func TestCtrlZSuspendsTheWaitForWorkers(t *testing.T) {
	t.Parallel()
	needsLinux(t)

	s := typed(t, lockrun, withWorker())
	s.awaitFile("progress", "waiting for")
	s.send(ctrlZ)
	s.await("Stopped")
	s.awaitState("worker", "T")

	s.send("fg\n")
	s.awaitState("worker", "S")
}

func TestTheWaitForWorkersIsLimited(t *testing.T) {
	t.Parallel()
	needsLinux(t)

	p := withWorker()
	p.WorkerWait = workerNoticeDelay / 10
	s := begin(t, p)

	rep := s.report()
	if rep.Code != 0 || rep.Cause != CauseNone || !rep.Gone || !strings.HasPrefix(strings.Join(rep.Warnings, ""), "an hour has passed") {
		t.Errorf("%+v, want a success and a warning", rep)
	}
	testutil.Check(t, s.Wait())
	s.awaitState("worker", "S")
}

func TestWorkersThatCannotBeInspectedAreNotAwaited(t *testing.T) {
	t.Parallel()

	p, via := withWorker(), "exec"
	if !portable { // without this capability, root may not list another user's descriptors
		needsRoot(t)
		needs(t, "setpriv")
		p.Script, via = `setpriv --reuid 65534 sh -c 'while :; do sleep 1; done' &`, "exec setpriv --bounding-set -sys_ptrace"
	}

	s := beginVia(t, via, p)
	if rep := s.report(); !rep.Gone || rep.Left == 0 || len(rep.Warnings) > 0 {
		t.Errorf("%+v, want the worker to be left running", rep)
	}
}
