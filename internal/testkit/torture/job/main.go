//go:build unix

// Command job is the workload of the torture test. It performs a read-modify-write that any overlap
// corrupts, and reports its observations on stdout. Output is unbuffered, so that no report is lost
// when the job is killed.
//
//	job RUN WORK MODE SLOTS
//
// RUN is the harness's number for this run, and WORK is the job's duration. SLOTS is the run's
// --slots value; if it is 1, no job may run in any other slot. MODE is one of:
//
//	plain      succeeds
//	failing    exits 3
//	stubborn   ignores termination signals
//	linger     leaves behind a process, in a new session, that ignores termination signals
//	script     runs such a process as an ordinary child until the work is done
//	worker     leaves behind an ordinary child, which holds the claims for eight seconds
//	stray      starts a process that has a new session and an empty environment, and holds
//	           the claims for one second; then kills lockrun
//
// The output lines are as follows, with times in nanoseconds on the boot clock:
//
//	S time pid token slot   the job has started
//	O run                   an overlap: the given run holds one of this job's claims
//	o time run              the given run has released the claim
//	B time                  the job is still alive
//	W time value            the job has written this value to the counter
package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/sys/boottime"
)

func main() {
	if os.Args[0] == "stray" {
		time.Sleep(time.Second)
		return
	}
	if os.Args[0] == "worker" {
		time.Sleep(8 * time.Second)
		return
	}
	if len(os.Args) < 4 {
		ignoreTermination()
		time.Sleep(10 * time.Minute) // longer than any run may last
		return
	}
	work, err := time.ParseDuration(os.Args[2])
	check(err)
	if os.Args[3] == "stubborn" {
		ignoreTermination()
	}
	lockrun := os.Getppid()
	slot := os.Getenv("LOCKRUN_SLOT")
	report("S", os.Getpid(), cmp.Or(os.Getenv("LOCKRUN_TOKEN"), "0"), slot)
	key := os.Getenv("LOCKRUN_KEY")
	claims := []*claim{newClaim(key + "." + slot)}
	if id := os.Getenv("LOCKRUN_RUN_ID"); id != "" {
		claims = append(claims, newClaim(key+".run."+id))
	}
	for line := range strings.Lines(os.Getenv("LOCKRUN_HELD")) {
		held := strings.Fields(line) // token, slot and key
		claims = append(claims, newClaim(held[2]+"."+held[1]))
	}
	if os.Args[4] == "1" {
		claims = append(claims, newClaim(key+".1"), newClaim(key+".2"))
	}

	mode := os.Args[3]
	if mode == "failing" {
		defer os.Exit(3)
	}
	if mode == "stray" {
		time.Sleep(200 * time.Millisecond) // give the successor time to start waiting
	}
	// The child inherits the claim files, and so holds their locks until it exits.
	if mode == "linger" || mode == "script" || mode == "stray" || mode == "worker" {
		cmd := exec.Command("/proc/self/exe")
		cmd.Stdout, cmd.SysProcAttr = os.Stdout, &syscall.SysProcAttr{Setsid: mode == "linger" || mode == "stray"}
		if mode == "stray" {
			cmd.Args, cmd.Env = []string{"stray"}, []string{}
		}
		if mode == "worker" {
			cmd.Args = []string{"worker"}
		}
		for _, c := range claims {
			cmd.ExtraFiles = append(cmd.ExtraFiles, c.File)
		}
		check(cmd.Start())
		if mode == "script" {
			defer end(cmd)
		}
		if mode == "stray" {
			check(syscall.Kill(lockrun, syscall.SIGKILL))
		}
	}
	count(key+"."+slot+".count", func() {
		for end := boottime.Now() + work; boottime.Now() < end; {
			tick := 100 * time.Millisecond
			if slices.ContainsFunc(claims, func(c *claim) bool { return c.other != "" }) {
				tick = 5 * time.Millisecond // only the end of an overlap needs a precise time
			}
			time.Sleep(min(tick, end-boottime.Now()))
			for _, c := range claims {
				if c.other != "" && c.take() {
					report("o", c.other)
					c.other = ""
				}
			}
			report("B")
		}
	})
}

func end(child *exec.Cmd) {
	_ = child.Process.Kill()
	_ = child.Wait()
}

func ignoreTermination() {
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT)
}

// count increments the number in a file, and calls work between the read and the write. An update
// is therefore lost if two jobs overlap.
func count(name string, work func()) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o644)
	check(err)
	var n int64
	_, _ = fmt.Fscan(f, &n) // a new file is empty, which counts as 0
	work()
	_, err = f.WriteAt(fmt.Appendf(nil, "%-20d", n+1), 0)
	check(err)
	report("W", n+1)
}

// claim is a file that a job locks with flock, and shares with its descendants. The kernel releases
// the lock exactly when all of them have exited, for whatever reason, so detecting an overlap does
// not depend on any clock.
type claim struct {
	*os.File
	other string // number of the other run that holds the lock, or ""
}

func newClaim(name string) *claim {
	f, err := os.OpenFile(name+".claim", os.O_CREATE|os.O_RDWR, 0o644)
	check(err)
	c := &claim{File: f}
	if !c.take() {
		var b [20]byte
		n, _ := f.ReadAt(b[:], 0)
		c.other = strings.TrimSpace(string(b[:n]))
		_, _ = os.Stdout.WriteString("O " + c.other + "\n")
	}
	return c
}

func (c *claim) take() bool {
	if syscall.Flock(int(c.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		return false
	}
	_, err := c.WriteAt(fmt.Appendf(nil, "%-20s", os.Args[1]), 0)
	check(err)
	return true
}

// report prints a timestamped line with a single write(2), so that lines from different processes
// do not interleave.
func report(kind string, args ...any) {
	_, _ = os.Stdout.Write(fmt.Appendln(nil, append([]any{kind, int64(boottime.Now())}, args...)...))
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "job:", err)
		os.Exit(99)
	}
}
