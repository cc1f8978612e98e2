package supervise

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// unshare returns a command prefix that runs a command in new namespaces. It skips the test if the
// namespaces cannot be created.
func unshare(t *testing.T, args string) string {
	t.Helper()
	needsLinux(t)
	if out, err := exec.Command("sh", "-c", "unshare "+args+" true").CombinedOutput(); err != nil {
		t.Skipf("cannot create namespaces: %s", out)
	}
	return "exec unshare " + args
}

func TestWithoutProc(t *testing.T) {
	t.Parallel()
	via := unshare(t, `-m sh -c 'mount -t tmpfs none /proc && exec "$@"' sh`)
	rep := beginVia(t, via, plan{Script: "sleep 0.1; exit 5"}).want(5, CauseNone)
	if len(rep.Warnings) > 0 || !strings.Contains(fmt.Sprint(rep.Unprotected), "mount /proc") {
		t.Errorf("unexpected report: %+v", rep)
	}

	beginVia(t, via, plan{Script: "trap '' TERM; sleep 600 & echo >cue; wait", Kill: soon}).want(137, CauseDeadline)

	beginVia(t, via, plan{Script: "sleep 600 & echo $! >group; kill -9 $PPID; wait"}).awaitDead("command", "group")
}

func TestProcOfAnotherNamespace(t *testing.T) {
	t.Parallel()
	via := unshare(t, "--pid --fork --kill-child") + ` sh -c '"$@"; sleep 600' sh` // keep PID 1 alive, because its exit would kill every process in the namespace
	t.Run("a process not confirmed dead is not gone", func(t *testing.T) {
		rep := beginVia(t, via, plan{Script: "setsid sh -c 'echo >cue; sleep 600' & wait", Kill: soon}).report()
		if rep.Cause != CauseDeadline || rep.Gone || rep.Left != 1 || !strings.Contains(fmt.Sprint(rep.Unprotected), "another PID namespace") {
			t.Errorf("unexpected report: %+v", rep)
		}
	})
	t.Run("the guard exits", func(t *testing.T) {
		s := beginVia(t, via, plan{Script: "setsid sleep 600 & read x x x ppid x </proc/self/stat; echo $ppid >parent; wait"})
		s.findGuard("parent")
		s.signal("parent", unix.SIGKILL)
		s.awaitDead("guard")
	})
}

// As PID 1, lockrun reaps all orphans.
func TestPIDOneReaps(t *testing.T) {
	if delegated(t, unshare(t, `--pid --fork --mount-proc sh -c 'trap "" CHLD; exec "$@"' sh`)) {
		return
	}
	signals, j := Listen(), shell(`for i in $(seq 30); do (sleep 0.0$((i % 9)) &); done; exit 5`)
	j.Descendants = Wait
	for range 4 {
		wantExit(t, testutil.Must(new(Starter).Start(j, signals, nil)), 5)
		if all := testutil.Must(filepath.Glob("/proc/[0-9]*")); len(all) != 1 {
			t.Errorf("there are zombies among %v", all)
		}
	}
}

func TestOnlyThePortableBuildHasProtectionGaps(t *testing.T) {
	if list := Unprotected(); portable != (len(list) > 0) {
		t.Errorf("Unprotected() = %q", list)
	}
}
