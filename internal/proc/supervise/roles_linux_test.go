package supervise

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// roles lists the helper programs that the tests start as real processes, by re-executing this test
// binary as "$EXE ROLE".
var roles = map[string]func(args []string){
	"run":      roleRun,
	"signals":  roleSignals,
	"block":    roleBlock,
	"headless": roleHeadless,
	"prepare":  rolePrepare,
	"lazy":     roleLazy,
	"reaper":   roleReaper,
	"die":      roleDie,
}

// plan configures roleRun, a minimal lockrun that supervises a job without a lease.
type plan struct {
	Script      string   // shell script; its PID is first written to the file "command", and its parent's PID to "lockrun"
	Argv        []string // command to run instead of Script
	Descendants Policy
	Doubts      bool          // see Job.DoubtsCancelled
	Grace       time.Duration // an hour by default
	Deadline    time.Duration // relative to the start; an hour by default
	WorkerWait  time.Duration // replaces longestWorkerWait
	Keep        bool          // lock the file "lock", and hand it to the guard
	CrashOrders string        // passed to SetCrashOrders

	// The remaining fields take effect only once the file "cue" contains a line, so that no timer
	// races with the start of the job.
	Timeout    time.Duration
	Stop       bool          // call Stop
	Cause      Cause         // argument to Stop; CauseLost by default
	Term, Kill time.Duration // new SIGTERM and SIGKILL deadlines, relative to when "cue" is written
	Freeze     bool          // stop lockrun with SIGSTOP, so that only the guard can enforce the deadline
	Stall      bool          // block Wait just after it reads the clock, until the file "thaw" contains a line
	During     bool          // apply Freeze or Stall while Wait runs, instead of before it starts
}

func (p plan) json() string { return string(testutil.Must(json.Marshal(p))) }

type report struct {
	Result
	Warnings, Notices []string
	Error             string // error returned by Start
	Unprotected       []Gap
}

func roleRun(args []string) {
	var p plan
	if err := json.Unmarshal([]byte(contents(args[0])), &p); err != nil {
		panic(err)
	}
	rep, owner := report{Unprotected: Unprotected()}, rand.Text()
	os.Setenv("LOCKRUN_OWNER", owner)
	j := shell("echo $PPID >lockrun; echo $$ >command; " + p.Script)
	j.Owner, j.Descendants, j.Grace, j.Timeout = owner, p.Descendants, cmp.Or(p.Grace, time.Hour), p.Timeout
	j.DoubtsCancelled = p.Doubts
	j.Warn = func(s string) {
		rep.Warnings = append(rep.Warnings, s)
		os.WriteFile("warning", []byte(s), 0o600)
	}
	j.Alarm = j.Warn
	j.Notice = func(s string) { rep.Notices = append(rep.Notices, s) }
	j.Progress = func(s string) { os.WriteFile("progress", []byte(s), 0o600) }
	longestWorkerWait = cmp.Or(p.WorkerWait, longestWorkerWait)
	if p.Argv != nil {
		j.Argv = p.Argv
	}
	if p.Keep {
		j.Keep = []*os.File{testutil.Must(os.Create("lock"))}
		unix.Flock(int(j.Keep[0].Fd()), unix.LOCK_EX)
	}
	var err error
	if rep.Result, err = p.run(j); err != nil {
		rep.Error, rep.Code = err.Error(), err.(*StartError).Code
	}
	os.WriteFile("report", testutil.Must(json.Marshal(rep)), 0o600)
}

func shell(script string) Job {
	return Job{Path: "/bin/sh", Argv: []string{"sh", "-c", script}, Env: os.Environ()}
}

func (p plan) run(j Job) (_ Result, err error) {
	if j.Path, err = Find(j.Argv[0], j.Env); err != nil {
		return Result{}, err
	}
	d := new(Deadline)
	d.Set(never, boottime.Now()+cmp.Or(p.Deadline, time.Hour))
	var s Starter
	defer s.Close()
	defer s.Discard()
	s.SetCrashOrders(p.CrashOrders)
	t, err := s.Start(j, Listen(), d)
	if err != nil {
		return Result{}, err
	}
	defer t.Close()
	switch {
	case ((p.Freeze || p.Stall) && !p.During) || p.Timeout > 0: // these settings must be applied before Wait starts
		p.onCue(t)
	case p.Stop || p.Kill > 0:
		go p.onCue(t)
	}
	return t.Wait(), nil
}

func (p plan) onCue(t *Tree) {
	awaitLine("cue")
	if p.Stop {
		t.Stop(cmp.Or(p.Cause, CauseLost))
	}
	if now := boottime.Now(); p.Kill > 0 {
		t.deadline.Set(now+p.Term, now+p.Kill)
	}
	if p.Freeze {
		unix.Tgkill(os.Getpid(), unix.Gettid(), unix.SIGSTOP) // unlike kill(2), tgkill stops this thread immediately
	}
	if p.Stall {
		t.deadline.mu.Lock() // blocks Wait, which takes this mutex just after reading the clock
		t.wake()
		go func() {
			awaitLine("thaw")
			t.deadline.mu.Unlock()
		}()
	}
}

func awaitLine(file string) {
	for contents(file) == "" {
		time.Sleep(3 * time.Millisecond)
	}
}

// rolePrepare starts the guard and gate processes, and exits without sending them any message.
func rolePrepare([]string) {
	h := prepared(new(Starter))
	os.WriteFile("guard", fmt.Appendln(nil, h.guard.pid), 0o600)
	os.WriteFile("gate", fmt.Appendln(nil, h.gate.pid), 0o600)
}

// roleSignals prints the name of each signal that it receives, one per line.
func roleSignals([]string) {
	c := make(chan os.Signal, 100)
	signal.Notify(c)
	fmt.Println("ready")
	for sig := range c {
		if sig != unix.SIGURG { // the Go runtime uses SIGURG for preemption
			fmt.Println(unix.SignalName(sig.(syscall.Signal)))
		}
	}
}

// blockedMask returns the signal mask that the command is expected to inherit. It always contains
// SIGUSR1. In builds that record the original mask, it also contains SIGPROF, which the Go runtime
// unblocks.
func blockedMask() uint64 {
	if recordsInherited {
		return 1<<(unix.SIGUSR1-1) | 1<<(unix.SIGPROF-1)
	}
	return 1 << (unix.SIGUSR1 - 1)
}

// roleBlock blocks the signals in blockedMask and then execs args.
func roleBlock(args []string) {
	runtime.LockOSThread()
	var set unix.Sigset_t
	set.Val[0] = blockedMask()
	if err := unix.PthreadSigmask(unix.SIG_BLOCK, &set, nil); err != nil {
		panic(err)
	}
	panic(syscall.Exec(args[0], args, os.Environ()))
}

// Pin the main goroutine to the main thread. roleHeadless must run on that thread to terminate it,
// and the goroutines in TestThreadsComeAndGo must run on other threads, because Go never terminates
// the main thread.
func init() { runtime.LockOSThread() }

// roleHeadless terminates its main thread while its other threads keep running. It prints its PID
// and ignores SIGTERM.
func roleHeadless([]string) {
	signal.Ignore(unix.SIGTERM)
	go func() {
		for stateOf(os.Getpid()) != "Z" {
			time.Sleep(time.Millisecond)
		}
		fmt.Println(os.Getpid())
		time.Sleep(10 * time.Minute)
		os.Exit(0)
	}()
	syscall.Syscall(unix.SYS_EXIT, 0, 0, 0) // exits only this thread, unlike exit_group(2)
}
