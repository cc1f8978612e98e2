package supervise

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// withoutProc wraps cmd in a mount namespace whose /proc is empty.
func withoutProc(t *testing.T, cmd *exec.Cmd) *exec.Cmd {
	if exec.Command("unshare", "-m", "mount", "-t", "tmpfs", "none", "/proc").Run() != nil {
		t.Skip("no mount namespace may be made here")
	}
	in := exec.Command("unshare", append([]string{"-m", "sh", "-c", `mount -t tmpfs none /proc && exec "$@"`, "sh"}, cmd.Args...)...)
	in.Env = cmd.Env
	return in
}

func TestWithoutProc(t *testing.T) {
	t.Parallel()
	p := plan{Argv: []string{"sh", "-c", "sleep 0.1; exit 5"}}
	withoutProc(t, runner(t, &p)).Run()
	rep := readReport(t, p.Report)
	rep.want(t, 5, CauseNone)
	if len(rep.Warnings) > 0 || !strings.Contains(fmt.Sprint(rep.Unprotected), "; mount a /proc") {
		t.Errorf("%+v", rep)
	}

	p = plan{Argv: []string{"sh", "-c", "trap '' TERM; sleep 60; sleep 60"}, Term: time.Second, Kill: 1200 * time.Millisecond}
	withoutProc(t, runner(t, &p)).Run()
	readReport(t, p.Report).want(t, 137, CauseDeadline)

	dir := t.TempDir()
	p = plan{Argv: []string{"sh", "-c", "sh -c 'echo $$ >" + dir + "/near; sleep 60; true' & echo $$ >" + dir + "/pid; wait"}}
	s := start(t, withoutProc(t, runner(t, &p)), p.Report)
	all := pids(t, dir, []string{"pid", "near"})
	awaitGuard(t, s.Process.Pid)
	s.Process.Kill()
	awaitDead(t, all)
}

// elsewhere runs cmd in a PID namespace that has its parent's /proc. Then PID 1 runs the script then, whose end kills the
// namespace.
func elsewhere(t *testing.T, cmd *exec.Cmd, then string) *exec.Cmd {
	t.Helper()
	ns := []string{"-p", "-f", "--kill-child"}
	if exec.Command("unshare", append(ns, "true")...).Run() != nil {
		t.Skip("no PID namespace may be made here")
	}
	in := exec.Command("unshare", append(append(ns, "sh", "-c", `"$@"; `+then, "sh"), cmd.Args...)...)
	in.Env = cmd.Env
	return in
}

func TestProcOfAnotherNamespace(t *testing.T) {
	t.Parallel()
	t.Run("what was not seen dead is not gone", func(t *testing.T) {
		p := plan{Argv: []string{"sh", "-c", "setsid sleep 60 & sleep 60"}, Term: time.Second, Kill: 1200 * time.Millisecond}
		elsewhere(t, runner(t, &p), "exit").Run()
		rep := readReport(t, p.Report)
		if rep.Cause != CauseDeadline || rep.Gone || rep.Left != 1 {
			t.Errorf("%+v", rep)
		}
		if !strings.Contains(strings.Join(rep.Unprotected, "\n"), "belongs to another PID namespace") {
			t.Errorf("%q", rep.Unprotected)
		}
	})
	t.Run("the guard leaves", func(t *testing.T) {
		needsGuard(t)
		dir := t.TempDir()
		p := plan{Argv: []string{"sh", "-c", "setsid sleep 60 & echo $$ >" + dir + "/pid; sleep 60; true"}}
		in := elsewhere(t, runner(t, &p), "sleep 60")
		start(t, in, p.Report)
		awaitPID(t, dir+"/pid")
		time.Sleep(100 * time.Millisecond) // until it is a program of its own
		var lockrun, guard int
		eventually(t, "there is a guard", func() bool {
			for _, lockrun = range named(in.Args[len(in.Args)-1]) {
				if guard = guardOf(lockrun); guard != 0 {
					return true
				}
			}
			return false
		})
		unix.Kill(lockrun, unix.SIGKILL)
		eventually(t, "the guard has left", func() bool { return !alive(guard) })
	})
}

// On an ordinary Linux host, only a build without cgo lacks a protection.
func TestNothingIsUnprotectedHere(t *testing.T) {
	t.Parallel()
	list := Unprotected()
	if guarded && len(list) > 0 {
		t.Errorf("%q", list)
	}
	for _, g := range list {
		if !strings.HasPrefix(g.What, "this build (without cgo) ") || !strings.Contains(g.Remedy, "built with a C compiler") {
			t.Errorf("%+v", g)
		}
	}
}
