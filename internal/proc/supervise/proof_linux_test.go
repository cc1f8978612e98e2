package supervise

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// beginUnseen starts lockrun and freezes the guard before the job runs p.Script, so that the
// guard's periodic scans never see the script's processes.
func beginUnseen(t *testing.T, via string, p plan) *stage {
	needsLinux(t)
	t.Parallel()

	p.Script = "until test -e cue; do sleep 0.01; done\n" + p.Script + " & exec sleep 600"
	p.CrashOrders = "orders"

	s := beginVia(t, via, p)
	s.awaitScan("lockrun")
	s.signal("guard", unix.SIGSTOP)
	s.awaitState("guard", "T")
	s.cue()
	return s
}

// crash kills lockrun, and wakes the frozen guard once the command is dead too.
func (s *stage) crash() {
	s.t.Helper()
	s.signal("lockrun", unix.SIGKILL)
	s.awaitDead("lockrun", "command")
	s.signal("guard", unix.SIGCONT)
}

const stray = `setsid sh -c 'echo $$ >stray; exec sleep 600'`

// wantLeaseKeptFor kills lockrun while the named process, which the guard cannot attribute to the
// job, is running. It checks that the guard neither releases the lease nor kills that process.
func (s *stage) wantLeaseKeptFor(name string) {
	s.t.Helper()
	s.awaitSleep(name)
	s.crash()
	s.awaitDead("guard")

	s.wantNotFollowed()
	if !alive(s.pid(name)) {
		s.t.Errorf("%s is dead, so it was not out of the guard's reach", name)
	}
}

func TestNoCrashOrdersWithAStrayProcess(t *testing.T) {
	t.Parallel()

	for name, script := range map[string]string{
		"with no environment":        "env -i " + stray,
		"with lockrun's environment": "env -u LOCKRUN_OWNER " + stray,
		"of a lockrun in the job":    "LOCKRUN_OWNER=inner " + stray,
		"of a systemd unit":          "env -i SYSTEMD_EXEC_PID=$PPID " + stray,
		"in lockrun's session":       `env -i timeout 700 sh -c 'echo $$ >stray; exec sleep 600'`,
		"in another stray's session": `env -i setsid sh -c 'sleep 600 & echo $! >stray; exec sleep 600'`,
	} {
		t.Run(name, func(t *testing.T) {
			beginUnseen(t, reaper, plan{Script: script}).wantLeaseKeptFor("stray")
		})
	}
}

// A process in another cgroup can still belong to the job: under systemd, `su -` moves its command
// into the cgroup of a login session.
func TestNoCrashOrdersWithAStrayInAnotherCgroup(t *testing.T) {
	cgroup, err := os.MkdirTemp("/sys/fs/cgroup/freezer", "lockrun-test-")
	if err != nil {
		t.Skip("cannot create a cgroup:", err)
	}
	t.Cleanup(func() { os.Remove(cgroup) })

	script := `env -i setsid sh -c 'echo $$ >` + cgroup + `/cgroup.procs && echo $$ >stray; exec sleep 600'`
	beginUnseen(t, reaper, plan{Script: script}).wantLeaseKeptFor("stray")
}

// Each worker starts its successor and exits, so a scan of /proc can miss all of them.
func TestNoCrashOrdersWithAChainOfWorkers(t *testing.T) {
	const script = `echo 'test -e end || { : >alive; setsid sh worker & }' >worker; env -i setsid sh worker`

	s := beginUnseen(t, reaper, plan{Script: script})
	defer s.write("end", "")
	awaitWorker := func() {
		os.Remove(filepath.Join(s.Dir, "alive"))
		s.eventually("a worker runs", func() bool { return !missing(filepath.Join(s.Dir, "alive")) })
	}

	awaitWorker()
	s.crash()
	s.awaitDead("guard")
	s.wantNotFollowed()
	awaitWorker()
}

// A SQLite lease stays held while the guard keeps the lock file open, so the guard must not close
// the file while a process that might belong to the job is alive.
func TestFilesAreKeptUntilAStrayIsGone(t *testing.T) {
	s := beginUnseen(t, reaper, plan{Script: "env -i " + stray, Keep: true})
	s.awaitSleep("stray")
	s.crash()

	s.awaitRounds(20)
	if s.unlocked() {
		t.Error("the guard released the file lock too early")
	}

	s.signal("stray", unix.SIGKILL)
	s.awaitFile("followed", "orders me\n")
	s.eventually("the guard releases the file lock", s.unlocked)
}

// The guard must release the lease despite these unrelated processes. Their start time and parent
// match those of an escaped job process, but other evidence shows that they did not come from the
// job.
func TestCrashOrdersDespiteUnrelatedProcesses(t *testing.T) {
	t.Parallel()

	for name, script := range map[string]string{
		"the successor in a shell's loop": `echo $$ >pid; exec env -i sleep 600`,
		"a service that systemd starts":   `echo $$ >pid; exec env -i SYSTEMD_EXEC_PID=$$ setsid sleep 600`,
		"an orphan of another session":    `env -i setsid sh -c '(sleep 600 & echo $! >new); mv new pid; exec sleep 600' & wait`,
	} {
		t.Run(name, func(t *testing.T) {
			s := beginUnseen(t, reaper, plan{Script: "true"})
			s.write("neighbour", script)
			s.awaitSleep("pid")

			s.crash()
			s.awaitFile("followed", "orders me\n")
			if !alive(s.pid("pid")) {
				t.Error("the guard has killed the neighbour")
			}
		})
	}
}

// This unrelated daemon can be distinguished from an escaped job process only because it started
// before the guard's last scan.
func TestCrashOrdersDespiteADaemonOlderThanTheLastScan(t *testing.T) {
	needsLinux(t)
	t.Parallel()

	s := beginVia(t, reaper, plan{Script: "exec sleep 600", CrashOrders: "orders"})
	s.awaitScan("lockrun")
	s.write("neighbour", "exec env -i "+stray)
	s.awaitSleep("stray")
	s.awaitScan("lockrun")
	s.awaitScan("lockrun")

	if followed := s.outcome(); followed == "" || !alive(s.pid("stray")) {
		t.Errorf("the guard followed the orders %q; the daemon is alive: %v", followed, alive(s.pid("stray")))
	}
}
