package supervise

import (
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func prepared(s *Starter) *helpers {
	s.Prepare()
	<-s.prepared.started
	return s.prepared
}

func wantNoChildren(t *testing.T) {
	t.Helper()
	if left := proctable.Children(os.Getpid()); len(left) > 0 {
		t.Errorf("the processes %v are left", left)
	}
}

func TestPreparedGateBecomesTheCommand(t *testing.T) {
	if delegated(t, "exec") {
		return
	}

	var s Starter
	s.Prepare()
	s.Prepare()
	s.Discard()
	wantNoChildren(t)

	gate := prepared(&s).gate.pid
	tree := testutil.Must(s.Start(shell("exit $(($$ % 100))"), Listen(), nil))
	s.Prepare() // has no effect while a job is running
	wantExit(t, tree, gate%100)
	wantNoChildren(t)
}

func TestHelpersKilledDuringTheWaitAreReplaced(t *testing.T) {
	if delegated(t, "exec") {
		return
	}

	signals := Listen()
	j := shell("exit 5")
	j.Warn = func(text string) { t.Error(text) }

	for i := range 2 {
		var s Starter
		h := prepared(&s)
		victim := []helper{h.guard, h.gate}[i]
		victim.Readable(waitTimeout)
		unix.Kill(victim.pid, unix.SIGKILL)
		for alive(victim.pid) {
			time.Sleep(time.Millisecond)
		}

		wantExit(t, testutil.Must(s.Start(j, signals, nil)), 5)
		wantNoChildren(t)
	}
}

func TestCommandWaitsForASlowGuard(t *testing.T) {
	if delegated(t, "exec") {
		return
	}

	// Replace the guard's socket, so that the test can act as the guard.
	var s Starter
	h := prepared(&s)
	pair := testutil.Must(unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0))
	h.guard.Socket = guard.Socket(pair[0])
	time.AfterFunc(soon, func() {
		os.WriteFile("ready", nil, 0o600)
		guard.Socket(pair[1]).Send(guard.Ready, guard.Version)
	})

	wantExit(t, testutil.Must(s.Start(shell("test -e ready"), Listen(), nil)), 0)
}

// The gate process must check the deadline itself, because lockrun may be frozen between checking
// the deadline and sending the command.
func TestGateRefusesToStartAfterTheDeadline(t *testing.T) {
	if delegated(t, "exec") {
		return
	}

	h := testutil.Must(new(Starter).take())
	defer h.discard()
	h.gate.Open(guard.Command{Path: "/bin/true", Argv: []string{"true"}, Deadline: boottime.Now()})

	if kind, errno, err := h.gate.awaitMessage(); kind != guard.Failed || errno != int64(unix.ETIMEDOUT) {
		t.Errorf("the gate sent %v, %v, %v; want Failed with ETIMEDOUT", kind, errno, err)
	}
}

func TestIdleHelpersExitWithLockrun(t *testing.T) {
	t.Parallel()
	newStage(t, `exec "$EXE" prepare`, plan{}).start().awaitDead("guard", "gate")
}
