package supervise

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/testkit/testserver/seccomp"
)

// kernel describes a simulated Linux system on which some features are unavailable.
type kernel struct {
	refuses []seccomp.Refusal
	hides   bool     // /proc has hidepid=2
	lazy    bool     // there is no subreaper, and init reaps no orphans
	gaps    []string // phrases expected in the result of Unprotected
}

var kernels = map[string]kernel{
	"no subreaper":            {refuses: []seccomp.Refusal{seccomp.Subreaper}, gaps: []string{"subreaper"}},
	"no subreaper, lazy init": {lazy: true, gaps: []string{"subreaper"}},
	"no death signal":         {refuses: []seccomp.Refusal{seccomp.DeathSignal}, gaps: []string{"death signal"}},
	"no prctl":                {refuses: []seccomp.Refusal{seccomp.Prctl}, gaps: []string{"subreaper", "death signal"}},
	"no boot clock":           {refuses: []seccomp.Refusal{seccomp.BootClock}},
	"hidepid":                 {hides: true, gaps: []string{"hidepid"}},
}

// hidepidArgs holds the unshare arguments that run a command with /proc mounted hidepid=2. It also
// drops root's group and capabilities, which would bypass hidepid.
const hidepidArgs = `-m sh -c 'mount -t proc -o hidepid=2 proc /proc &&
	exec setpriv --regid 65534 --clear-groups --inh-caps -all --bounding-set -all "$@"' sh`

// begin starts lockrun with the restrictions in k. It provides the job with ./hidden/sleep and
// ./hidden/sh. If k.hides is set, these binaries are unreadable, which makes hidepid hide their
// processes.
func (k kernel) begin(t *testing.T, p plan) *stage {
	t.Helper()
	needsLinux(t)

	via := "exec"
	switch {
	case k.hides:
		needs(t, "setpriv")
		via = unshare(t, hidepidArgs)
	case k.lazy:
		via = `exec "$EXE" lazy`
	}

	// Make the binaries unreadable only when testing hidepid. Only root can read the environment of
	// a process whose binary is unreadable, which would add an unintended restriction to the other
	// cases.
	mode := "755"
	if k.hides {
		mode = "111"
	}

	copies := `mkdir hidden; for p in sleep sh; do cp "$(command -v $p)" hidden/$p; chmod ` + mode + ` hidden/$p; done; `
	s := newStage(t, copies+via+" "+lockrun, p)
	s.Stderr = os.Stderr
	if err := seccomp.Do(k.refuses, s.Start); err != nil {
		t.Fatal(err)
	}
	return s
}

func onEachKernel(t *testing.T, test func(*testing.T, kernel)) {
	t.Parallel()
	for name, k := range kernels {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, k)
		})
	}
}

// survivors is a script that starts processes that ignore SIGTERM. It covers processes inside and
// outside the job's process group, both with live parents and orphaned.
const survivors = `(trap '' TERM
	./hidden/sleep 600 & echo $! >group
	setsid ./hidden/sleep 600 & echo $! >daemon)
	(trap '' TERM; exec env -i setsid ./hidden/sleep 600) & echo $! >unmarked
	(trap '' TERM; exec ./hidden/sh -c './hidden/sleep 600 & echo $! >grandchild; wait') &
	`

var survivorNames = []string{"group", "daemon", "unmarked", "grandchild"}

func TestAnyKernelStopsTheTree(t *testing.T) {
	onEachKernel(t, func(t *testing.T, k kernel) {
		s := k.begin(t, plan{Script: survivors + "wait", Timeout: soon, Grace: soon})
		s.awaitSleep(survivorNames...)
		s.cue()

		rep := s.want(143, CauseTimeout)
		s.wantDead(survivorNames...)
		if len(rep.Warnings) > 0 {
			t.Errorf("got warnings %q", rep.Warnings)
		}

		for _, gap := range k.gaps {
			if !strings.Contains(fmt.Sprint(rep.Unprotected), gap) {
				t.Errorf("%q is not among the gaps %q", gap, rep.Unprotected)
			}
		}
		if len(rep.Unprotected) != len(k.gaps) {
			t.Errorf("the gaps are %q, want %q", rep.Unprotected, k.gaps)
		}
	})
}

func TestAnyKernelStopsWhatOutlivesASignal(t *testing.T) {
	onEachKernel(t, func(t *testing.T, k kernel) {
		s := k.begin(t, plan{Script: survivors + "wait", Grace: soon})
		s.awaitSleep(survivorNames...)
		s.signal("lockrun", unix.SIGTERM)

		s.want(143, CauseSignal)
		s.wantDead(survivorNames...)
	})
}

// The grace period before SIGKILL is an hour, so the test passes only if these processes receive
// SIGTERM.
func TestAnyKernelSendsTermFirst(t *testing.T) {
	onEachKernel(t, func(t *testing.T, k kernel) {
		const script = `./hidden/sh -c './hidden/sleep 600 & echo $! >group; wait' &
			setsid ./hidden/sleep 600 & echo $! >daemon
			until test -e cue; do sleep 0.01; done`

		s := k.begin(t, plan{Script: script, Descendants: Kill})
		s.awaitSleep("group", "daemon")
		s.cue()

		s.want(0, CauseNone)
		s.wantDead("group", "daemon")
	})
}

func TestAnyKernelWaitsForDescendants(t *testing.T) {
	onEachKernel(t, func(t *testing.T, k kernel) {
		for _, how := range []string{"", "setsid"} {
			s := k.begin(t, plan{Script: how + " ./hidden/sh -c 'sleep 0.3; echo >finished' &", Descendants: Wait})

			s.want(0, CauseNone)
			if s.read("finished") == "" {
				t.Errorf("lockrun did not wait for %q", how+" sh")
			}
		}
	})
}

func TestAnyKernelHasAGuard(t *testing.T) {
	onEachKernel(t, func(t *testing.T, k kernel) {
		s := k.begin(t, plan{Script: survivors + "wait", Keep: true})
		s.awaitSleep(survivorNames...)
		s.awaitScan("lockrun")
		s.signal("lockrun", unix.SIGKILL)

		s.awaitDead(survivorNames...)
		s.eventually("the guard releases the file lock", s.unlocked)
	})
}

func TestCommandStartsWithoutPrctlAndWithoutAGuard(t *testing.T) {
	t.Parallel()
	k := kernel{refuses: []seccomp.Refusal{seccomp.Prctl, {Call: unix.SYS_SOCKETPAIR, Errno: unix.EPERM}}}

	rep := k.begin(t, plan{Script: "exit 5"}).want(5, CauseNone)
	if !strings.Contains(fmt.Sprint(rep.Warnings), "cannot start the guard") {
		t.Errorf("got warnings %q", rep.Warnings)
	}
}

// roleLazy simulates an init process that reaps its direct child but no orphans. A seccomp filter
// prevents the child from becoming a subreaper.
func roleLazy(args []string) {
	unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)

	child := exec.Command(args[0], args[1:]...)
	if err := seccomp.Do([]seccomp.Refusal{seccomp.Subreaper}, child.Start); err != nil {
		panic(err)
	}

	if child.Wait() != nil { // lockrun was killed; stay alive so that its guard also encounters unreaped zombies
		time.Sleep(2 * waitTimeout)
	}
}
