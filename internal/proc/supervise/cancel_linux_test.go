package supervise

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// worker is a shell command that logs each signal that it receives, and never exits by itself.
const worker = `sh -c 'echo $$ >worker; exec "$EXE" signals >log'`

// beginWorker starts a job whose script starts a worker, and waits until the worker handles
// signals.
func beginWorker(t *testing.T, p plan) *stage {
	t.Helper()
	s := begin(t, p)
	s.awaitFile("log", "ready\n")
	return s
}

func TestCancelledWorkerGetsOneTerm(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		plan      plan
		exitsSoon bool // the command exits before the signal
		code      int
	}{
		"the command dies":           {plan{Script: worker + "; :"}, false, 143},
		"the command exits":          {plan{Script: "trap 'exit 7' TERM; " + worker + " & wait"}, false, 7},
		"descendants are killed":     {plan{Script: worker + "; :", Descendants: Kill}, false, 143},
		"descendants are waited for": {plan{Script: worker + " &", Descendants: Wait}, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := beginWorker(t, c.plan)
			if c.exitsSoon {
				s.awaitDead("command")
			}

			s.signal("lockrun", unix.SIGTERM)
			s.awaitFile("log", "SIGCONT\n") // lockrun has seen the command exit

			// If the command's exit caused a second SIGTERM, lockrun would send it before
			// forwarding SIGWINCH.
			s.signal("lockrun", unix.SIGWINCH)
			s.awaitFile("log", "SIGWINCH\n")
			if log := s.read("log"); strings.Count(log, "SIGTERM") != 1 || strings.Count(log, "SIGCONT") != 1 {
				t.Errorf("the worker logged %q, want one SIGTERM and one SIGCONT", log)
			}
			if s.read("report") != "" {
				t.Error("lockrun did not wait for the worker")
			}

			s.signal("worker", unix.SIGKILL)
			s.want(c.code, CauseSignal)
		})
	}
}

// A leftover process that is still running after one grace period gets SIGTERM, and then a second
// grace period before SIGKILL.
func TestCancelledLeftoverIsTerminatedBeforeItIsKilled(t *testing.T) {
	t.Parallel()
	const (
		grace = 3 * time.Second
		ready = "; echo >ready; while :; do sleep 0.02; done"
	)

	// Each script writes the file "cleaned" only if it receives lockrun's own SIGTERM, which
	// follows the forwarded signal.
	for name, leftover := range map[string]string{
		"forked after the signal": `trap 'sh -c "trap \"echo >cleaned; exit\" TERM` + idle + `" & exit' TERM` + ready,
		"needs a second signal":   `trap 'trap "echo >cleaned; exit" TERM' TERM` + ready,
		"outlasts the grace":      `trap 'trap "cut=1" TERM; until test "$cut"; do sleep 0.02; done; sleep 0.2; echo >cleaned; exit' TERM` + ready,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t, "exec "+lockrun, plan{Script: "sh leftover; :", Grace: grace})
			s.write("leftover", leftover)
			s.start().awaitFile("ready", "\n")

			began := boottime.Now()
			s.signal("lockrun", unix.SIGTERM)
			s.want(143, CauseSignal)

			if s.read("cleaned") == "" {
				t.Error("the leftover did not finish its cleanup")
			}
			if took := boottime.Now() - began; took < grace {
				t.Errorf("the leftover was terminated after %v, within the grace period", took)
			}
		})
	}
}

func TestCancelledLeftoverThatIgnoresTermIsKilled(t *testing.T) {
	t.Parallel()
	s := beginWorker(t, plan{Script: worker + "; :", Grace: soon})

	began := boottime.Now()
	s.signal("lockrun", unix.SIGTERM)
	s.want(143, CauseSignal)

	s.wantDead("worker")
	if took := boottime.Now() - began; took < 2*soon {
		t.Errorf("the worker was killed after %v, before two grace periods", took)
	}
}

// A supervisor that keeps sending SIGTERM must not postpone SIGKILL.
func TestRepeatedTermDoesNotExtendTheCleanup(t *testing.T) {
	t.Parallel()
	s := beginWorker(t, plan{Script: worker + "; :", Grace: soon})

	s.eventually("the worker is killed", func() bool {
		s.signal("lockrun", unix.SIGTERM)
		return !alive(s.pid("worker"))
	})
	s.want(143, CauseSignal)
}

// The wait is measured from the latest SIGTERM that the command received.
func TestCancelAfterAnIgnoredTerm(t *testing.T) {
	t.Parallel()
	const grace = 2 * time.Second
	s := begin(t, plan{Grace: grace, Script: `trap 'sleep 2; trap - TERM; sh -c "trap \"\" TERM; echo >ready; exec sleep 600"' TERM; kill $PPID` + idle})
	s.awaitFile("ready", "\n")

	began := boottime.Now()
	s.signal("lockrun", unix.SIGTERM)
	s.want(143, CauseSignal)

	if took := boottime.Now() - began; took < 2*grace {
		t.Errorf("the leftover was killed after %v, before two grace periods", took)
	}
}

func TestDaemonOfAJobThatIgnoredTermIsTerminated(t *testing.T) {
	t.Parallel()
	const daemon = `sh -c 'trap "echo >cleaned; exit" TERM; echo >ready` + idle + `' &`
	s := begin(t, plan{
		Grace:  3 * time.Second,
		Script: `trap 'got=1' TERM; kill $PPID; until test "$got"; do sleep 0.02; done; ` + daemon + ` until test -s ready; do sleep 0.02; done`,
	})

	s.want(0, CauseSignal)
	if s.read("cleaned") == "" {
		t.Error("the daemon got no SIGTERM")
	}
}

func TestCancelContinuesAStoppedWorker(t *testing.T) {
	t.Parallel()
	// The kernel would send SIGHUP and SIGCONT itself if the process group became orphaned, but
	// that does not happen while lockrun is a subreaper.
	s := begin(t, plan{Script: `sh -c 'trap "" HUP; trap "echo >cleaned; exit" TERM; echo $$ >worker; kill -STOP $$` + idle + `'; :`})
	s.awaitState("worker", "T")

	s.signal("lockrun", unix.SIGTERM)
	s.want(143, CauseSignal)
	if s.read("cleaned") == "" {
		t.Error("the worker did not handle SIGTERM")
	}
}

// A process outside the job's process group misses the forwarded signal, so lockrun sends it
// SIGTERM once the group is empty.
func TestCancelTerminatesOtherGroupsAfterTheCleanup(t *testing.T) {
	needsLinux(t)
	t.Parallel()
	s := beginWorker(t, plan{Script: "setsid sleep 600 & echo $! >session; " + worker + "; :"})
	s.awaitSleep("session")

	s.signal("lockrun", unix.SIGTERM)
	s.awaitFile("log", "SIGCONT\n")
	if !alive(s.pid("session")) {
		t.Error("the other group was terminated during the cleanup")
	}

	s.signal("worker", unix.SIGKILL)
	s.want(143, CauseSignal)
	s.wantDead("session")
}

func TestStopEndsTheCleanup(t *testing.T) {
	t.Parallel()
	for cause, p := range map[Cause]plan{
		CauseLost:     {Stop: true},
		CauseStopped:  {Stop: true, Cause: CauseStopped},
		CauseDeadline: {Kill: time.Hour},
	} {
		t.Run(cause.String(), func(t *testing.T) {
			t.Parallel()
			p.Script = worker + "; :"
			s := beginWorker(t, p)
			s.signal("lockrun", unix.SIGTERM)
			s.awaitFile("log", "SIGTERM\n")
			s.awaitFile("log", "SIGCONT\n")

			s.cue()
			s.eventually("the worker gets a second SIGTERM", func() bool { return strings.Count(s.read("log"), "SIGTERM") == 2 })
			s.signal("worker", unix.SIGKILL)
			s.want(143, cause)
		})
	}
}

func TestTimeoutEndsTheCleanup(t *testing.T) {
	t.Parallel()
	s := begin(t, plan{
		Timeout: 5 * time.Second,
		Script:  `sh -c 'trap "trap - TERM; echo >cleaning" TERM; echo >ready` + idle + `'; :`,
	})
	s.awaitFile("ready", "\n")
	s.signal("lockrun", unix.SIGTERM)
	s.cue()

	s.awaitFile("cleaning", "\n")
	s.want(143, CauseTimeout)
}

// A command that exited 0 has done its work, so ending the wait for its leftovers must not make the
// job run again.
func TestEndingTheCleanupKeepsASuccess(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		plan plan
		want Cause
	}{
		"stop":                       {plan{Stop: true, Cause: CauseStopped}, CauseSignal},
		"timeout":                    {plan{Timeout: 5 * time.Second}, CauseSignal},
		"descendants are killed":     {plan{Stop: true, Cause: CauseStopped, Descendants: Kill}, CauseSignal},
		"descendants are waited for": {plan{Stop: true, Cause: CauseStopped, Descendants: Wait}, CauseStopped},
		"lost lease":                 {plan{Stop: true}, CauseLost},
		"exit code 0 is doubted":     {plan{Stop: true, Cause: CauseStopped, Doubts: true}, CauseStopped},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.plan.Script = "trap 'exit 0' TERM; " + worker + " & wait"
			s := beginWorker(t, c.plan)
			s.signal("lockrun", unix.SIGTERM)
			if c.plan.Timeout > 0 { // supervision starts only at the cue
				s.cue()
			}
			s.awaitFile("log", "SIGTERM\n")
			s.awaitFile("log", "SIGCONT\n")

			s.cue()
			s.eventually("the worker gets a second SIGTERM", func() bool { return strings.Count(s.read("log"), "SIGTERM") == 2 })
			s.signal("worker", unix.SIGKILL)
			s.want(0, c.want)
		})
	}
}

// If the guard kills a cleanup while lockrun is frozen, the job has lost its lease, even though the
// command exited 0.
func TestCleanupKilledByTheGuard(t *testing.T) {
	t.Parallel()
	s := beginWorker(t, plan{Script: "trap 'exit 0' TERM; " + worker + " & wait", Freeze: true, During: true, Term: time.Second, Kill: time.Second})
	s.signal("lockrun", unix.SIGTERM)
	s.awaitFile("log", "SIGCONT\n")

	s.cue()
	s.awaitState("lockrun", "T")
	s.awaitDead("worker")
	s.signal("lockrun", unix.SIGCONT)
	s.want(0, CauseDeadline)
}

// The same holds if lockrun is frozen just after it has read the clock.
func TestCleanupKilledByTheGuardDuringACheck(t *testing.T) {
	t.Parallel()
	s := beginWorker(t, plan{Script: "trap 'exit 0' TERM; " + worker + " & wait", Stall: true, During: true, Term: time.Second, Kill: time.Second})
	s.signal("lockrun", unix.SIGTERM)
	s.awaitFile("log", "SIGCONT\n")

	s.cue()
	s.awaitDead("worker")
	s.write("thaw", "\n")
	s.want(0, CauseDeadline)
}

// A shell's background processes ignore SIGINT, so waiting for them would delay every Ctrl-C.
func TestOtherSignalsAreFollowedByTerm(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{unix.SIGINT, unix.SIGHUP} {
		s := beginWorker(t, plan{Script: worker + " & wait"})
		s.signal("lockrun", sig)
		s.awaitFile("log", "SIGTERM\n")

		s.signal("worker", unix.SIGKILL)
		s.want(128+int(sig), CauseSignal)
	}
}
