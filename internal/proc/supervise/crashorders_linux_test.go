package supervise

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/testkit/testserver/seccomp"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// followCrashOrders stands in for main in the guard process. It writes an environment variable to a
// relative path, so that tests can check that the guard has lockrun's environment and working
// directory.
func followCrashOrders() {
	os.WriteFile("followed", []byte(guard.Orders()+" "+os.Getenv("HEIR")+"\n"), 0o600)
}

// roleReaper runs a command under a dedicated subreaper, so that the command's guard does not
// mistake other tests' orphans for processes of its job. If the file "neighbour" appears,
// roleReaper runs that script as its own child, as a service manager would.
func roleReaper(args []string) {
	unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)

	child := exec.Command(args[0], args[1:]...)
	child.Env = append(os.Environ(), "HEIR=me")
	child.Start()

	go func() {
		for contents("neighbour") == "" {
			time.Sleep(10 * time.Millisecond)
		}
		exec.Command("sh", "neighbour").Start()
	}()

	for err := error(nil); err == nil; {
		_, err = wait4(-1, nil, 0)
	}
}

const reaper = `exec "$EXE" reaper`

// outcome kills lockrun, waits for the guard to exit, and returns the text that followCrashOrders
// wrote, if any.
func (s *stage) outcome() string {
	s.t.Helper()
	s.findGuard("lockrun")
	s.signal("lockrun", unix.SIGKILL)
	s.awaitDead("guard")

	return s.read("followed")
}

func TestCrashOrdersRunAfterTheWholeTreeIsDead(t *testing.T) {
	needsLinux(t)
	t.Parallel()

	s := beginVia(t, reaper, plan{Script: "trap 'echo >forwarded' WINCH\n" + family, CrashOrders: "orders"})
	s.awaitSleep(members[1:]...)
	s.killGuard()
	s.findGuard("lockrun")
	s.signal("lockrun", unix.SIGWINCH) // lockrun forwards this signal only after it has set up the new guard
	s.awaitFile("forwarded", "\n")

	s.signal("lockrun", unix.SIGKILL)
	s.awaitFile("followed", "orders me\n")
	s.wantDead(members...)
}

func TestCrashOrdersApplyBeforeAndAfterTheJob(t *testing.T) {
	needsLinux(t)
	t.Parallel()

	for _, when := range []string{"before", "after"} {
		newStage(t, `HEIR=me exec "$EXE" die `+when, plan{}).start().awaitFile("followed", "orders me\n")
	}
}

// roleDie simulates a lockrun that calls SetCrashOrders and is then killed, either before or after
// running a job.
func roleDie(args []string) {
	var s Starter
	s.Prepare()
	s.SetCrashOrders("orders")
	<-s.prepared.started

	if args[0] == "after" {
		signals := Listen()
		testutil.Must(s.Start(shell("exit 1"), signals, nil)).Wait()
		testutil.Must(s.Start(shell("exit 1"), signals, nil)).Wait()
	}
	unix.Kill(os.Getpid(), unix.SIGKILL)
}

func TestNoCrashOrdersIfProcessesMayBeHidden(t *testing.T) {
	t.Parallel()
	p := plan{Script: "exec sleep 600", CrashOrders: "orders"}

	for name, begin := range map[string]func(*testing.T) *stage{
		"no subreaper": func(t *testing.T) *stage { return kernel{refuses: []seccomp.Refusal{seccomp.Subreaper}}.begin(t, p) },
		"hidepid":      func(t *testing.T) *stage { return kernel{hides: true}.begin(t, p) },
		"no /proc": func(t *testing.T) *stage {
			if portable {
				return begin(t, p)
			}
			return beginVia(t, unshare(t, `-m sh -c 'mount -t tmpfs none /proc && exec "$@"' sh`), p)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if followed := begin(t).outcome(); followed != "" {
				t.Errorf("the guard has carried out %q", followed)
			}
		})
	}
}

// beginWithOtherUser starts a job containing a process, named "other", that lockrun and its guard
// lack permission to kill.
func beginWithOtherUser(t *testing.T, p plan) *stage {
	needsLinux(t)
	needs(t, "setpriv")
	needsRoot(t)
	t.Parallel()

	p.Script = `setpriv --reuid 65534 sleep 600 & echo $! >other; sleep 600 & echo $! >own; wait`
	p.CrashOrders = "orders"

	s := beginVia(t, reaper+" setpriv --inh-caps -kill --bounding-set -kill", p)
	s.awaitSleep("other", "own")
	s.awaitScan("lockrun")
	return s
}

func TestCrashOrdersWaitForAnotherUsersProcess(t *testing.T) {
	s := beginWithOtherUser(t, plan{})
	s.signal("lockrun", unix.SIGKILL)
	s.awaitDead("own")
	s.awaitRounds(3)
	s.wantNotFollowed()

	s.signal("other", unix.SIGKILL)
	s.awaitFile("followed", "orders me\n")
}

// If lockrun exits because it cannot kill the job, the guard must not treat that exit as a crash
// and release the lease. lockrun has already reported that the lease is held until it expires.
func TestNoCrashOrdersAfterLockrunGaveUp(t *testing.T) {
	s := beginWithOtherUser(t, plan{Stop: true, Grace: time.Millisecond})
	s.cue()
	if rep := s.report(); rep.Gone {
		t.Fatalf("the job is gone: %+v", rep)
	}

	s.awaitDead("lockrun")
	s.signal("other", unix.SIGKILL)
	s.awaitDead("guard")
	s.wantNotFollowed()
}

func (s *stage) wantNotFollowed() {
	s.t.Helper()
	if s.read("followed") != "" {
		s.t.Error("the guard has followed its crash orders")
	}
}
