package laterelease

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/process"
	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/internal/ui"
)

// RepeaterName is the name of the background process that repeats an unanswered release.
//
// The guard cannot do that, because it ignores SIGTERM and shares the caller's session, so a
// service manager would wait for it.
const RepeaterName = "job-release"

// detachTimeout limits the wait for the repeater to let go of the caller's files.
const detachTimeout = time.Second

// awaitTimeout is how long after the job's end lockrun may wait for the repeater.
const awaitTimeout = time.Minute

type repeatOrders struct {
	Stores  stores
	Timeout time.Duration
	Run     storeset.Unreleased
	Output  []byte // Run.End.Output, because JSON would change a string that is not UTF-8
}

// Repeater is the background process that repeats a release.
type Repeater struct {
	release holder.PendingRelease
	exited  <-chan struct{}
}

// Repeat starts the repeater if a store has not answered r's release, and otherwise returns nil.
// Call it once r has ended.
func Repeat(inv *invocation.Invocation, r *run.Run) *Repeater {
	u, pending := r.Unreleased()
	if !pending {
		return nil
	}

	o := repeatOrders{Stores: storesOf(inv.Cfg).absolute(), Timeout: u.Timeout(inv.Cfg.BackendTimeout), Run: u, Output: []byte(u.End.Output)}
	o.Run.End.Output = ""

	cmd := &exec.Cmd{Args: []string{RepeaterName}, Env: absoluteVariables(inv.Env), SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	repeater, err := process.Start(cmd, o, new(bool))
	if err != nil {
		inv.UI.Info("cannot start the background process that repeats the release: %v", err)
		return nil
	}
	supervise.NoteDaemon()

	select {
	case <-repeater.Answered:
	case <-time.After(detachTimeout):
	}
	return &Repeater{release: u.PendingRelease, exited: repeater.Exited}
}

// Await waits for the repeater if lockrun's exit is likely to kill it, as it does in a container or
// a systemd unit. The repeater keeps running if the wait ends first. p may be nil.
func (p *Repeater) Await(inv *invocation.Invocation, signals *invocation.Signals) {
	if p == nil || inv.Cfg.ExplicitBackendTimeout || signals.Requested() {
		return
	}

	deadline := min(p.release.EndedAt+awaitTimeout, p.release.Until)
	left := deadline - boottime.Now()
	if left > 0 && p.release.From < deadline && isMainCommand() {
		inv.Progress("repeating the release of %q for up to %s", inv.Cfg.Key, ui.Duration(left.Round(time.Second)))
		signals.Await(p.exited, time.After(left))
	}
}

// isMainCommand reports whether lockrun seems to be the command of a container or systemd unit, or
// part of its script. A script's processes share the process group of PID 1 or of its child, whereas
// cron and interactive shells start a new group for each job.
func isMainCommand() bool {
	// A cron that is PID 1 outlives its jobs, and BusyBox's skips a tick while lockrun waits.
	if isInitCrond() && proctable.Available() {
		return false
	}

	group := syscall.Getpgrp()
	if os.Getpid() == 1 || os.Getppid() == 1 || group == 1 {
		return true
	}

	leader, _ := proctable.Read(group) // the zero value if the leader has exited
	return leader.Parent == 1 && proctable.Available()
}

// isInitCrond reports whether PID 1 is crond, or was started as "busybox crond".
func isInitCrond() bool {
	name, _ := os.ReadFile("/proc/1/comm")
	line, _ := os.ReadFile("/proc/1/cmdline")
	_, args, _ := strings.Cut(string(line), "\x00")

	return string(name) == "crond\n" || (string(name) == "busybox\n" && strings.HasPrefix(args, "crond\x00"))
}

// RepeaterMain is the repeater's main function. open returns the stores of a configuration.
func RepeaterMain(open func(*config.Config) *storeset.Set) error {
	process.LeaveCaller()

	var o repeatOrders
	if err := process.Orders().Decode(&o); err != nil {
		return err
	}
	process.Answer(true)
	process.Detach()

	set := o.Stores.open(open, o.Timeout)
	defer set.Close()

	o.Run.End.Output = string(o.Output)
	return set.RepeatRelease(context.Background(), o.Run, boottime.Now)
}
