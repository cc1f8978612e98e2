package main

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// TestTorture is a short fault injection run on SQLite and on one server, and also checks that one
// mutant is detected. It is the only test that kills real lockrun processes while others contend
// for their lease. make torture and make mutants are the long versions.
func TestTorture(t *testing.T) {
	if testing.Short() {
		t.Skip("skipped with -short: builds lockrun twice")
	}
	older, err := previousRelease()
	if err != nil {
		testserver.Missing(t, err.Error())
	}
	if os.Getenv(adopted) == "" {
		runAdopted(t)
		return
	}

	b := builder{source: "../../..", dir: t.TempDir()}
	job, err := b.buildJob()
	if err != nil {
		t.Fatal(err)
	}
	program, err := b.buildLockrun(sandbox.WrongClock)
	if err != nil {
		t.Fatal(err)
	}
	// With a shorter TTL, two jobs would overlap if a busy machine scheduled a guard 30 ms late.
	c := config{lockrun: program, job: job, seed: 1, grants: 150, atMost: 12 * time.Second, workers: 4, faultPercent: 25,
		older: older, ttls: []time.Duration{time.Second, 2 * time.Second}, timeout: 2 * time.Second, slack: 5 * time.Second, operatorDelay: time.Second}

	for _, s := range stores[:2] {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			r := runTrial(t, c, s)
			if t.Log(r); len(r.violations) > 0 || r.granted == 0 {
				t.Fail()
			}
		})
	}
	t.Run("mutant", func(t *testing.T) {
		t.Parallel()
		c := c
		c.older = ""
		c.grants, c.workers, c.slack = 10_000, 6, time.Second
		if err := mutants[0].checkDetected(mutants[0].runTrial(t, c, b)); err != nil {
			t.Error(err)
		}
	})
}

// adopted is the environment variable that runAdopted sets in its child.
const adopted = "TORTURE_ADOPTED"

// runAdopted reruns the test in a child process, and adopts the child's orphans as a subreaper. If
// init adopted them, a daemon detached by any other test would look like a stray process of a
// killed job, and that job's guard would correctly refuse to release the lease.
func runAdopted(t *testing.T) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}

	child := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	child.Env, child.Stdout, child.Stderr = append(os.Environ(), adopted+"=true"), os.Stdout, os.Stderr
	if err := testserver.StartCommand(child); err != nil {
		t.Fatal(err)
	}

	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		if err != nil && err != syscall.EINTR {
			t.Fatal(err)
		}

		if pid == child.Process.Pid {
			if status != 0 {
				t.Fail()
			}
			return
		}
	}
}
