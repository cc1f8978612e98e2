package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/cli/laterelease"
	"github.com/lockrun/lockrun/internal/cli/nested"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/cmdline"
	"github.com/lockrun/lockrun/internal/proc/input"
	"github.com/lockrun/lockrun/internal/proc/output"
	"github.com/lockrun/lockrun/internal/proc/shellline"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/report/observe"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/internal/ui"
)

// command implements run.Job for lockrun run. It executes the user's command, supervises all of its
// processes, and restarts it according to --retries.
type command struct {
	*invocation.Invocation
	*heartbeat

	run     *run.Run
	signals *invocation.Signals
	span    *observe.Span // nil without --trace

	path          string // the executable, as resolved by Check
	starter       supervise.Starter
	instructGuard func()
	input         input.Checkpoint // zero without --retries
	output        output.Tail
}

func newCommand(inv *invocation.Invocation, r *run.Run, signals *invocation.Signals, span *observe.Span) *command {
	cmd := &command{Invocation: inv, heartbeat: newHeartbeat(), run: r, signals: signals, span: span}

	owner := r.Request.Owner
	cmd.instructGuard = sync.OnceFunc(func() {
		cmd.starter.Prepare()
		cmd.starter.SetCrashOrders(laterelease.EncodeOrders(inv.Cfg, owner))
	})
	return cmd
}

// Check resolves the command's executable, so that a missing program is detected before the lease
// is acquired.
func (c *command) Check() (err error) {
	c.path, err = supervise.Find(c.Cfg.Command[0], c.Env)
	if failure, ok := errors.AsType[*supervise.StartError](err); ok && c.Cfg.CommandBeforeDashes {
		if c.Cfg.HookBeforeCommand { // the word may be an argument of an unquoted hook
			failure.Path = "a word before --"
		}
		err = fmt.Errorf("%w; if the command is what follows --, remove this word, or quote the value that it belongs to", err)
	}
	if line := c.Cfg.ShellLine(); line != "" && err == nil {
		err = shellline.Check(c.path, line, c.Env)
	}

	if err != nil {
		return startError(err)
	}
	return nil
}

// startError classifies err as a shell would: not found (127) or not executable (126).
func startError(err error) *run.StartError {
	result := &run.StartError{Err: err, Exit: run.CannotExecute, Local: err.Error()}
	if start, ok := errors.AsType[*supervise.StartError](err); ok {
		result.Local = strings.Replace(result.Local, "execute "+start.Path, "execute "+start.LocalPath(), 1)
		if start.Code == codeNotFound {
			result.Exit = run.NotFound
		}
	}
	return result
}

// Expect starts the guard, the watchdog process, while the run is next in line for the lock. A run
// that is skipped before then starts no process.
func (c *command) Expect() { c.starter.Prepare() }

// Prepare starts the guard concurrently with the write that acquires the lease, and gives the guard
// what it needs to end the lease if lockrun is killed.
func (c *command) Prepare() { c.instructGuard() }

// hideCommandFor is how long ps omits a starting job's command from lockrun's arguments, so that a
// job that searches the process list for a copy of itself does not find lockrun.
//
// Later the command is visible, so that `pkill -f job.sh` also reaches lockrun and cancels the run.
// With --retries or --catch-up it is never hidden, because lockrun would start the job again.
const hideCommandFor = 10 * time.Second

// Work runs the command, and retries it up to --retries times if it fails.
func (c *command) Work(started func(), ended func(run.Result)) {
	c.RemoveResult() // again, because the previous holder may have written it during the wait
	began := boottime.Now()
	// Double the delay, because jitter subtracts up to half of it.
	delays := backoff.Delays{First: 2 * c.Cfg.RetryDelay, Most: max(2*c.Cfg.RetryDelay, time.Hour)}

	if shellline.DetachesImmediately(c.path, c.Cfg.Command) {
		c.UI.Alarm("setsid exits immediately without waiting for the job, so the lock is released while the job is still running; use setsid -w, or remove setsid")
	}
	if c.Cfg.Retries > 0 {
		c.input = input.NewCheckpoint(c.In)
		defer c.closeInput()
	}

	if c.Cfg.Retries == 0 && c.Cfg.CatchUp == 0 {
		reveal := cmdline.Hide(c.Cfg.BlankCommand)
		defer reveal()
		defer time.AfterFunc(hideCommandFor, reveal).Stop()
	}

	var last try
	for n := 1; ; n++ {
		startedAt := boottime.Now()
		tree, err := c.starter.Start(c.job(n, timeLeft(c.Cfg.Timeout, began)), c.signals.Signals, &c.deadline)
		c.output.Started()
		if err != nil {
			c.output.Collect()
			ended(c.notStarted(last, err))
			return
		}
		if n == 1 {
			started()
		}

		last = try{number: n, startedAt: startedAt, Result: c.wait(tree)}
		if c.Cfg.LiveOutput || (c.Cfg.KeepOutput > 0 && (last.Code != 0 || last.Signal != 0)) { // otherwise the output is not stored
			tree.AwaitFilters()
		}
		c.output.Collect()

		if !c.awaitRetry(&last, delays.Next(), timeLeft(c.Cfg.Timeout, began)) {
			c.awaitShutdown(&last)
			ended(c.exited(last))
			tree.Close() // after ended, so that closing does not delay the release
			return
		}
		tree.Close() // or the next try would count this guard among the job's processes
	}
}

func (c *command) closeInput() {
	if err := c.input.Close(); err != nil {
		c.UI.Warn("%v", err)
	}
}

// try is one execution of the command. With --retries, a run can have several tries.
type try struct {
	supervise.Result
	number    int
	startedAt time.Duration // on the boot clock
}

// resultOf converts the supervisor's result for t to a run.Result.
func (c *command) resultOf(t try) run.Result {
	result := run.Result{
		Tries: t.number, StartedAt: t.startedAt, Duration: boottime.Now() - t.startedAt,
		Failed: t.Code != 0, Cause: stopCauses[t.Cause], StopDenied: t.StopDenied, Survivors: !t.Gone,
		Signal: supervise.SignalName(t.Signal), Signalled: t.Cause == supervise.CauseSignal, WorkersKilled: t.WorkersKilled,
		KeepsOutput: c.Cfg.KeepOutput > 0, Output: c.output.String(), DiskFull: c.output.MetFullDisk(),
	}

	switch {
	case t.Unfinished:
		result.Cancellation = run.Cancellation{Signal: int(t.Signal), EndedWorkers: true}
	case t.Cancelled != 0:
		result.Cancellation = run.Cancellation{Signal: int(t.Cancelled)}
		result.Signal = supervise.SignalName(t.Cancelled)
	}

	if t.Ended {
		result.ExitCode = &t.Code
	}
	if result.KeepsOutput {
		result.OutputFile, result.Redirected = shellscript.OutputFile(c.Cfg.ShellLine())
	}
	return result
}

// exited returns the job's result after its last try. A command that exited with 0 still fails if
// lockrun could not forward its input or output.
func (c *command) exited(last try) run.Result {
	result := c.resultOf(last)
	if last.Ended {
		c.UI.Info("the command exited with %d after %s", last.Code, ui.Duration(result.Duration))
	}

	if err := c.input.Err(); err != nil && !result.Failed && result.Cause == run.NotStopped {
		result.Failed, result.Exit = true, run.No
		result.Detail = err.Error() + "; the command exited with 0, but its input was incomplete"
	}

	switch err := c.output.Err(); {
	case result.Cause == run.TimeIsUp:
		result.Detail = "--timeout " + ui.Duration(c.Cfg.Timeout)
	case err != nil && !result.Failed && result.Cause == run.NotStopped:
		// The output may be the job's product, such as a database dump. The command would have
		// failed if it had seen the write error.
		result.Failed, result.Exit = true, run.No
		result.Detail = "cannot write what the command printed: " + err.Error() + "; the command itself ran to its end, and exited with 0"
	}
	return result
}

// notStarted returns the job's result when a try cannot start. If there was an earlier try, the job
// counts as failed instead of not started, because the command has already run.
func (c *command) notStarted(earlier try, err error) run.Result {
	tooLate := errors.Is(err, supervise.ErrTooLate) || c.run.Overdue()

	switch {
	case tooLate && earlier.number == 0:
		return run.Result{Cause: run.LeaseLost}
	case earlier.number == 0:
		return startError(err).Result()
	case tooLate:
		earlier.Cause = supervise.CauseLost
		return c.resultOf(earlier)
	}

	result := c.resultOf(earlier)
	result.Exit, result.Detail = startError(err).Exit, "cannot try again: "+err.Error()
	return result
}

var descendantPolicies = [...]supervise.Policy{
	config.DescendantsAuto:  supervise.Auto,
	config.DescendantsLeave: supervise.Leave,
	config.DescendantsWait:  supervise.Wait,
	config.DescendantsKill:  supervise.Kill,
}

func (c *command) job(try int, timeout time.Duration) supervise.Job {
	job := supervise.Job{
		Path:        c.path,
		Argv:        c.Cfg.Command,
		Env:         c.environment(),
		Owner:       c.run.Request.Owner,
		Grace:       c.Cfg.WithTTL(c.run.Request.TTL).Grace,
		Timeout:     timeout,
		Descendants: descendantPolicies[c.Cfg.Descendants],
		Retried:     try <= c.Cfg.Retries,
		Alarm:       func(s string) { c.UI.Alarm("%s", s) },
		Warn:        func(s string) { c.UI.Warn("%s", s) },
		Notice:      func(s string) { c.UI.Notice("%s", s) },
		Progress:    func(s string) { c.Progress("%s", s) },

		DoubtsCancelled:      c.run.DoubtsCancelledJob(),
		TrustsExitCode:       c.Cfg.TrustExitCode,
		RestartsAfterFailure: c.run.RestartsAfterFailure(),
	}

	if lease := c.run.Lease; lease != nil {
		job.Grace = lease.Timing.Grace
		job.Keep = lease.Files()
	}
	if c.Cfg.KeepOutput > 0 {
		c.output.Follow = c.Cfg.LiveOutput
		c.output.Log = shellscript.LogPath(c.Cfg.ShellLine(), config.Variable(c.Env, "HOME"))
		job.Stdout, job.Stderr = c.output.Capture(int(c.Cfg.KeepOutput), c.Out, c.Err, c.UI)
	}

	return job
}

// environment returns the job's environment, plus the variables in more, which are for hooks.
func (c *command) environment(more ...string) []string {
	rec := c.run.SoFar()

	token, slot, attempt := "", "0", ""
	if rec.Token != 0 {
		token = strconv.FormatInt(rec.Token, 10)
	}
	if rec.Slot != nil {
		slot, attempt = strconv.Itoa(*rec.Slot), strconv.Itoa(rec.Attempt)
	}

	own := []string{
		"LOCKRUN_KEY=" + rec.Key,
		"LOCKRUN_TOKEN=" + token,
		"LOCKRUN_OWNER=" + rec.Owner,
		"LOCKRUN_SLOT=" + slot,
		"LOCKRUN_RUN_ID=" + rec.RunID,
		"LOCKRUN_ATTEMPT=" + attempt,
		"LOCKRUN_HELD=" + c.heldKeys(),
		"LOCKRUN_STORE=" + rec.Backend,
	}
	return config.ChildEnv(c.Env, slices.Concat(own, nested.Variables(c.Env, c.run.Spec), c.span.Variables(), more))
}

// heldKeys returns the value of LOCKRUN_HELD: a line "TOKEN SLOT KEY" for each --with and
// --with-slot key. During a store outage the token is 0, because tokens from the other stores are
// not comparable with those of the unavailable store.
func (c *command) heldKeys() string {
	if c.run.Lease == nil {
		return ""
	}

	var lines []string
	for i, grant := range c.run.Lease.Additional() {
		if c.run.Outage != nil {
			grant.Token = 0
		}
		lines = append(lines, fmt.Sprintf("%d %d %s", grant.Token, grant.Slot, c.Cfg.With[i].Name))
	}
	return strings.Join(lines, "\n")
}

// timeLeft returns what remains of a timeout that started at began. The result is 0 only if there
// is no timeout.
func timeLeft(timeout, began time.Duration) time.Duration {
	if timeout == 0 {
		return 0
	}
	return max(timeout-(boottime.Now()-began), time.Millisecond)
}

// awaitRetry reports whether to run the command again, and if so waits for delay first. A signal, a
// stop request or a lost lease ends the retries and is recorded in last.
func (c *command) awaitRetry(last *try, delay, timeLeft time.Duration) bool {
	failed := last.Gone && last.Cause == supervise.CauseNone && last.Code != 0
	if !failed || last.number > c.Cfg.Retries {
		return false
	}

	// A killed command's work may continue elsewhere, so --lock-delay also applies between tries.
	if killed := last.Code > 128; killed {
		delay = max(delay, c.Cfg.LockDelay)
	}
	if timeLeft > 0 && timeLeft <= delay {
		c.UI.Notice("the command exited with %d, and --timeout leaves no time for a retry", last.Code)
		return false
	}
	if !c.inputAllowsRetry(last, c.input.CheckPipes()) {
		return false
	}

	c.UI.Notice("the command exited with %d; trying again in %s (retry %d of %d)", last.Code, ui.Duration(delay), last.number, c.Cfg.Retries)

	last.Signal = c.signals.Await(c.noRetry.Done(), time.After(delay))
	if last.Signal == 0 {
		last.Signal = c.signals.Pending()
	}

	switch {
	case c.lost.raised():
		last.Cause = supervise.CauseLost
	case c.stopped.raised():
		last.Cause = supervise.CauseStopped
	}

	if last.Signal != 0 || last.Cause != supervise.CauseNone || c.run.Overdue() {
		return false
	}
	return c.inputAllowsRetry(last, c.input.Replay())
}

// inputAllowsRetry reports whether inputErr is nil, and warns otherwise.
func (c *command) inputAllowsRetry(last *try, inputErr error) bool {
	if inputErr != nil {
		c.UI.Warn("the command exited with %d and will not be retried: %v", last.Code, inputErr)
	}
	return inputErr == nil
}

// awaitShutdown waits briefly for lockrun to receive SIGTERM too if that signal killed the command,
// because a system shutdown signals processes in no particular order. Otherwise the shutdown would
// be recorded as the job's own failure, which neither a standby nor --catch-up reruns.
func (c *command) awaitShutdown(last *try) {
	terminated := last.Code == 128+int(syscall.SIGTERM) && last.Cause == supervise.CauseNone
	mayBeRepeated := c.Cfg.Standby > 0 || c.Cfg.Schedule != ""
	if terminated && last.Signal == 0 && mayBeRepeated {
		last.Signal = c.signals.Await(nil, time.After(time.Second))
	}
}
