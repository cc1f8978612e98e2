package laterelease

import (
	"context"
	"os/exec"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/process"
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// RepeaterName is the name of the background process that repeats an unanswered release.
//
// The guard cannot do that, because it ignores SIGTERM and shares the caller's session, so a
// service manager would wait for it.
const RepeaterName = "job-release"

// detachTimeout limits the wait for the repeater to let go of the caller's files.
const detachTimeout = time.Second

type repeatOrders struct {
	Stores  stores
	Timeout time.Duration
	Run     storeset.Unreleased
	Output  []byte // Run.End.Output, because JSON would change a string that is not UTF-8
}

// Repeat starts the repeater if a store has not answered r's release. Call it once r has ended.
func Repeat(inv *invocation.Invocation, r *run.Run) {
	u, pending := r.Unreleased()
	s := storesOf(inv.Cfg)
	if !pending || !s.needNotice(r.Stores) {
		return
	}

	o := repeatOrders{Stores: s.absolute(), Timeout: inv.Cfg.BackendTimeout, Run: u, Output: []byte(u.End.Output)}
	o.Run.End.Output = ""

	cmd := &exec.Cmd{Args: []string{RepeaterName}, Env: absoluteVariables(inv.Env), SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	repeater, err := process.Start(cmd, o, new(bool))
	if err != nil {
		inv.UI.Info("cannot start the background process that repeats the release: %v", err)
		return
	}
	supervise.NoteDaemon()

	select {
	case <-repeater.Answered:
	case <-time.After(detachTimeout):
	}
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
