package main

import (
	"errors"
	"strconv"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/observe"
	"github.com/lockrun/lockrun/internal/output"
	"github.com/lockrun/lockrun/internal/supervise"
	"github.com/lockrun/lockrun/internal/ui"
)

// runner is the state of one run.
type runner struct {
	call
	signals   *supervise.Signals
	observers *observe.Observers

	store  backends.Backend // nil until it is open
	req    backends.Request
	lease  *keeper // nil if there is none
	outage error   // why the run uses the fallback's lease, or none

	splayed time.Duration // how long --splay made it wait
	started time.Duration // the last start of the command, on the boot clock
	output  output.Tail
	hurried bool // a signal during the release asked lockrun to exit
}

// withRunner catches signals before it calls do, so that none is missed while the store is asked.
func (c *call) withRunner(do func(*runner) int) int {
	signals, err := supervise.Listen()
	if err != nil {
		c.ui.Err("%v", err)
		return exitAs(c.cfg, codeInternal)
	}
	return do(&runner{call: *c, signals: signals, req: newRequest(c.cfg)})
}

// doRun runs a command under a lease. Reports come last, so they can neither change the exit code nor delay a kill.
func doRun(c *call) int {
	return c.withRunner(func(r *runner) int {
		r.observers = observe.New(r.cfg, r.ui, r.environment)
		r.logUnprotected()
		e := r.run()
		r.report(e)
		r.output.Flush(r.signals, e.stopped)
		return e.exitCode(r.cfg)
	})
}

// run goes through the steps of a run.
func (r *runner) run() ending {
	defer r.close()
	path, err := supervise.Find(r.cfg.Command[0], r.io.Env)
	if err != nil {
		return r.notFound(err)
	}
	if err = r.splay(); err == nil {
		err = r.acquire()
	}
	if codeOf(err) == codeUnavailable && r.cfg.Fallback != nil {
		err = r.fallBack(err)
	}
	switch {
	case err == nil:
	case codeOf(err) != codeUnavailable:
		return r.refused(err)
	case r.cfg.OnUnavail != "run":
		return r.unavailable(err)
	default:
		r.ui.Warn("%v; the command runs WITHOUT A LOCK (--on-unavailable run) (key %q)", err, r.req.Key)
		r.observers.Event(config.EventUnavailable, r.record(backends.Unavailable, err.Error()))
		r.outage = err
	}
	return r.execute(path)
}

// execute runs the command, again if --retries says so, and releases the lease.
func (r *runner) execute(path string) ending {
	var deadline supervise.Deadline
	if r.lease != nil {
		defer r.startHeartbeat(&deadline)()
	}
	if r.late() {
		return r.finish(r.tooLate())
	}
	began := boottime.Now()
	delays := backends.Backoff{First: 2 * r.cfg.RetryDelay, Most: max(2*r.cfg.RetryDelay, time.Hour)} // jitter takes up to half off
	for try := 1; ; try++ {
		r.started = boottime.Now()
		tree, err := supervise.Start(r.job(path, try, r.timeLeft(began)), r.signals, &deadline)
		r.output.Started()
		if err != nil && r.late() {
			return r.finish(r.tooLate())
		}
		if err != nil {
			return r.finish(notStarted(err))
		}
		defer tree.Close() // after the release, which need not wait for it
		if r.lease != nil && r.cfg.OnLost == "kill" {
			r.lease.whenLost(func() { tree.Stop(supervise.CauseLost) })
		}
		if try == 1 {
			r.observers.Started(r.record("", ""))
		}
		res := tree.Wait()
		r.output.Drain()
		if !r.awaitRetry(res, try, delays.Next(), r.timeLeft(began)) {
			return r.finish(r.exited(res, try))
		}
		tree.Close() // or the next try would count this guard as a process of the job
	}
}

// startHeartbeat renews the lease from now on. Each renewal moves the deadline by which the job must be dead.
func (r *runner) startHeartbeat(deadline *supervise.Deadline) (stop func()) {
	r.lease.onState = r.logState
	if r.cfg.OnLost != "continue" {
		r.lease.onDeadline = deadline.Set
		term, kill, _ := r.lease.deadlines()
		deadline.Set(term, kill)
	}
	return r.lease.start()
}

// late reports whether the command would have to be stopped as soon as it starts, because the lease is lost or lockrun was frozen.
func (r *runner) late() bool {
	if r.lease == nil {
		return false
	}
	term, _, _ := r.lease.deadlines()
	return boottime.Now() >= term || r.lease.current() >= stateLost
}

func (r *runner) job(path string, try int, timeout time.Duration) supervise.Job {
	j := supervise.Job{
		Path: path, Argv: r.cfg.Command, Env: r.environment(), Owner: r.req.Owner, Grace: r.cfg.Grace, Timeout: timeout,
		Retried: try <= r.cfg.Retries,
		Warn:    func(s string) { r.ui.Warn("%s", s) },
		Notice:  func(s string) { r.ui.Notice("%s", s) },
	}
	j.Descendants = map[string]supervise.Policy{"leave": supervise.Leave, "wait": supervise.Wait, "kill": supervise.Kill}[r.cfg.Descendants]
	if r.lease != nil {
		j.Grace, j.Keep = r.lease.t.Grace, r.lease.Files()
	}
	if r.cfg.KeepOutput > 0 {
		j.Stdout, j.Stderr = r.output.Capture(int(r.cfg.KeepOutput), r.io.Out, r.io.Err, r.ui)
	}
	return j
}

// environment returns the job's environment. Hooks get it too, with more variables.
func (r *runner) environment(more ...string) []string {
	token, slot, attempt := "", "0", ""
	if r.lease != nil {
		g := r.lease.Grant()
		token, slot, attempt = strconv.FormatInt(g.Token, 10), strconv.Itoa(g.Slot), strconv.Itoa(g.Attempt)
	}
	if r.outage != nil {
		token = "" // the fallback's tokens cannot be compared with the backend's
	}
	return config.ChildEnv(r.io.Env, append([]string{
		"LOCKRUN_KEY=" + r.req.Key, "LOCKRUN_TOKEN=" + token, "LOCKRUN_OWNER=" + r.req.Owner,
		"LOCKRUN_SLOT=" + slot, "LOCKRUN_RUN_ID=" + r.req.RunID, "LOCKRUN_ATTEMPT=" + attempt,
	}, more...))
}

// timeLeft returns the rest of --timeout, or 0 if there is no timeout.
func (r *runner) timeLeft(began time.Duration) time.Duration {
	if r.cfg.Timeout == 0 {
		return 0
	}
	return max(r.cfg.Timeout-(boottime.Now()-began), time.Millisecond)
}

// awaitRetry reports whether to run the command again, after waiting for the delay. A signal or a lost lease ends the retries.
func (r *runner) awaitRetry(res supervise.Result, try int, delay, timeLeft time.Duration) bool {
	failed := res.Gone && res.Cause == supervise.CauseNone && res.Code != 0
	if !failed || try > r.cfg.Retries {
		return false
	}
	if timeLeft > 0 && timeLeft <= delay {
		r.ui.Notice("the command exited with %d, and --timeout leaves no time for another try", res.Code)
		return false
	}
	r.ui.Notice("the command exited with %d; trying again in %s (%d of %d)", res.Code, ui.Duration(delay), try, r.cfg.Retries)
	lost := make(chan struct{})
	if r.lease != nil {
		r.lease.whenLost(func() { close(lost) })
	}
	return r.signals.Await(lost, time.After(delay)) == 0 && r.signals.Pending() == 0 && !r.late()
}

// finish releases the lease and says what went wrong. The ending changes if the lease turns out to be gone.
func (r *runner) finish(e ending) ending {
	var err error
	if r.lease != nil && !e.survivors && !r.lease.panicked() {
		e.releasedAt, err = r.release(e.End)
	}
	gone := errors.Is(err, backends.ErrLost)
	if gone && e.Tries > 0 && e.Outcome != backends.Lost {
		r.markLost(&e, "the lease was gone when the command ended ("+r.whoBroke(&e)+"); another run may have overlapped")
	}
	if e.Reason != "" {
		r.ui.Err("%s", e.Reason)
	}
	switch {
	case err == nil:
	case gone:
		rec := r.finalRecord(e)
		rec.Token = r.lease.Grant().Token // the fallback finds the run by its own token
		r.writeRecord(rec)
	case e.Outcome == backends.Lost:
		r.ui.Info("cannot release the lost lease either: %v", err)
	default:
		r.ui.Warn("cannot release the lock, so it stays taken until the lease runs out: %v (key %q)", err, r.req.Key)
	}
	return e
}
