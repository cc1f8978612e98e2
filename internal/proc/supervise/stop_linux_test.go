package supervise

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const (
	soon = 200 * time.Millisecond           // a short delay; no test requires anything to finish within it
	idle = "; while :; do sleep 0.02; done" // script suffix that loops until a trap exits the shell
)

func TestStop(t *testing.T) {
	t.Parallel()
	const obedient, stubborn = "trap 'exit 9' TERM", "trap '' TERM"
	for name, c := range map[string]struct {
		plan  plan
		code  int
		cause Cause
		least time.Duration
	}{
		"deadline":                {plan{Script: obedient, Term: soon, Kill: time.Hour}, 9, CauseDeadline, soon},
		"deadline, then KILL":     {plan{Script: stubborn, Term: soon, Kill: time.Second}, 137, CauseDeadline, time.Second},
		"deadline cuts the grace": {plan{Script: stubborn, Stop: true, Term: 4 * time.Second, Kill: 4 * time.Second}, 137, CauseLost, 4 * time.Second},
		"timeout":                 {plan{Timeout: soon}, 143, CauseTimeout, 0},
		"timeout, then KILL":      {plan{Script: stubborn, Timeout: soon, Grace: soon}, 137, CauseTimeout, soon},
		"stop, then KILL":         {plan{Script: stubborn, Stop: true, Grace: soon}, 137, CauseLost, soon},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := beginFamily(t, c.plan)
			began := time.Now()
			s.cue()
			s.want(c.code, c.cause)
			s.wantDead(members...)
			if took := time.Since(began); took < c.least || took > c.least+10*time.Second {
				t.Errorf("the job ended after %v, want %v", took, c.least)
			}
		})
	}
}

// If the command exits before the deadline, the result must not be CauseDeadline, even if lockrun
// was frozen until after the deadline.
func TestExitBeforeTheDeadlineOfAFrozenLockrun(t *testing.T) {
	t.Parallel()
	s := begin(t, plan{Script: "exit 4", Freeze: true, Kill: time.Nanosecond})
	s.awaitDead("command")
	s.cue()
	s.awaitState("lockrun", "T")
	s.signal("lockrun", unix.SIGCONT)
	s.want(4, CauseNone)
}

// A late lease renewal must not extend a deadline that has already passed, because the guard may
// have killed the command.
func TestPassedDeadlineCannotBeExtended(t *testing.T) {
	d, now := new(Deadline), boottime.Now()
	d.Set(now-time.Second, now-time.Millisecond)
	d.Set(now+time.Hour, now+time.Hour)
	if term, kill := d.get(); term > now || kill > now {
		t.Errorf("the deadlines were moved to %v and %v from now", term-now, kill-now)
	}
}

func TestLeftProcessesAreCounted(t *testing.T) {
	needsLinux(t)
	t.Parallel()
	for left, want := range map[int]string{
		1: "a process that the command started is still running",
		2: "2 processes that the command started are still running",
	} {
		s := begin(t, plan{Script: strings.Repeat("sleep 600 & ", left) + "echo $! >last; exit 6"})
		rep := s.report()
		if rep.Result != (Result{Code: 6, Ended: true, Gone: true, Left: left}) || len(rep.Warnings) > 0 || !strings.Contains(fmt.Sprint(rep.Notices), want) {
			t.Errorf("%+v, want %q", rep, want)
		}
		s.Wait()
		s.awaitSleep("last")
	}
}

// While lockrun waits for descendants under the Wait policy, a signal, a timeout, Stop or the
// deadline still terminates them.
func TestAwaitedDescendantsCanBeStopped(t *testing.T) {
	t.Parallel()
	for cause, p := range map[Cause]plan{
		CauseSignal:   {},
		CauseTimeout:  {Timeout: soon},
		CauseLost:     {Stop: true},
		CauseStopped:  {Stop: true, Cause: CauseStopped},
		CauseDeadline: {Kill: time.Hour},
	} {
		p.Script, p.Descendants = "setsid sleep 600 & sleep 600 &", Wait
		s := begin(t, p)
		s.awaitDead("command")
		s.cue()
		if cause == CauseSignal {
			s.signal("lockrun", unix.SIGTERM)
		}
		s.want(0, cause)
	}
}

// lockrun must not hang on a process that cannot be killed. The test uses the cgroup v1 freezer,
// which prevents even SIGKILL from taking effect.
func TestUnkillable(t *testing.T) {
	needsLinux(t)
	t.Parallel()
	cg, err := os.MkdirTemp("/sys/fs/cgroup/freezer", "lockrun-test-")
	if err != nil {
		t.Skipf("no freezer: %v", err)
	}
	t.Cleanup(func() { os.Remove(cg) })
	s := beginVia(t, reaper, plan{Script: "echo $$ >" + cg + "/cgroup.procs; exec sleep 600", Stop: true, Grace: soon, Keep: true})
	s.awaitSleep("command")
	state := filepath.Join(cg, "freezer.state")
	if err := os.WriteFile(state, []byte("FROZEN"), 0o644); err != nil {
		t.Skipf("cannot freeze the cgroup: %v", err)
	}
	defer s.awaitDead("command")
	defer os.WriteFile(state, []byte("THAWED"), 0o644)
	s.eventually("the cgroup is frozen", func() bool { return contents(state) == "FROZEN\n" })
	s.cue()
	if rep := s.report(); rep.Result != (Result{Cause: CauseLost, Left: 1}) || fmt.Sprint(rep.Warnings) != "[a process could not be killed]" {
		t.Errorf("unexpected report: %+v", rep)
	}

	s.awaitDead("lockrun")
	time.Sleep(soon)
	if s.unlocked() {
		t.Error("the file lock was released while the job is still alive")
	}

	os.WriteFile(state, []byte("THAWED"), 0o644)
	s.eventually("the guard releases the file lock", s.unlocked)
}

// A scan of /proc can miss a chain of processes that each fork and exit. lockrun must not report
// the job as gone while the chain is running. The chain holds a file lock, by which the test
// detects that it is still alive.
func TestForkChainIsNotReportedAsGone(t *testing.T) {
	t.Parallel()
	needs(t, "perl")
	const chain = `trap "" TERM HUP; exec perl -e 'open L, ">lock"; flock L, 2; while (time < $^T + 2) { exit if fork } print L "end"'`
	for _, policy := range []Policy{Wait, Kill} {
		s := begin(t, plan{Script: chain, Descendants: policy, Grace: time.Millisecond})
		rep := s.report()
		if rep.Gone && !s.unlocked() || policy == Wait && !(rep.Gone && s.read("lock") == "end") {
			t.Errorf("policy %v: %+v; the chain wrote %q", policy, rep, s.read("lock"))
		}
		s.eventually("the chain has ended", s.unlocked)
	}
}

// A process whose main thread has exited appears as a zombie although its other threads still run.
// Both lockrun and the guard must kill such a process.
func TestZombieWithLivingThreads(t *testing.T) {
	needsLinux(t)
	t.Parallel()
	const script = `setsid "$EXE" headless >zombie & until test -s zombie; do sleep 0.01; done; `
	threads := func(s *stage) int { return len(testutil.Must(filepath.Glob(procFile(s.pid("zombie"), "task/*")))) }
	s := begin(t, plan{Script: script + "exit 6", Descendants: Kill, Grace: soon})
	s.want(6, CauseNone)
	if n := threads(s); n > 1 {
		t.Errorf("%d threads are left", n)
	}

	s = begin(t, plan{Script: script + "wait"})
	s.pid("zombie")
	s.awaitScan("lockrun") // a zombie's environment is unreadable, so the guard cannot find it later by LOCKRUN_OWNER
	s.Process.Kill()
	s.eventually("all threads have exited", func() bool { return threads(s) <= 1 }) // its new parent may not have reaped it yet
}

// The command must not start after the deadline. If lockrun was frozen just before starting it,
// another host may now hold the lease.
func TestNothingStartsAfterTheDeadline(t *testing.T) {
	t.Parallel()
	if rep := begin(t, plan{Deadline: -time.Millisecond}).report(); !strings.Contains(rep.Error, "no process could be started") || rep.Ended {
		t.Errorf("unexpected report: %+v", rep)
	}
}

func TestKilledCommandLeavesNothing(t *testing.T) {
	t.Parallel()
	for _, p := range []plan{
		{Descendants: Leave},
		{Descendants: Wait},
		{Descendants: Leave, Script: "trap 'exit 143' TERM"}, // simulates a wrapper shell reporting that its child was killed
	} {
		s := beginFamily(t, p)
		s.signal("command", unix.SIGTERM)

		s.want(143, CauseNone)
		s.wantDead(members...)
	}
}

// In each case, the job exits during the grace period. Result.StopDenied must be true only if
// lockrun could not signal any of the job's processes and nothing else killed the job.
func TestStopDeniedWithoutPermissionToSignal(t *testing.T) {
	t.Parallel()
	needsLinux(t)
	needs(t, "setpriv")
	needsRoot(t)

	const work = `setpriv --reuid 65534 sh -c 'trap "exit 0" USR1; echo $$; while :; do sleep 0.05; done' >worker`
	for _, c := range []struct {
		script string
		end    unix.Signal
		ranOn  bool
	}{
		{"exec " + work, unix.SIGUSR1, true},
		{"exec " + work, unix.SIGKILL, false},
		{"trap 'exit 0' TERM; " + work + " & wait", unix.SIGUSR1, false},
	} {
		s := beginVia(t, "exec setpriv --bounding-set -kill", plan{Script: c.script, Stop: true, Cause: CauseStopped})
		s.awaitFile("worker", "\n")
		s.cue()
		s.awaitFile("warning", "no permission to kill the job")

		s.signal("worker", c.end)
		if rep := s.report(); rep.StopDenied != c.ranOn || !rep.Gone || rep.Cause != CauseStopped {
			t.Errorf("%s, %v: %+v", c.script, c.end, rep)
		}
	}
}
