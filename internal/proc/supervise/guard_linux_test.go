package supervise

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// family is a shell script that starts every kind of descendant that this build can find. members
// lists the names of the descendants' PID files.
var family, members = func() (string, []string) {
	script := `sleep 600 & echo $! >group
		env -i sh -c 'sleep 600 & echo $! >barechild; exec sleep 600' & echo $! >bare`
	names := []string{"command", "group", "bare", "barechild"}

	// "named" imitates the guard's process name, and must still be killed. It is a shell, because
	// Rust's sleep cannot be renamed, and its blocking script is called 600 for awaitSleep.
	if !portable {
		script += `
			setsid sleep 600 & echo $! >session
			setsid sh -c 'sleep 600 & echo $! >daemon'
			mkfifo unwritten; echo 'read line <unwritten' >600
			ln -s "$(command -v sh)" ` + guard.Name + `; setsid ./` + guard.Name + ` 600 & echo $! >named`
		names = append(names, "session", "daemon", "named")
	}
	return script + "; until wait; do :; done", slices.Clip(names)
}()

// beginFamily starts a job that runs p.Script followed by the family script, and waits until all of
// the descendants have started.
func beginFamily(t *testing.T, p plan) *stage {
	t.Helper()
	p.Script += "\n" + family
	s := begin(t, p)
	s.awaitSleep(members[1:]...)
	return s
}

// All of the job's processes must die within a second after lockrun is killed with SIGKILL. The
// guard must hold the file lock from Job.Keep until they are dead.
func TestGuardKillsTheTreeWhenLockrunDies(t *testing.T) {
	var took [5]time.Duration
	for i := range took {
		s := beginVia(t, reaper, plan{Script: family, Keep: true})
		s.awaitSleep(members[1:]...)
		s.findGuard("lockrun")
		s.signal("lockrun", unix.SIGKILL)
		began := time.Now()
		for !s.unlocked() && time.Since(began) < waitTimeout { // spin, because sleeping could hide an early release of the lock
		}
		s.wantDead(members...)
		took[i] = time.Since(began)
		s.awaitDead("guard")
	}
	slices.Sort(took[:])
	if median := took[len(took)/2]; median > time.Second { // a single round may have measured a stall of the machine
		t.Errorf("killing the job took %v, want a median of at most 1s", took)
	}
}

// `su - user -c job` starts a process in a new session with a clean environment. Once that
// process's parent is dead, the guard can identify the process only from an earlier scan.
func TestGuardKillsProcessesWithACleanEnvironment(t *testing.T) {
	needsLinux(t)
	t.Parallel()
	s := begin(t, plan{Script: `env -i setsid sh -c 'sleep 600 & echo $! >daemon'
		env -i setsid sh -c 'echo $$ >su; sleep 600 & echo $! >job; wait' & wait`})
	s.awaitSleep("job", "daemon")
	s.awaitScan("lockrun")
	s.Process.Kill()
	s.awaitDead("su", "job", "daemon")
}

// The job may be a nested lockrun. The outer guard must not kill the inner guard, because only the
// inner guard can find new processes by the inner run's LOCKRUN_OWNER.
func TestKilledLockrunWithALockrunInside(t *testing.T) {
	t.Parallel()
	s := newStage(t, "echo $$ >outer; exec "+lockrun, plan{Argv: []string{os.Getenv("EXE"), "run", "inner"}})
	s.write("inner", plan{Script: "until test -e cue; do sleep 0.01; done; " + family}.json())
	s.start().awaitScan("lockrun")
	s.awaitScan("outer") // the outer guard has now seen the inner guard, and will not rescan immediately
	s.cue()
	s.awaitSleep(members[1:]...)
	s.Process.Kill()
	s.awaitDead(members...)
}

// While lockrun is frozen, the guard must kill the job at the deadline and then sleep instead of
// spinning. When lockrun resumes, it must report CauseDeadline.
func TestGuardKillsForAFrozenLockrun(t *testing.T) {
	t.Parallel()
	s := beginFamily(t, plan{Freeze: true, Kill: soon})
	guard := s.findGuard("lockrun")
	s.cue()
	s.awaitState("lockrun", "T")
	s.awaitDead(members...)
	s.eventually("the guard stops using CPU", func() bool {
		before := statFields(guard)[11:13] // utime and stime
		time.Sleep(500 * time.Millisecond)
		return stateOf(guard) == "S" && slices.Equal(before, statFields(guard)[11:13])
	})
	s.signal("lockrun", unix.SIGCONT)
	s.want(137, CauseDeadline)
}

// lockrun is frozen between reading the clock and checking the job's status. If the guard kills the
// job in that interval, lockrun must not report that the job exited on its own.
func TestGuardKillsBetweenClockReadAndStatusCheck(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		plan         plan
		commandExits bool
		code         int
	}{
		"a descendant that lockrun waits for": {plan{Script: "sleep 600 & echo $! >worker", Descendants: Wait}, true, 0},
		"the command":                         {plan{Script: "echo $$ >worker; exec sleep 600", Stop: true, Cause: CauseStopped}, false, 137},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			c.plan.Stall, c.plan.Term, c.plan.Kill = true, time.Second, time.Second
			s := begin(t, c.plan)
			s.awaitSleep("worker")
			if c.commandExits {
				s.awaitDead("command")
			}

			s.cue()
			s.awaitDead("worker")
			s.write("thaw", "\n")

			s.want(c.code, CauseDeadline)
		})
	}
}

// lockrun replaces a killed guard, up to a limit, and warns each time.
func TestKilledGuardIsReplaced(t *testing.T) {
	t.Parallel()
	s := beginFamily(t, plan{})
	for range maxGuardDeaths {
		s.killGuard()
	}
	s.signal("lockrun", unix.SIGTERM)
	warnings := fmt.Sprint(s.want(143, CauseSignal).Warnings)
	if strings.Count(warnings, "was killed; restarting it") != maxGuardDeaths-1 || !strings.Contains(warnings, "keeps dying") {
		t.Errorf("got warnings %s", warnings)
	}
	s.wantDead(members...)
}

func TestReplacementGuardKillsTheJob(t *testing.T) {
	t.Parallel()
	s := beginFamily(t, plan{Script: "trap 'echo >forwarded' WINCH"})
	s.killGuard()
	s.findGuard("lockrun")
	s.signal("lockrun", unix.SIGWINCH) // lockrun forwards this signal only after it has set up the new guard
	s.awaitFile("forwarded", "\n")
	s.Process.Kill()
	s.awaitDead(members...)
}

// The guard must kill the job even if the command kills or freezes lockrun immediately after
// starting, and even if the job can be identified only by its process group.
func TestGuardIsReadyBeforeTheCommandStarts(t *testing.T) {
	t.Parallel()
	for range 5 {
		const unmarked = `echo $$ >command; sleep 600 & echo $! >group; kill -9 $PPID; wait`
		begin(t, plan{Argv: []string{"env", "-i", "sh", "-c", unmarked}}).awaitDead("command", "group")
		if portable {
			continue
		}
		begin(t, plan{Script: `setsid sh -c 'echo $$ >session; kill -9 $0; sleep 600; true' $PPID & wait`}).awaitDead("command", "session")
	}
	s := begin(t, plan{Script: "kill -STOP $PPID; exec sleep 600", Deadline: 5 * time.Second})
	s.awaitDead("command")
	s.signal("lockrun", unix.SIGCONT)
	s.want(137, CauseDeadline)
}

// If the guard is not scheduled until after the original deadline, it must read pending deadline
// extensions before deciding to kill the job.
func TestLateGuardReadsDeadlineExtensionsFirst(t *testing.T) {
	if delegated(t, "exec") {
		return
	}
	d := new(Deadline)
	tree := testutil.Must(new(Starter).Start(shell("sleep 4; exit 4"), Listen(), d))
	guard := testutil.Must(os.FindProcess(tree.guard.pid))
	guard.Signal(unix.SIGSTOP)
	d.Set(never, boottime.Now()+3*time.Second)
	d.Set(never, boottime.Now()+time.Hour)
	time.AfterFunc(3*time.Second+soon, func() { guard.Signal(unix.SIGCONT) })
	wantExit(t, tree, 4)
}

// The guard closes inherited descriptors, ignores signals, and has a name that `pkill lockrun` does
// not match.
func TestGuardIsolation(t *testing.T) {
	t.Parallel()
	s := beginVia(t, "exec 7</dev/null 8</dev/null", plan{Script: "exec sleep 600", Keep: true})
	s.awaitScan("lockrun")
	guard := s.pid("guard")
	for _, sig := range []syscall.Signal{unix.SIGTERM, unix.SIGINT, unix.SIGHUP, unix.SIGQUIT, unix.SIGUSR1, unix.SIGTSTP} {
		s.signal("guard", sig)
	}
	s.awaitScan("lockrun")
	s.eventually("the guard closes its inherited descriptors", func() bool {
		return missing(procFile(guard, "fd/7")) && missing(procFile(guard, "fd/8"))
	})
	if group, session := testutil.Must(unix.Getpgid(guard)), testutil.Must(unix.Getsid(guard)); group != guard || session != testutil.Must(unix.Getsid(s.pid("command"))) {
		t.Errorf("the guard is in group %d and session %d, want its own group in the command's session", group, session)
	}
	if line := contents(procFile(guard, "cmdline")); line != "job-guard\x00" {
		t.Errorf("the guard's command line is %q, want job-guard", line)
	}
	if cwd, _ := os.Readlink(procFile(guard, "cwd")); cwd != "/" {
		t.Errorf("the guard's working directory is %s, want /", cwd)
	}
	if name := statusOf(guard, "Name"); name != "job-guard" && !portable {
		t.Errorf("the guard's process name is %q, want job-guard", name)
	}
	s.signal("lockrun", unix.SIGTERM)
	if rep := s.want(143, CauseSignal); len(rep.Warnings) != 0 || !s.unlocked() {
		t.Errorf("%+v; the lock is free: %v", rep, s.unlocked())
	}
	s.wantDead("guard")
}

// If lockrun and the guard are both killed, the parent-death signal still kills the command.
func TestLockrunAndGuardKilledTogether(t *testing.T) {
	needsLinux(t)
	t.Parallel()
	s := begin(t, plan{Script: "echo >cue; exec sleep 600", Freeze: true}) // a frozen lockrun cannot restart the guard
	s.killGuard()
	s.Process.Kill()
	s.awaitDead("command")
}

func TestGuardKillsAwaitedDescendants(t *testing.T) {
	t.Parallel()
	s := begin(t, plan{Script: "sleep 600 & echo $! >worker", Descendants: Wait})
	s.awaitSleep("worker")
	s.awaitState("command", "") // wait until the command has been reaped

	s.Process.Kill()
	s.awaitDead("worker")
}
