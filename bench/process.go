package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// commandTimeout is how long a command may take before it is considered hung.
const commandTimeout = 2 * time.Minute

// tempDir creates a temporary directory in the user's cache, because /tmp may be a tmpfs, which
// would make SQLite look faster than it is. Tests measure nothing, so they use /tmp and leave the
// home directory alone.
func tempDir(t tb) string {
	cache, err := os.UserCacheDir()
	if testing.Testing() {
		cache, err = os.TempDir(), nil
	}
	must(t, err)
	must(t, os.MkdirAll(cache, 0o755))
	dir, err := os.MkdirTemp(cache, "lockrun-bench-")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func open(t tb, path string) *os.File {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	must(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

// output runs a command that is not timed, and returns its stdout.
func output(t tb, argv ...string) string {
	var stderr strings.Builder
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stderr = &stderr

	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%q: %v: %s%s", argv, err, out, &stderr)
	}

	return string(out)
}

// command starts copies of a program in one process group. It avoids os/exec, whose overhead would
// be added to both sides of a ratio and bring the ratio closer to 1.
type command struct {
	t                     tb
	path                  string
	argv, env             []string
	stdin, stdout, stderr *os.File
	group                 int   // the pid of the first copy
	pids                  []int // the pids of all copies
	running               int
}

func newCommand(t tb, argv []string) *command {
	path, err := exec.LookPath(argv[0])
	must(t, err)
	null := open(t, os.DevNull)
	c := &command{t: t, path: path, argv: argv, stdin: null, stdout: null, stderr: open(t, filepath.Join(tempDir(t), "stderr"))}
	c.env = append(credentialVariables(), "PATH=/usr/bin:/bin", "HOME=/") // loading a locale would slow flock down
	t.Cleanup(c.kill)
	return c
}

func (c *command) start(copies int) {
	files := []uintptr{c.stdin.Fd(), c.stdout.Fd(), c.stderr.Fd()}
	c.group, c.pids = 0, nil
	for range copies {
		pid, err := syscall.ForkExec(c.path, c.argv, &syscall.ProcAttr{Env: c.env, Files: files, Sys: &syscall.SysProcAttr{Setpgid: true, Pgid: c.group}})
		must(c.t, err)
		c.running++
		c.pids = append(c.pids, pid)
		if c.group == 0 {
			c.group = pid
		}
	}
}

// wait waits until the given number of copies have exited. It checks their exit codes, because a
// command that fails early would look fast.
func (c *command) wait(copies, code int) {
	group := c.group
	defer time.AfterFunc(commandTimeout, func() { _ = syscall.Kill(-group, syscall.SIGKILL) }).Stop()
	for range copies {
		if got := c.reap(); got != code {
			c.fail(fmt.Sprintf("exited %d, want %d", got, code))
		}
	}
}

func (c *command) reap() (code int) {
	var status syscall.WaitStatus
	for {
		if _, err := syscall.Wait4(-c.group, &status, 0, nil); err != syscall.EINTR {
			must(c.t, err)
			c.running--
			return status.ExitStatus()
		}
	}
}

func (c *command) kill() {
	for c.running > 0 {
		_ = syscall.Kill(-c.group, syscall.SIGKILL)
		c.reap()
	}
}

func (c *command) fail(what string) {
	stderr, _ := os.ReadFile(c.stderr.Name())
	c.t.Fatalf("%q %s: %s", c.argv, what, stderr)
}

// timed returns a sampler that runs copies of a command concurrently, and waits until all have
// exited with code.
func timed(t tb, argv []string, copies, code int) func() time.Duration {
	c := newCommand(t, argv)
	return func() time.Duration {
		began := time.Now()
		c.start(copies)
		c.wait(copies, code)
		return time.Since(began)
	}
}

// holding runs a tool with a job that prints its pid, and then blocks until finish is called or
// this program exits.
type holding struct {
	*command
	printed *os.File
	fifo    *os.File // the job blocks on this pipe, since not every tool forwards stdin
	job     int
}

func newHolder(t tb, wrap wrapper) *holding {
	fifo := filepath.Join(tempDir(t), "gate")
	must(t, syscall.Mkfifo(fifo, 0o600))
	h := &holding{command: newCommand(t, wrap.around("/bin/sh", "-c", `exec <"$0"; echo $$; read line`, fifo)), fifo: open(t, fifo)}
	var err error
	h.printed, h.stdout, err = os.Pipe()
	must(t, err)
	t.Cleanup(func() { h.printed.Close(); h.stdout.Close() })
	t.Cleanup(h.dismiss)
	return h
}

// hold starts a job under the lock, and returns once the job is running.
func hold(t tb, wrap wrapper) *holding {
	h := newHolder(t, wrap)
	h.start(1)
	h.awaitJob()
	return h
}

func (h *holding) awaitJob() {
	if !h.startsWithin(commandTimeout) {
		h.fail("did not start its job")
	}
}

func (h *holding) startsWithin(d time.Duration) bool {
	must(h.t, h.printed.SetReadDeadline(time.Now().Add(d)))
	line := make([]byte, 32)
	n, _ := h.printed.Read(line) // a write this small arrives in one piece
	_, err := fmt.Sscan(string(line[:n]), &h.job)
	return err == nil
}

func (h *holding) finish() { fmt.Fprintln(h.fifo) }

// dismiss lets the job exit normally. If lockrun were killed instead, its guard would still be
// running during the next measurement.
func (h *holding) dismiss() {
	h.fifo.Close()
	for began := time.Now(); h.running > 0 && alive(h.group) && time.Since(began) < time.Second; {
		time.Sleep(time.Millisecond)
	}
}

// alive reports whether the process exists and is not a zombie.
func alive(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !strings.Contains(string(stat), ") Z ")
}
