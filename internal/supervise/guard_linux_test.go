package supervise

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// family starts descendants of every kind and waits until each has written its number into dir.
func family(dir string) ([]string, []string) {
	names := []string{"command", "group", "session", "daemon", "bare", "barechild"}
	script := `cd ` + dir + `
		sh -c 'echo $$ >group; exec sleep 60' &
		setsid sh -c 'echo $$ >session; exec sleep 60' &
		(setsid sh -c '(sh -c "echo \$\$ >daemon; exec sleep 60" &)' &)
		env -i sh -c 'echo $$ >bare; sh -c "echo \$\$ >barechild; sleep 60; true"; true' &
		for f in group session daemon bare barechild; do while [ ! -s $f ]; do sleep 0.01; done; done
		echo $$ >command
		wait`
	return []string{"sh", "-c", script}, names
}

func pids(t *testing.T, dir string, names []string) map[string]int {
	t.Helper()
	m := make(map[string]int)
	for _, n := range names {
		m[n] = awaitPID(t, filepath.Join(dir, n))
	}
	t.Cleanup(func() { // a build without a guard leaves some behind
		all, _ := filepath.Glob("/proc/[0-9]*/cwd")
		for _, cwd := range all {
			if at, _ := os.Readlink(cwd); strings.HasPrefix(at, dir) {
				pid, _ := strconv.Atoi(strings.Split(cwd, "/")[2])
				syscall.Kill(pid, syscall.SIGKILL)
			}
		}
	})
	return m
}

// The tree is dead within a second of lockrun's death by SIGKILL.
func TestKilledLockrunTakesTheTreeAlong(t *testing.T) {
	var worst time.Duration
	for range 3 {
		dir := t.TempDir()
		argv, names := family(dir)
		s := begin(t, plan{Argv: argv})
		all := pids(t, dir, names)
		guard := awaitGuard(t, s.Process.Pid)
		s.Process.Kill()
		began := time.Now()
		awaitDead(t, all)
		worst = max(worst, time.Since(began))
		s.Wait()
		eventually(t, "the guard has left", func() bool { return !alive(guard) })
	}
	t.Logf("the slowest of three took %v", worst)
	if worst > time.Second {
		t.Errorf("took %v", worst)
	}
}

// `su - user -c job` starts a process in its own session with a clean environment. Once its parent is dead, the guard knows it
// only from an earlier scan.
func TestKilledLockrunTakesTheUnmarkedAlong(t *testing.T) {
	t.Parallel()
	needsGuard(t)
	dir := t.TempDir()
	s := begin(t, plan{Argv: []string{"sh", "-c", `cd ` + dir + `
		env -i setsid sh -c 'echo $$ >su; sh -c "echo \$\$ >job; sleep 60; true"; true' &
		(env -i setsid sh -c '(sh -c "echo \$\$ >daemon; exec sleep 60" &)' &)
		wait`}})
	all := pids(t, dir, []string{"su", "job", "daemon"})
	awaitGuard(t, s.Process.Pid)
	time.Sleep(time.Second) // the pause between two looks is about as long as the job has run
	s.Process.Kill()
	awaitDead(t, all)
}

// The job may be another lockrun. The outer guard must spare the inner guard, which alone can find new processes with the
// inner owner's mark.
func TestKilledLockrunWithALockrunInside(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	inner := plan{Argv: []string{"sh", "-c", `cd ` + dir + `; echo $$ >command; while [ ! -e go ]; do sleep 0.01; done
		sh -c 'echo $$ >group; exec sleep 60' & setsid sh -c 'echo $$ >session; exec sleep 60' & wait`}}
	p := plan{Argv: runner(t, &inner).Args}
	cmd := runner(t, &p)
	cmd.Env = append(cmd.Env, childRole+"=run")
	outer := start(t, cmd, p.Report)
	guard := awaitGuard(t, outer.Process.Pid)
	awaitGuard(t, awaitChild(t, outer.Process.Pid))
	if guarded { // the outer guard knows the inner one then, and is in no hurry to look again
		slept := sleeps(guard)
		eventually(t, "the outer guard has looked again", func() bool { return sleeps(guard) != slept })
	}
	write(t, dir+"/go", "", 0o600)
	all := pids(t, dir, []string{"command", "group", "session"})
	outer.Process.Kill()
	awaitDead(t, all)
}

// sleeps is how often a process has gone to sleep.
func sleeps(pid int) string { return statusOf(pid, "voluntary_ctxt_switches") }

// An inner guard is spared, but a process that only has its name dies with the others.
func TestProcessNamedLikeTheGuardIsKilled(t *testing.T) {
	sleep := needs(t, "sleep")
	best := time.Hour
	for range 3 { // a busy machine may keep the guard waiting in between
		dir := t.TempDir()
		if err := os.Symlink(sleep, dir+"/"+guardName); err != nil {
			t.Fatal(err)
		}
		s := begin(t, plan{Term: time.Second, Kill: time.Second, Argv: []string{"sh", "-c", `cd ` + dir + `
			setsid sh -c 'echo $$ >named; exec ./` + guardName + ` 60' &
			setsid sh -c 'echo $$ >other; exec sleep 60' &
			wait`}})
		all := pids(t, dir, []string{"named", "other"})
		awaitGuard(t, s.Process.Pid)
		eventually(t, "it has the name", func() bool { return contents(fmt.Sprintf("/proc/%d/comm", all["named"])) == guardName+"\n" })
		s.Process.Signal(syscall.SIGSTOP)
		eventually(t, "the other is dead", func() bool { return !alive(all["other"]) })
		began := time.Now()
		eventually(t, "the named one is dead", func() bool { return !alive(all["named"]) })
		best = min(best, time.Since(began))
		s.Process.Kill()
		s.Wait()
		if best <= 300*time.Millisecond {
			break
		}
	}
	if best > 300*time.Millisecond {
		t.Errorf("it lived for %v longer", best)
	}
}

// After killing for a frozen lockrun, the guard must not spin.
func TestGuardOfAFrozenLockrunSleeps(t *testing.T) {
	dir := t.TempDir()
	s := begin(t, plan{Argv: []string{"sh", "-c", "echo $$ >" + dir + "/command; exec sleep 60"}, Term: time.Second, Kill: time.Second})
	command := awaitPID(t, filepath.Join(dir, "command"))
	guard := awaitGuard(t, s.Process.Pid)
	s.Process.Signal(syscall.SIGSTOP)
	eventually(t, "the command is dead", func() bool { return !alive(command) })
	time.Sleep(300 * time.Millisecond) // until it has looked for others
	before, began := cpuTime(guard), time.Now()
	time.Sleep(500 * time.Millisecond)
	if used, passed := cpuTime(guard)-before, time.Since(began); used > passed/10 {
		t.Errorf("the guard used %v of the processor in %v", used, passed)
	}
	s.Process.Signal(syscall.SIGCONT)
	if rep := s.end(); rep.Cause != CauseDeadline || !rep.Gone {
		t.Errorf("%+v", rep)
	}
}

// cpuTime returns utime plus stime, in steps of 10 ms.
func cpuTime(pid int) time.Duration {
	f := statFields(pid)
	return time.Duration(must(strconv.Atoi(f[11]))+must(strconv.Atoi(f[12]))) * 10 * time.Millisecond
}

// lockrun replaces a killed guard, up to a limit, and warns each time.
func TestKilledGuardIsReplaced(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	argv, names := family(dir)
	s := begin(t, plan{Argv: argv})
	all := pids(t, dir, names)
	for range maxGuardDeaths - 1 {
		replaceGuard(t, s.Process.Pid)
	}
	last := awaitGuard(t, s.Process.Pid)
	syscall.Kill(last, syscall.SIGKILL)
	awaitDead(t, map[string]int{"the last guard": last})
	s.Process.Signal(syscall.SIGTERM)
	rep := s.end()
	rep.want(t, 143, CauseSignal)
	if said := fmt.Sprint(rep.Warnings); strings.Count(said, "the guard was killed") != maxGuardDeaths-1 || !strings.Contains(said, "keeps dying") {
		t.Errorf("%+v", rep)
	}
	for n, pid := range all {
		if alive(pid) {
			t.Errorf("%s lives", n)
		}
	}
}

func TestReplacedGuardKnowsItsTask(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	argv, names := family(dir)
	s := begin(t, plan{Argv: argv})
	all := pids(t, dir, names)
	replaceGuard(t, s.Process.Pid)
	s.Process.Kill()
	awaitDead(t, all)
}

// The guard also works in its first milliseconds, while it shares lockrun's memory.
func TestGuardBeforeItsExecution(t *testing.T) {
	t.Parallel()
	needsGuard(t)
	for round := range 5 {
		dir := t.TempDir()
		p := plan{Argv: []string{"sh", "-c", "setsid sleep 60 & echo $! >" + dir + "/far; echo $$ >" + dir + "/near; wait"},
			Owner: fmt.Sprintf("early%026d", round)}
		s := start(t, runner(t, &p), p.Report)
		near, far := awaitPID(t, dir+"/near"), awaitPID(t, dir+"/far")
		guard := guardOf(s.Process.Pid)
		s.Process.Kill()
		awaitDead(t, map[string]int{"the command": near, "what left its session": far})
		eventually(t, "the guard is gone", func() bool { return guard == 0 || !alive(guard) })
	}
}

// The guard holds no descriptors, ignores signals, has a name that pkill lockrun misses, and uses little memory.
func TestGuardKeepsOutOfTheWay(t *testing.T) {
	t.Parallel()
	log := filepath.Join(t.TempDir(), "log")
	p := plan{Argv: []string{"sh", "-c", "echo $$ >" + log + "; exec sleep 60"}}
	cmd := runner(t, &p)
	null := must(os.Open("/dev/null"))
	defer null.Close()
	cmd.ExtraFiles = []*os.File{null, null} // inherited by lockrun and the command, and not by the guard
	s := start(t, cmd, p.Report)
	child := awaitPID(t, log)
	if got := len(descriptors(child)); got < 5 {
		t.Errorf("the command has %d descriptors: the test shows nothing", got)
	}
	guard := awaitGuard(t, s.Process.Pid)
	eventually(t, "the guard is a program of its own", func() bool {
		return strings.HasPrefix(contents(fmt.Sprintf("/proc/%d/cmdline", guard)), guardName)
	})
	eventually(t, "the guard has got rid of what it inherited", func() bool {
		for _, to := range descriptors(guard) {
			if strings.Contains(to, "/dev/") || to == log {
				return false
			}
		}
		return true
	})
	for _, sig := range []syscall.Signal{unix.SIGTERM, unix.SIGINT, unix.SIGHUP, unix.SIGQUIT, unix.SIGUSR1, unix.SIGTSTP} {
		syscall.Kill(guard, sig)
	}
	g, _ := look(guard)
	if g.pgrp != guard {
		t.Errorf("its group is %d", g.pgrp)
	}
	sid1, _ := unix.Getsid(guard)
	if sid2, _ := unix.Getsid(child); sid1 != sid2 {
		t.Errorf("session %d, the command's is %d", sid1, sid2)
	}
	line := contents(fmt.Sprintf("/proc/%d/cmdline", guard))
	if strings.Contains(line, "lockrun") || strings.Contains(line, "supervise") || strings.Contains(line, "sleep") {
		t.Errorf("somebody may look for %q", line)
	}
	eventually(t, "the guard keeps no folder busy", func() bool {
		cwd, _ := os.Readlink(fmt.Sprintf("/proc/%d/cwd", guard))
		return cwd == "/"
	})
	rss, _ := strconv.Atoi(strings.Fields(statusOf(guard, "RssAnon"))[0])
	t.Logf("private memory: %d KB, threads: %s", rss, statusOf(guard, "Threads"))
	if guarded && rss > 500 {
		t.Errorf("%d KB of memory", rss)
	}
	time.Sleep(50 * time.Millisecond)
	if !alive(guard) || statusOf(guard, "State")[0] == 'T' {
		t.Error("a signal ended or stopped it")
	}
	s.Process.Signal(syscall.SIGTERM)
	if rep := s.end(); len(rep.Warnings) != 0 {
		t.Errorf("%+v", rep)
	}
	if alive(guard) {
		t.Error("it outlived lockrun")
	}
}

func descriptors(pid int) (to []string) {
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	list, _ := os.ReadDir(dir)
	for _, e := range list {
		l, _ := os.Readlink(filepath.Join(dir, e.Name()))
		to = append(to, l)
	}
	return to
}

// The lock that proves that the holder lives is free only after the tree is dead.
func TestKeptDescriptorOutlivesTheTree(t *testing.T) {
	t.Parallel()
	for range 3 {
		dir := t.TempDir()
		argv, names := family(dir)
		s := begin(t, plan{Argv: argv, Keep: dir + "/lock"})
		all := pids(t, dir, names)
		awaitGuard(t, s.Process.Pid)
		lock := must(os.Open(dir + "/lock"))
		s.Process.Kill()
		for unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
			runtime.Gosched()
		}
		for n, pid := range all {
			if alive(pid) {
				t.Errorf("the lock is free, and %s lives", n)
			}
		}
		lock.Close()
	}
}

// The lock is free as soon as Wait has returned and lockrun has closed its own.
func TestKeptDescriptorIsGivenUp(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "lock")
	for range 3 {
		run(t, plan{Argv: []string{"true"}, Keep: path})
		openLocked(path).Close()
	}
}

// Without a guard, the kernel still kills the command.
func TestLockrunAndGuardKilledAtOnce(t *testing.T) {
	t.Parallel()
	log := filepath.Join(t.TempDir(), "log")
	s := begin(t, plan{Argv: []string{"sh", "-c", "echo $$ >" + log + "; exec sleep 60"}})
	pid := awaitPID(t, log)
	guard := awaitGuard(t, s.Process.Pid)
	s.Process.Signal(syscall.SIGSTOP) // so that it does not start another
	syscall.Kill(guard, syscall.SIGKILL)
	s.Process.Kill()
	eventually(t, "the command is dead", func() bool { return !alive(pid) })
}

// The kernel kills the command when the thread that started it ends; so that thread must not end.
func TestThreadsComeAndGo(t *testing.T) {
	t.Parallel()
	for _, procs := range []int{1, 2, 8} {
		var jobs []*supervised
		for range 2 {
			p := plan{Argv: []string{"sh", "-c", "sleep 0.7; exit 3"}, Churn: true}
			cmd := runner(t, &p)
			cmd.Env = append(cmd.Env, fmt.Sprintf("GOMAXPROCS=%d", procs))
			jobs = append(jobs, start(t, cmd, p.Report))
		}
		for _, s := range jobs {
			if rep := s.end(); rep.Code != 3 || rep.Cause != CauseNone {
				t.Fatalf("GOMAXPROCS=%d: %+v", procs, rep)
			}
		}
	}
}

// The guard starts first, so it also covers a command that freezes or kills lockrun at once.
func TestGuardIsThereBeforeCommand(t *testing.T) {
	t.Parallel()
	needsGuard(t)
	frozen, killed := filepath.Join(t.TempDir(), "pid"), filepath.Join(t.TempDir(), "pid")
	f := begin(t, plan{Argv: []string{"sh", "-c", `kill -STOP $PPID; echo $$ >` + frozen + `; exec sleep 60`},
		Term: 900 * time.Millisecond, Kill: time.Second})
	k := begin(t, plan{Argv: []string{"sh", "-c",
		`setsid sh -c 'echo $$ >` + killed + `; exec sleep 60' & until [ -s ` + killed + ` ]; do :; done; kill -9 $PPID; sleep 60`}})
	for _, path := range []string{frozen, killed} {
		pid := awaitPID(t, path)
		eventually(t, "it is dead", func() bool { return !alive(pid) })
	}
	k.Wait()
	f.Process.Signal(syscall.SIGCONT)
	if rep := f.end(); rep.Cause != CauseDeadline {
		t.Errorf("cause %v, want deadline", rep.Cause)
	}
}
