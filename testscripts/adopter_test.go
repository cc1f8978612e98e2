package testscripts

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// After kill -9 of lockrun, its guard ends the lease only if no new orphan of the process that adopted it could be the job's.
// On a host that process is init, which also adopts each daemon that any other test detaches. The guard cannot tell such a
// daemon from a process that has slipped away from the job, and rightly lets the lease run out. So a lockrun that a test kills
// gets an adopter of its own.

// adopterName makes the test program act as an adopter.
const adopterName = "adopter"

// startAdopted is startProc below a process that adopts the orphans of cmd, and no others.
func startAdopted(cmd *exec.Cmd) (*proc, error) {
	reports, reporter, err := os.Pipe()
	if err != nil {
		return nil, err
	}

	adopter := &exec.Cmd{Path: "/proc/self/exe", Args: append([]string{adopterName, cmd.Path}, cmd.Args...),
		Dir: cmd.Dir, Env: cmd.Env, Stdout: cmd.Stdout, Stderr: cmd.Stderr, ExtraFiles: []*os.File{reporter},
		SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	p := &proc{cmd: cmd, done: make(chan struct{}), started: time.Now(), code: -1}

	err = adopter.Start()
	reporter.Close()
	if err != nil {
		reports.Close()
		return nil, err
	}
	go func() { _ = adopter.Wait() }()

	var pid int
	if _, err := fmt.Fscanln(reports, &pid); err != nil {
		reports.Close()
		return nil, fmt.Errorf("cannot start %s: %w", cmd.Path, err)
	}
	cmd.Process, _ = os.FindProcess(pid) // which cannot fail on Unix

	go func() {
		defer close(p.done)
		defer reports.Close()

		_, _ = fmt.Fscanln(reports, &p.code)
		p.ended = time.Now()
	}()
	return p, nil
}

// adopt runs a program in a session of its own, and reports its pid and then its exit code on descriptor 3. It returns when
// all descendants are gone.
func adopt(path string, argv []string) {
	const reporter = 3
	syscall.CloseOnExec(reporter)
	reports := os.NewFile(reporter, "reports")

	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		panic(err)
	}
	child, err := syscall.ForkExec(path, argv,
		&syscall.ProcAttr{Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Setsid: true}})
	if err != nil {
		panic(err)
	}
	fmt.Fprintln(reports, child)

	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		if err == syscall.ECHILD {
			return
		}
		if pid == child {
			fmt.Fprintln(reports, shellCode(status))
		}
	}
}
