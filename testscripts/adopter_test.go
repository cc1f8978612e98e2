package testscripts

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// After lockrun is killed with SIGKILL, the guard releases the lease only if the process that
// adopted the guard has no new orphan that could belong to the job. Normally that process is init,
// which also adopts the daemons of every other test. The guard cannot distinguish such a daemon
// from a process that escaped from the job, so it correctly lets the lease expire. A test that
// kills lockrun therefore runs it under a dedicated subreaper, the adopter.

// adopterName is the argv[0] that makes the test binary act as an adopter.
const adopterName = "adopter"

// startAdopted is like startProc, but runs cmd under a subreaper that adopts only cmd's orphans.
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
	cmd.Process, _ = os.FindProcess(pid) // cannot fail on Unix

	go func() {
		defer close(p.done)
		defer reports.Close()

		_, _ = fmt.Fscanln(reports, &p.code)
		p.ended = time.Now()
	}()
	return p, nil
}

// adopt runs a program in a new session, and writes its PID and later its exit code to file
// descriptor 3. It returns when all descendants have exited.
func adopt(path string, argv []string) {
	const reporter = 3
	syscall.CloseOnExec(reporter)
	reports := os.NewFile(reporter, "reports")

	if err := becomeSubreaper(); err != nil {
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
