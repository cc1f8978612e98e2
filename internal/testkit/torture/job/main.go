//go:build unix

// Command job is what lockrun guards under torture: it does work that any overlap spoils, and tells on stdout what it sees,
// a line at a time, so that what it told before it was killed is known.
//
//	job RUN WORK MODE SLOTS
//
// RUN is the number by which the harness knows this run, WORK is how long it takes. SLOTS is how many it has asked for;
// with 1 it must be alone. The modes:
//
//	plain
//	failing    exits 3
//	stubborn   ignores the signals that ask for an end
//	linger     leaves a process in a session of its own that ignores them
//	script     has such a process as an ordinary child, for as long as it works
//	stray      starts one that has nothing of the job left but its claims, and lives for a second; then kills lockrun
//
// The lines, with instants in nanoseconds of the boot clock:
//
//	S instant pid token slot   it has begun
//	O run                      another run, this one, is alive beside it: the kernel says so, by a lock
//	o instant run              the other is gone
//	B instant                  still alive
//	W instant value            the counter as it was left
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
	if len(os.Args) < 4 {
		ignoreEnds()
		time.Sleep(10 * time.Minute) // longer than any run may last
		return
	}
	work, err := time.ParseDuration(os.Args[2])
	check(err)
	if os.Args[3] == "stubborn" {
		ignoreEnds()
	}
	lockrun := os.Getppid()
	slot := os.Getenv("LOCKRUN_SLOT")
	say("S", os.Getpid(), cmp.Or(os.Getenv("LOCKRUN_TOKEN"), "0"), slot)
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
		time.Sleep(200 * time.Millisecond) // the successor is waiting by then
	}
	if mode == "linger" || mode == "script" || mode == "stray" { // this process shares the claims, and so keeps them for as long as it lives
		cmd := exec.Command("/proc/self/exe")
		cmd.Stdout, cmd.SysProcAttr = os.Stdout, &syscall.SysProcAttr{Setsid: mode != "script"}
		if mode == "stray" {
			cmd.Args, cmd.Env = []string{"stray"}, []string{}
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
					say("o", c.other)
					c.other = ""
				}
			}
			say("B")
		}
	})
}

func end(child *exec.Cmd) {
	_ = child.Process.Kill()
	_ = child.Wait()
}

func ignoreEnds() { signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT) }

// count adds one to a number in a file, and works between reading and writing it. So an update is lost if another does the same meanwhile.
func count(name string, work func()) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o644)
	check(err)
	var n int64
	_, _ = fmt.Fscan(f, &n) // there is nothing at first
	work()
	_, err = f.WriteAt(fmt.Appendf(nil, "%-20d", n+1), 0)
	check(err)
	say("W", n+1)
}

// claim is a file that the kernel lets one job at a time have, together with its descendants. It is free exactly when all
// of them are gone, however they ended, and no clock is asked.
type claim struct {
	*os.File
	other string // the run that has it; "": we do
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

// say writes one line with the time by one write(2), so that lines of a tree are not mixed.
func say(kind string, args ...any) {
	_, _ = os.Stdout.Write(fmt.Appendln(nil, append([]any{kind, int64(boottime.Now())}, args...)...))
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "job:", err)
		os.Exit(99)
	}
}
