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

	"github.com/lockrun/lockrun/internal/boottime"
)

// The tests watch real processes: this test binary, executed again as "$EXE ROLE".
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

// plan is what the role run, a lockrun without leases, is asked to do.
type plan struct {
	Script      string   // for a shell, which first writes its pid to the file "command" and its parent's to "lockrun"
	Argv        []string // instead of a script
	Descendants Policy
	Grace       time.Duration // an hour by default
	Deadline    time.Duration // from the start; an hour by default
	Keep        bool          // lock the file "lock", and hand it to the guard
	CrashOrders string        // orders for the guard

	// The rest waits for a line in the file "cue", so that no timer races the start of the job.
	Timeout    time.Duration
	Stop       bool          // call Stop
	Cause      Cause         // of that Stop; CauseLost by default
	Term, Kill time.Duration // the new deadline, from the cue
	Freeze     bool          // get SIGSTOP, so that only the guard can act on that deadline
	Stall      bool          // like Freeze, but just after Wait has read the clock, and until there is a line in the file "thaw"
}

func (p plan) json() string { return string(must(json.Marshal(p))) }

type report struct {
	Result
	Warnings, Notices []string
	Error             string // of the start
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
	j.Warn = func(s string) {
		rep.Warnings = append(rep.Warnings, s)
		os.WriteFile("warning", []byte(s), 0o600)
	}
	j.Notice = func(s string) { rep.Notices = append(rep.Notices, s) }
	if p.Argv != nil {
		j.Argv = p.Argv
	}
	if p.Keep {
		j.Keep = []*os.File{must(os.Create("lock"))}
		unix.Flock(int(j.Keep[0].Fd()), unix.LOCK_EX)
	}
	var err error
	if rep.Result, err = p.run(j); err != nil {
		rep.Error, rep.Code = err.Error(), err.(*StartError).Code
	}
	os.WriteFile("report", must(json.Marshal(rep)), 0o600)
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
	defer s.Discard()
	s.SetCrashOrders(p.CrashOrders)
	t, err := s.Start(j, Listen(), d)
	if err != nil {
		return Result{}, err
	}
	defer t.Close()
	switch {
	case p.Freeze || p.Stall || p.Timeout > 0: // Wait must not act before the cue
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
		unix.Tgkill(os.Getpid(), unix.Gettid(), unix.SIGSTOP) // after kill(2), this thread could run on for a moment
	}
	if p.Stall {
		t.deadline.mu.Lock() // Wait reads the deadline right after the clock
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

// rolePrepare starts a guard and a gate, and exits without a word to them.
func rolePrepare([]string) {
	h := prepared(new(Starter))
	os.WriteFile("guard", fmt.Appendln(nil, h.guard.pid), 0o600)
	os.WriteFile("gate", fmt.Appendln(nil, h.gate.pid), 0o600)
}

// roleSignals prints each signal it gets, one a line.
func roleSignals([]string) {
	c := make(chan os.Signal, 100)
	signal.Notify(c)
	fmt.Println("ready")
	for sig := range c {
		if sig != unix.SIGURG { // the Go runtime's own
			fmt.Println(unix.SignalName(sig.(syscall.Signal)))
		}
	}
}

// blockedMask has USR1 in it, and PROF, which Go keeps unblocked for itself, where the build can pass that on.
func blockedMask() uint64 {
	if recordsInherited {
		return 1<<(unix.SIGUSR1-1) | 1<<(unix.SIGPROF-1)
	}
	return 1 << (unix.SIGUSR1 - 1)
}

// roleBlock executes the rest of its arguments with blockedMask.
func roleBlock(args []string) {
	runtime.LockOSThread()
	var set unix.Sigset_t
	set.Val[0] = blockedMask()
	if err := unix.PthreadSigmask(unix.SIG_BLOCK, &set, nil); err != nil {
		panic(err)
	}
	panic(syscall.Exec(args[0], args, os.Environ()))
}

// main keeps the main thread: roleHeadless ends it, and TestThreadsComeAndGo needs a thread that Go may end.
func init() { runtime.LockOSThread() }

// roleHeadless ends its main thread and lives on in others. It prints its pid and ignores TERM.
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
	syscall.Syscall(unix.SYS_EXIT, 0, 0, 0) // this thread; exit_group(2) would be the process
}
