package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/cli/config"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/proc/output"
	"github.com/lockrun/lockrun/internal/proc/shellline"
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/report/observe"
	"github.com/lockrun/lockrun/internal/ui"
)

// runner runs a command under the lease of its contender.
type runner struct {
	*contender
	starter   *supervise.Starter
	observers *observe.Observers
	output    output.Tail

	foundCrash atomic.Bool // of another run
}

// doRun runs a command under a lease.
func doRun(c *call) int {
	signals := listen()
	logUnprotected(c.ui)

	if c.cfg.CatchUp > 0 {
		return catchUp(c, signals)
	}

	r := newRunner(c, signals)
	defer r.close()

	return r.runAndReport().exitCode(r.cfg)
}

func newRunner(c *call, signals *signals) *runner {
	r := &runner{contender: contenderWith(c, signals), starter: new(supervise.Starter)}
	r.observers = observe.New(r.cfg, r.ui, r.environment)

	return r
}

// runAndReport lets the reports come last, so they can neither change the exit code nor delay a kill.
func (r *runner) runAndReport() ending {
	e := r.run()
	r.warnIfPausedItself(e)

	r.report(e, r.observers)
	r.output.Flush(r.signals.Signals, e.cutShort)
	return e
}

// run goes through the steps of a run: find the command, take the lease, keep it, run the job, release the lease.
func (r *runner) run() ending {
	defer r.starter.Discard()

	path, err := supervise.Find(r.cfg.Command[0], r.io.Env)
	if line := r.cfg.ShellLine(); line != "" && err == nil {
		err = shellline.Check(path, line, r.io.Env)
	}
	if err != nil {
		return r.notFound(err)
	}

	switch err := r.acquireAndPrepare(); {
	case codeOf(err) == codeUnavailable:
		return r.unavailable(err)
	case err != nil:
		return r.refused(err)
	case r.outage != nil:
		r.announceOutage()
	}

	beat := startHeartbeat(r.lease, r.cfg.OnLost == "kill", r.ui, r.observers)
	defer beat.end()

	r.lookAtHealth()

	e, tree := r.execute(path, beat)
	if tree != nil {
		defer tree.Close() // after the release, which need not wait for it
	}

	if e.Outcome == backends.Succeeded && r.wasFailed != nil {
		r.wasFailed() // it has returned long ago, unless the job was very short
	}
	e = r.release(e)

	released, backfill := !e.releasedAt.IsZero(), r.cfg.RunID != ""
	if released && r.lease.OtherSchedule && !backfill {
		r.warn(changedLineWarning(r.req, r.recentHistory()))
	}
	if released {
		r.shareTicks()
	}

	return e
}

// announceOutage says loudly that the job starts although a backend is down.
func (r *runner) announceOutage() {
	if r.cfg.Fallback != nil {
		r.ui.Alarm("%s; using the fallback (%s) instead, so another host may run this job at the same time, and there is no token",
			storeFailure(r.outage), r.cfg.Fallback.Shown())
		r.observers.Event(config.EventFallback, r.record("", r.withOutage("")))
		return
	}

	how := "WITHOUT A LOCK"
	if r.lease != nil {
		how = "WITHOUT A LOCK in that store"
	}
	r.ui.Alarm("%s; the command runs %s (--on-unavailable run) (key %q)", storeFailure(r.outage), how, r.req.Key)
	r.observers.Event(config.EventUnavailable, r.record(backends.Unavailable, r.outage.Error()))
}

// acquireAndPrepare takes the lease, and tells the guard how to end it if lockrun is killed. The guard starts once the
// key is seen free, while the store writes, or when a waiter is next. So a skip starts no process.
func (r *runner) acquireAndPrepare() error {
	cfg, set, req, starter := r.cfg, r.set, r.req, r.starter

	instructGuard := sync.OnceFunc(func() {
		starter.Prepare()
		starter.SetCrashOrders(crashOrdersOf(cfg, set, req.Owner))
	})
	r.hooks = holder.Options{OnFront: starter.Prepare, OnFree: instructGuard, OnCrash: r.crashListener()}

	err := r.acquire()
	if r.lease != nil {
		instructGuard() // the last store may have been a fallback that is down
	}

	return err
}

// execute runs the command, again if --retries says so. It returns the last tree, if one was started.
func (r *runner) execute(path string, beat *heartbeat) (ending, *supervise.Tree) {
	if beat.overdue() {
		return r.tooLate(), nil
	}

	began := boottime.Now()
	delays := backends.Backoff{First: 2 * r.cfg.RetryDelay, Most: max(2*r.cfg.RetryDelay, time.Hour)} // jitter takes up to half off

	var last try
	for n := 1; ; n++ {
		started := boottime.Now()
		tree, err := r.starter.Start(r.job(path, n, timeLeft(r.cfg.Timeout, began)), r.signals.Signals, &beat.deadline)
		r.output.Started()
		switch {
		case errors.Is(err, supervise.ErrTooLate), err != nil && beat.overdue():
			return r.tooLate(), nil
		case err != nil && n > 1:
			return r.notRestarted(last, err), nil
		case err != nil:
			return notStarted(err), nil
		case n == 1:
			r.observers.Started(r.record("", ""))
		}

		last = try{number: n, started: started, Result: beat.wait(tree)}
		r.output.Drain()

		if !r.awaitRetry(&last, beat, delays.Next(), timeLeft(r.cfg.Timeout, began)) {
			r.awaitShutdown(&last)
			last.stopRequest = context.Cause(beat.stopped)
			last.outputErr = r.output.Err()
			return r.exited(last), tree
		}
		tree.Close() // or the next try would count this guard as a process of the job
	}
}

var descendantPolicies = map[string]supervise.Policy{"leave": supervise.Leave, "wait": supervise.Wait, "kill": supervise.Kill}

func (r *runner) job(path string, try int, timeout time.Duration) supervise.Job {
	job := supervise.Job{
		Path:        path,
		Argv:        r.cfg.Command,
		Env:         r.environment(),
		Owner:       r.req.Owner,
		Grace:       r.cfg.Grace,
		Timeout:     timeout,
		Descendants: descendantPolicies[r.cfg.Descendants],
		Retried:     try <= r.cfg.Retries,
		Warn:        func(s string) { r.ui.Warn("%s", s) },
		Notice:      func(s string) { r.ui.Notice("%s", s) },
	}

	if r.lease != nil {
		job.Grace = r.lease.Timing.Grace
		job.Keep = r.lease.Files()
	}
	if r.cfg.KeepOutput > 0 {
		job.Stdout, job.Stderr = r.output.Capture(int(r.cfg.KeepOutput), r.io.Out, r.io.Err, r.ui)
	}

	return job
}

// environment returns the job's environment. Hooks get it too, with more variables.
func (r *runner) environment(more ...string) []string {
	rec := r.record("", "")

	token, slot, attempt := "", "0", ""
	if rec.Token != 0 {
		token = strconv.FormatInt(rec.Token, 10)
	}
	if r.lease != nil {
		slot = strconv.Itoa(r.lease.Slot)
		attempt = strconv.Itoa(r.lease.Attempt)
	}

	return config.ChildEnv(r.io.Env, append([]string{
		"LOCKRUN_KEY=" + r.req.Key,
		"LOCKRUN_TOKEN=" + token,
		"LOCKRUN_OWNER=" + r.req.Owner,
		"LOCKRUN_SLOT=" + slot,
		"LOCKRUN_RUN_ID=" + r.req.RunID,
		"LOCKRUN_ATTEMPT=" + attempt,
		"LOCKRUN_HELD=" + r.heldKeys(),
		"LOCKRUN_STORE=" + rec.Backend,
		enclosingVariable + "=" + r.enclosingRuns(),
		enclosingKeysVariable + "=" + r.enclosingKeysOfJob(),
	}, slices.Concat(r.span.Variables(), more)...))
}

// heldKeys returns a line "TOKEN SLOT KEY" for each further key. While a store is down, the token is 0, since those of the
// other stores cannot be compared with its own.
func (r *runner) heldKeys() string {
	if r.lease == nil {
		return ""
	}

	var lines []string
	for i, grant := range r.lease.Further() {
		if r.outage != nil {
			grant.Token = 0
		}
		lines = append(lines, fmt.Sprintf("%d %d %s", grant.Token, grant.Slot, r.cfg.With[i].Name))
	}
	return strings.Join(lines, "\n")
}

// timeLeft returns the rest of a timeout, or 0 if there is none.
func timeLeft(timeout, began time.Duration) time.Duration {
	if timeout == 0 {
		return 0
	}
	return max(timeout-(boottime.Now()-began), time.Millisecond)
}

// awaitRetry reports whether to run the command again, after waiting for the delay. A signal, a request to stop or a lost lease
// ends the retries; the first two are noted in last.
func (r *runner) awaitRetry(last *try, beat *heartbeat, delay, timeLeft time.Duration) bool {
	failed := last.Gone && last.Cause == supervise.CauseNone && last.Code != 0
	if !failed || last.number > r.cfg.Retries {
		return false
	}

	if killed := last.Code > 128; killed { // its work may go on elsewhere, and must not meet the next try either
		delay = max(delay, r.cfg.LockDelay)
	}
	if timeLeft > 0 && timeLeft <= delay {
		r.ui.Notice("the command exited with %d, and --timeout leaves no time for another try", last.Code)
		return false
	}

	r.ui.Notice("the command exited with %d; trying again in %s (%d of %d)", last.Code, ui.Duration(delay), last.number, r.cfg.Retries)
	interruption, cancel := beat.interruption()
	defer cancel()

	last.Signal = r.signals.Await(interruption.Done(), time.After(delay))
	if last.Signal == 0 {
		last.Signal = r.signals.Pending()
	}
	if beat.stopped.Err() != nil {
		last.Cause = supervise.CauseStopped
	}

	return last.Signal == 0 && last.Cause == supervise.CauseNone && !beat.overdue()
}

// awaitShutdown gives lockrun's own TERM a moment to arrive, if one has killed the command. A shutdown signals all processes
// in any order. A standby or a later --catch-up must not take it for the job's own failure, which they do not repeat.
func (r *runner) awaitShutdown(last *try) {
	terminated := last.Code == 128+int(syscall.SIGTERM) && last.Cause == supervise.CauseNone
	mayBeRepeated := r.cfg.Standby > 0 || r.req.Schedule != ""
	if terminated && last.Signal == 0 && mayBeRepeated {
		last.Signal = r.signals.Await(nil, time.After(time.Second))
	}
}
