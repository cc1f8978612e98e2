package supervise

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// stubborn ignores TERM, and so does a descendant in a session of its own; both write their numbers down.
func stubborn(dir string) []string {
	return []string{"sh", "-c", `trap "" TERM
		setsid sh -c 'echo $$ >` + dir + `/far; while :; do sleep 0.5; done' &
		while [ ! -s ` + dir + `/far ]; do sleep 0.01; done
		echo $$ >` + dir + `/near
		while :; do sleep 0.5; done`}
}

func TestDeadline(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	began := time.Now()
	rep := run(t, plan{Argv: stubborn(dir), Term: 700 * time.Millisecond, Kill: time.Second, Grace: time.Hour})
	if took := time.Since(began); took < time.Second || took > 6*time.Second {
		t.Errorf("ended after %v", took)
	}
	rep.want(t, 137, CauseDeadline)
	for _, f := range []string{"/far", "/near"} {
		if alive(awaitPID(t, dir+f)) {
			t.Errorf("%s lives", f)
		}
	}
}

func TestStop(t *testing.T) {
	t.Parallel()
	const ms, far = time.Millisecond, time.Hour
	const waits = "; while :; do sleep 0.02; done"
	for name, c := range map[string]struct {
		script string // "" for a stubborn tree
		plan   plan
		code   int
		cause  Cause
	}{
		"deadline starts with TERM": {"trap 'exit 9' TERM" + waits, plan{Term: 500 * ms, Kill: far, Grace: far}, 9, CauseDeadline},
		"deadline moves away":       {"sleep 2; exit 4", plan{Term: 1000 * ms, Kill: 1100 * ms, Later: 200 * ms, LaterTerm: far, LaterKill: far}, 4, CauseNone},
		"deadline moves nearer":     {"exec sleep 20", plan{Term: far, Kill: far, Later: 200 * ms, LaterTerm: 400 * ms, LaterKill: far}, 143, CauseDeadline},
		"deadline cuts the grace":   {"", plan{Grace: far, StopAt: 300 * ms, Later: 600 * ms, LaterTerm: 900 * ms, LaterKill: 1000 * ms}, 137, CauseLost},
		"timeout":                   {"exec sleep 60", plan{Timeout: 200 * ms, Grace: far}, 143, CauseTimeout},
		"timeout, then KILL":        {"", plan{Timeout: 600 * ms, Grace: 200 * ms}, 137, CauseTimeout},
		"stop, then KILL":           {"", plan{StopAt: 500 * ms, Grace: 200 * ms}, 137, CauseLost},
		"stop of a suspended tree":  {"trap 'exit 8' TERM; kill -STOP $$" + waits, plan{StopAt: 500 * ms, Grace: far}, 8, CauseLost},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if c.plan.Argv = []string{"sh", "-c", c.script}; c.script == "" {
				c.plan.Argv = stubborn(t.TempDir())
			}
			run(t, c.plan).want(t, c.code, c.cause)
		})
	}
}

// lockrun alone is frozen; its guard knows the deadline. When lockrun goes on it says what happened.
func TestGuardKillsForAFrozenLockrun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := begin(t, plan{Argv: stubborn(dir), Term: 1500 * time.Millisecond, Kill: 2 * time.Second, Grace: time.Hour})
	near, far := awaitPID(t, dir+"/near"), awaitPID(t, dir+"/far")
	awaitGuard(t, s.Process.Pid)
	s.Process.Signal(syscall.SIGSTOP)
	began := time.Now()
	eventually(t, "the guard has killed", func() bool { return !alive(near) && !alive(far) })
	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("took %v", took)
	}
	if !strings.HasPrefix(statusOf(s.Process.Pid, "State"), "T") {
		t.Error("lockrun was not frozen when it happened")
	}
	s.Process.Signal(syscall.SIGCONT)
	s.end().want(t, 137, CauseDeadline)
}

// If the command exits in time, a deadline that passes while lockrun is frozen is not the cause.
func TestExitBeforeTheDeadlineOfAFrozenLockrun(t *testing.T) {
	t.Parallel()
	log := filepath.Join(t.TempDir(), "log")
	s := begin(t, plan{Argv: []string{"sh", "-c", "echo $$ >" + log + "; sleep 0.7; exit 4"},
		Term: 1500 * time.Millisecond, Kill: 1600 * time.Millisecond})
	pid := awaitPID(t, log)
	s.Process.Signal(syscall.SIGSTOP)
	eventually(t, "the command has ended", func() bool { return !alive(pid) })
	time.Sleep(1800 * time.Millisecond) // the deadline has passed by then
	s.Process.Signal(syscall.SIGCONT)
	s.end().want(t, 4, CauseNone)
}

func TestFate(t *testing.T) {
	for left, want := range map[int]string{1: "a process is still running", 2: "2 processes are still running"} {
		tree := Tree{left: left}
		if got := plural(left) + " " + tree.fate(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestPolicies(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		policy   Policy
		survives bool
		left     int
		min      time.Duration
	}{
		"leave": {Leave, true, 2, 0},
		"wait":  {Wait, false, 0, 1200 * time.Millisecond},
		"kill":  {Kill, false, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			life := "1.5"
			if c.policy != Wait {
				life = "60"
			}
			began := time.Now()
			s := begin(t, plan{Descendants: c.policy, Grace: time.Hour, Argv: []string{"sh", "-c", fmt.Sprintf(`
				setsid sh -c 'echo $$ >%s/far; exec sleep %s' >/dev/null 2>&1 &
				sh -c 'echo $$ >%s/near; exec sleep %s' >/dev/null 2>&1 &
				while [ ! -s %[1]s/far ] || [ ! -s %[1]s/near ]; do sleep 0.01; done; exit 6`, dir, life, dir, life)}})
			guard := 0
			if c.policy == Wait {
				guard = awaitGuard(t, s.Process.Pid)
			}
			rep := s.end()
			if rep.Code != 6 || rep.Cause != CauseNone || !rep.Gone || rep.Left != c.left || time.Since(began) < c.min {
				t.Errorf("%+v after %v", rep, time.Since(began))
			}
			if (len(rep.Notices) > 0) != (c.left > 0) || len(rep.Warnings) > 0 {
				t.Errorf("notices %q, warnings %q", rep.Notices, rep.Warnings)
			}
			for _, f := range []string{"/far", "/near"} {
				if got := alive(awaitPID(t, dir+f)); got != c.survives {
					t.Errorf("%s lives: %v", f, got)
				}
			}
			if guard != 0 && alive(guard) {
				t.Error("the guard outlived lockrun")
			}
		})
	}
}

// While descendants are waited for, signals, timeout, Stop and deadline act on them.
func TestWaitedForCanBeStopped(t *testing.T) {
	t.Parallel()
	argv := func(dir string) []string {
		return []string{"sh", "-c", `setsid sleep 60 & sleep 61 & echo $$ >` + dir + `/pid`}
	}
	short := 200 * time.Millisecond
	for name, c := range map[string]struct {
		p     plan
		sig   syscall.Signal
		cause Cause
	}{
		"signal":   {plan{}, syscall.SIGTERM, CauseSignal},
		"timeout":  {plan{Timeout: 500 * time.Millisecond}, 0, CauseTimeout},
		"stop":     {plan{StopAt: 500 * time.Millisecond}, 0, CauseLost},
		"deadline": {plan{Term: 500 * time.Millisecond, Kill: time.Second}, 0, CauseDeadline},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			p := c.p
			p.Argv, p.Descendants, p.Grace = argv(dir), Wait, short
			s := begin(t, p)
			if c.sig != 0 {
				awaitDead(t, map[string]int{"the command": awaitPID(t, dir+"/pid")})
				s.Process.Signal(c.sig)
			}
			s.end().want(t, 0, c.cause)
		})
	}
}

// What hangs in the kernel does not hang lockrun. A frozen cgroup (v1) keeps even SIGKILL from taking effect.
func TestUnkillable(t *testing.T) {
	t.Parallel()
	cg := "/sys/fs/cgroup/freezer/lockrun-test-" + newOwner()
	if err := os.Mkdir(cg, 0o755); err != nil {
		t.Skipf("no freezer: %v", err)
	}
	defer os.Remove(cg)
	log := filepath.Join(t.TempDir(), "log")
	s := begin(t, plan{Argv: []string{"sh", "-c", "echo $$ >" + cg + "/cgroup.procs; echo $$ >" + log + "; sleep 60"},
		StopAt: 700 * time.Millisecond, Grace: 100 * time.Millisecond})
	awaitPID(t, log)
	state := filepath.Join(cg, "freezer.state")
	if err := os.WriteFile(state, []byte("FROZEN"), 0o644); err != nil {
		t.Skipf("cannot be frozen here: %v", err)
	}
	rep := s.end()
	os.WriteFile(state, []byte("THAWED"), 0o644)
	if rep.Gone || rep.Ended || rep.Left < 1 || rep.Cause != CauseLost || len(rep.Warnings) != 1 || !strings.HasSuffix(rep.Warnings[0], "could not be killed") {
		t.Errorf("%+v", rep)
	}
	eventually(t, "the cgroup is empty", func() bool { return os.Remove(cg) == nil })
}

// A scan of /proc can miss a chain of processes that each fork and exit. The chain must not count as gone while it lives.
func TestChainIsNotTakenForGone(t *testing.T) {
	t.Parallel()
	const chain = `$SIG{TERM} = $SIG{HUP} = "IGNORE"; $end = time + 2; while (time < $end) { exit if fork } mkdir $ARGV[0]`
	perl := needs(t, "perl")
	for _, policy := range []Policy{Wait, Kill} {
		t.Run(fmt.Sprint(policy), func(t *testing.T) {
			t.Parallel()
			began, end := time.Now(), filepath.Join(t.TempDir(), "end")
			rep := run(t, plan{Argv: []string{perl, "-e", chain, end}, Descendants: policy, Grace: 100 * time.Millisecond})
			_, err := os.Stat(end)
			switch ended := err == nil; {
			case policy == Wait && !(rep.Gone && ended):
				t.Errorf("%+v; came to its end: %v", rep, ended)
			case policy == Kill && rep.Gone && !ended:
				time.Sleep(time.Until(began.Add(3 * time.Second)))
				if _, err := os.Stat(end); err == nil {
					t.Errorf("it went on after %+v", rep)
				}
			}
		})
	}
}

// Lockrun may have been frozen just before it starts the command, and by now another host has the lease.
func TestNothingStartsAfterTheDeadline(t *testing.T) {
	t.Parallel()
	if rep := run(t, plan{Argv: []string{"sh", "-c", "exit 4"}, Kill: time.Nanosecond}); !strings.Contains(rep.Error, "no process could be started") || rep.Ended {
		t.Errorf("%+v", rep)
	}
}
