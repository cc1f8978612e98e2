package supervise

import (
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/boottime"
)

func init() {
	if os.Getenv(roleVariable) == headless {
		runtime.LockOSThread() // main is to have the main thread, which it will end
	}
}

const headless = "headless"

// roleHeadless ends its main thread and lives on in others. It writes its number down and ignores TERM.
func roleHeadless(args []string) {
	signal.Ignore(unix.SIGTERM)
	go func() {
		for statFields(os.Getpid())[0] != "Z" {
			time.Sleep(time.Millisecond)
		}
		os.WriteFile(args[0], []byte(strconv.Itoa(os.Getpid())+"\n"), 0o600)
		time.Sleep(10 * time.Minute)
		os.Exit(0)
	}()
	syscall.Syscall(unix.SYS_EXIT, 0, 0, 0) // this thread; exit_group(2) would be the process
}

// A process whose main thread has ended is shown as a zombie, and is not dead.
func TestZombieWithLivingThreads(t *testing.T) {
	t.Parallel()
	exe := must(os.Executable())
	script := func(dir, then string) []string {
		return []string{"sh", "-c", roleVariable + "=" + headless + " setsid " + exe + " " + dir + `/far &
			while [ ! -s ` + dir + `/far ]; do sleep 0.01; done; ` + then}
	}
	threads := func(pid int) int {
		tasks, _ := filepath.Glob("/proc/" + strconv.Itoa(pid) + "/task/*")
		return len(tasks)
	}
	t.Run("is killed in order", func(t *testing.T) {
		dir := t.TempDir()
		rep := run(t, plan{Descendants: Kill, Grace: 50 * time.Millisecond, Argv: script(dir, "exit 6")})
		if rep.Code != 6 || !rep.Gone || rep.Left != 0 {
			t.Errorf("%+v", rep)
		}
		if n := threads(awaitPID(t, dir+"/far")); n > 1 {
			t.Errorf("%d threads are left", n)
		}
	})
	t.Run("is killed by the guard", func(t *testing.T) {
		needsGuard(t)
		dir := t.TempDir()
		s := begin(t, plan{Descendants: Kill, Argv: script(dir, "sleep 60")})
		pid := awaitPID(t, dir+"/far")
		awaitGuard(t, s.Process.Pid)
		s.Process.Kill()
		s.Wait()
		eventually(t, "no thread lives", func() bool { return threads(pid) <= 1 }) // a zombie is what its new parent has not buried yet
	})
}

// A renewal that comes when the deadline has passed does not undo it: the guard may have killed the command.
func TestDeadlineThatHasPassedStays(t *testing.T) {
	d, now := new(Deadline), boottime.Now()
	d.Set(now-time.Second, now-time.Millisecond)
	d.Set(now+time.Hour, now+time.Hour)
	if term, kill := d.get(); term > now || kill > now {
		t.Errorf("it was moved to %v, %v from now", term-now, kill-now)
	}
}

// The guard got no processor from before its execution until after the first deadline, which was moved meanwhile.
func TestLateGuardReadsTheNewsFirst(t *testing.T) {
	t.Parallel()
	needsGuard(t)
	s := begin(t, plan{Argv: []string{"sh", "-c", "sleep 2; exit 4"}, Term: 900 * time.Millisecond, Kill: time.Second,
		Later: 300 * time.Millisecond, LaterTerm: time.Hour, LaterKill: time.Hour})
	guard := 0
	eventually(t, "there is a guard", func() bool {
		for _, p := range lookAround() {
			comm := contents("/proc/" + strconv.Itoa(p.pid) + "/comm")
			if p.ppid == s.Process.Pid && comm != "sh\n" && comm != "sleep\n" {
				guard = p.pid
			}
		}
		return guard != 0
	})
	syscall.Kill(guard, syscall.SIGSTOP)
	time.Sleep(1200 * time.Millisecond)
	syscall.Kill(guard, syscall.SIGCONT)
	s.end().want(t, 4, CauseNone)
}
