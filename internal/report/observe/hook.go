package observe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/process"
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/ui"
)

// HookHelper is the name of the helper process that supervises a hook. It protects the run in these
// ways:
//
//   - It stays in lockrun's process group and adopts the hook's orphans, so package supervise does
//     not mistake them for part of the job.
//   - It kills everything that the hook started when lockrun closes its connection to the helper,
//     or dies.
//   - It limits the hook's output, and keeps the hook from inheriting lockrun's file descriptors.
//
// Adopting orphans works only on Linux. Elsewhere, a process that leaves the hook's process group
// survives.
const HookHelper = "hook-minder"

const (
	maxOutput = 64 << 10        // how much of a hook's output is forwarded
	killTime  = 2 * time.Second // how long the helper may take to kill a hook on an overloaded host
)

// errSignalled is the cause with which the observers' context is cancelled after a signal.
var errSignalled = errors.New("stopped because lockrun received a signal to exit")

type hookOrders struct {
	Command, Stdin []byte        // JSON would change a string that is not UTF-8
	Slack          time.Duration // original timer slack; the helper inherits lockrun's relaxed value
}

// runHook runs command with sh -c. It returns when all of the hook's processes have exited, or
// shortly after the deadline of ctx. The error omits the command, which may contain a password.
func runHook(ctx context.Context, command string, env []string, stdin []byte, stderr *os.File) error {
	problems := []string{"the lockrun process that supervises the hook was killed"} // replaced by the helper's response
	orders := hookOrders{Command: []byte(command), Stdin: stdin, Slack: supervise.InheritedSlack()}
	h, err := process.Start(&exec.Cmd{Args: []string{HookHelper}, Env: env, Stderr: stderr}, orders, &problems)
	if err != nil {
		return fmt.Errorf("cannot start the hook: %w", err)
	}
	deadline, _ := ctx.Deadline()
	left := time.Until(deadline)
	select {
	case <-h.Answered:
		if len(problems) > 0 {
			return errors.New(strings.Join(problems, "; "))
		}
		return nil
	case <-ctx.Done():
	case <-time.After(left - min(left/10, 200*time.Millisecond)): // leave time for the kill
	}
	h.HangUp()
	if !closedWithin(h.Answered, killTime) {
		h.Kill()
		return errors.New("did not exit in time; some of the hook's processes may still be running")
	}
	if context.Cause(ctx) == errSignalled {
		return errSignalled
	}
	return errors.New("exceeded --hook-timeout and was stopped")
}

// HookMain is the main function of the [HookHelper] process.
func HookMain() error {
	// A signal sent to lockrun's process group must not kill the helper before the hook. Catch the
	// signals instead of ignoring them, because the hook would inherit an ignored signal.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGABRT, syscall.SIGPIPE)
	var o hookOrders
	orders := process.Orders()
	if err := orders.Decode(&o); err != nil {
		return err
	}
	hungUp := inBackground(func() { orders.More() })
	process.HideFiles()
	cmd := &exec.Cmd{Path: "/bin/sh", Args: []string{"sh", "-c", string(o.Command)}, SysProcAttr: supervise.Adopt()}
	guard.SetTimerSlack(o.Slack) // applies per thread; Adopt has locked this one
	cmd.Stdin = bytes.NewReader(append(o.Stdin, '\n'))
	out, err := cmd.StdoutPipe()
	cmd.Stderr, cmd.Err = cmd.Stdout, err
	if err := cmd.Start(); err != nil {
		process.Answer([]string{"cannot execute /bin/sh: " + ui.Cause(err).Error()})
	} else {
		process.Answer(awaitHook(cmd.Process.Pid, out, hungUp))
	}
	return nil
}

// awaitHook waits until all of a hook's processes have exited. It kills them when hungUp is closed.
func awaitHook(pid int, out io.Reader, hungUp <-chan struct{}) (problems []string) {
	var code int
	var dropped atomic.Bool
	gone := inBackground(func() { code = supervise.ReapAdopted(pid) })
	copied := inBackground(func() {
		_, err := io.CopyN(os.Stderr, out, maxOutput)
		n, _ := io.Copy(io.Discard, out) // drain the pipe so that the hook does not block
		dropped.Store(err == nil && n > 0)
	})
	select {
	case <-gone:
		if code != 0 {
			problems = []string{fmt.Sprintf("exited with code %d", code)}
		}
	case <-hungUp:
		for range 100 { // a process that survives this long is stuck in the kernel
			supervise.KillAdopted(pid)
			if closedWithin(gone, killTime/200) {
				break
			}
		}
	}
	if !closedWithin(copied, killTime/20) && !ui.Full(2) { // stderr is writable, so the host is just busy
		closedWithin(copied, killTime/2)
	}
	if dropped.Load() {
		problems = append(problems, fmt.Sprintf("output beyond the first %d KB was discarded", maxOutput>>10))
	}
	return problems
}

// inBackground starts f, and returns a channel that is closed when f returns.
func inBackground(f func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	return done
}

func closedWithin(c <-chan struct{}, d time.Duration) bool {
	select {
	case <-c:
		return true
	case <-time.After(d):
		return false
	}
}
