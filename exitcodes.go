package main

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/caught"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/supervise"
	"github.com/lockrun/lockrun/internal/ui"
)

// lockrun's own exit codes. They follow sysexits.h, timeout(1) and the shell where possible. The command's code is passed on
// unchanged, as 128+N if signal N ended it.
const (
	codeOK            = 0
	codeNo            = 1 // the answer is no: not held, nothing to unlock
	codeUsage         = 64
	codeUnavailable   = 69
	codeInternal      = 70
	codeSkipped       = 75
	codeDone          = 76
	codeConfig        = 78
	codeLost          = 79
	codeTimeout       = 124
	codeCannotExecute = 126
	codeNotFound      = 127
)

// exitCodes are the codes that --exit-code can change.
var exitCodes = []config.ExitCode{
	{Name: "usage", Code: codeUsage, Help: "an option or a key is wrong, or options do not go together"},
	{Name: "unavailable", Code: codeUnavailable, Help: "the store did not answer, so the command was not started"},
	{Name: "internal", Code: codeInternal, Help: "a bug in lockrun"},
	{Name: "skipped", Code: codeSkipped, Help: "another run has the lock, or somebody paused the key"},
	{Name: "done", Code: codeDone, Help: "this tick or run id has already succeeded"},
	{Name: "config", Code: codeConfig, Help: "a configuration file is wrong or cannot be read"},
	{Name: "lost", Code: codeLost, Help: "the lock was lost, so the command was stopped"},
	{Name: "timeout", Code: codeTimeout, Help: "the command took longer than --timeout"},
	{Name: "cannot-execute", Code: codeCannotExecute, Help: "the command cannot be executed"},
	{Name: "not-found", Code: codeNotFound, Help: "there is no such command"},
}

// codeNamed is the code that has this name.
func codeNamed(name string) int {
	i := slices.IndexFunc(exitCodes, func(e config.ExitCode) bool { return e.Name == name })
	return exitCodes[i].Code
}

// exitAs applies --exit-code to one of lockrun's own codes. Never call it with the command's.
func exitAs(cfg *config.Config, code int) int {
	for _, e := range exitCodes {
		if to, ok := cfg.ExitCodes[e.Name]; ok && e.Code == code {
			return to
		}
	}
	return code
}

// codeOf returns the exit code for an error. Only a definite refusal is a skip; an unknown answer never is.
func codeOf(err error) int {
	var sig interrupted
	switch {
	case err == nil:
		return codeOK
	case errors.As(err, &sig):
		return 128 + int(sig)
	case caught.Is(err):
		return codeInternal
	case errors.As(err, new(*backends.HeldError)):
		return codeSkipped
	case errors.As(err, new(*backends.DoneError)):
		return codeDone
	case errors.As(err, new(*backends.UsageError)):
		return codeUsage
	case errors.Is(err, backends.ErrLost):
		return codeLost
	case errors.Is(err, backends.ErrNotHeld):
		return codeNo
	default:
		return codeUnavailable
	}
}

// ending is how a run ended. The functions below choose it.
type ending struct {
	backends.End
	code       int       // lockrun's own exit code, before --exit-code; 0 passes on the command's
	releasedAt time.Time // by the store's clock; zero without a release
	stopped    bool      // a signal, the timeout or a lost lease made the command fail
	survivors  bool      // some processes could not be killed, so the lease must not be released
	unlocked   bool      // an operator broke the lease
	unrecorded bool      // a signal or a wrong option ended it before there was a run to record
}

func endWith(code int, outcome backends.Outcome, reason string) ending {
	return ending{End: backends.End{Outcome: outcome, Reason: reason}, code: code}
}

func (e ending) exitCode(cfg *config.Config) int {
	if e.code == 0 {
		return *e.ExitCode
	}
	return exitAs(cfg, e.code)
}

// notStarted ends a run whose command cannot be executed, with 126 or 127 like a shell.
func notStarted(err error) ending {
	start := &supervise.StartError{Code: codeCannotExecute}
	errors.As(err, &start)
	return endWith(start.Code, backends.NotStarted, err.Error())
}

// notFound is notStarted before the lease was taken.
func (r *runner) notFound(err error) ending {
	e := notStarted(err)
	r.ui.Err("%v", err)
	if r.store, err = r.open(r.cfg); err == nil {
		r.writeRecord(r.finalRecord(e))
	}
	return e
}

// refused ends a run that did not get the lease.
func (r *runner) refused(err error) ending {
	e := endWith(codeOf(err), backends.Skipped, err.Error())
	switch {
	case errors.As(err, new(interrupted)):
		e.unrecorded = true
	case e.code == codeSkipped:
		r.ui.Notice("skipped: %v", err)
	case e.code == codeDone:
		e.Outcome = backends.Done
		r.ui.Notice("done: %v", err)
	case e.code == codeUsage:
		e.Outcome, e.unrecorded = backends.NotStarted, true
		r.failed(err)
	default:
		e.Outcome = backends.Unavailable
		r.failed(err)
	}
	return e
}

// unavailable ends a run whose store did not answer.
func (r *runner) unavailable(err error) ending {
	if r.cfg.OnUnavail == "skip" {
		r.ui.Warn("%v; skipped (--on-unavailable skip) (key %q)", err, r.req.Key)
		return endWith(codeSkipped, backends.Unavailable, err.Error())
	}
	r.ui.Err("%v; the command was not started (key %q)", err, r.req.Key)
	return endWith(codeUnavailable, backends.Unavailable, err.Error())
}

func (r *runner) tooLate() ending {
	return endWith(codeLost, backends.Lost, r.about("the lease ran out before the command could start"))
}

// exited ends a run whose command was started. It stops the heartbeat.
func (r *runner) exited(res supervise.Result, tries int) ending {
	e := ending{End: backends.End{Outcome: backends.Failed, Tries: tries, Duration: boottime.Now() - r.started}}
	e.stopped = res.Cause != supervise.CauseNone && res.Code != 0
	if res.Ended {
		e.ExitCode = &res.Code
		r.ui.Info("the command exited with %d after %s", res.Code, ui.Duration(e.Duration))
	}
	lost := r.lease != nil && r.lease.stop() == stateLost
	switch {
	case !res.Gone:
		e.code, e.Outcome, e.survivors = codeLost, backends.Lost, true
		e.Reason = r.about("cannot kill the command, so the lock stays taken until the lease runs out; look for processes of another user, or in state D")
	case lost && r.cfg.OnLost == "continue":
		r.markLost(&e, "the lease was lost, but the command went on: "+r.whyLost(&e))
	case lost || res.Cause == supervise.CauseDeadline || res.Cause == supervise.CauseLost:
		r.markLost(&e, "the command was stopped, because the lease was lost: "+r.whyLost(&e))
	case res.Cause == supervise.CauseTimeout:
		e.code, e.Outcome = codeTimeout, backends.TimedOut
		e.Reason = r.about("the command was stopped after --timeout " + ui.Duration(r.cfg.Timeout))
	case res.Code == 0 && r.output.Err() != nil: // without lockrun, the command would have failed
		e.code, e.Reason = codeNo, r.about("cannot write what the command printed: "+r.output.Err().Error())
	case res.Code == 0:
		e.Outcome = backends.Succeeded
	}
	return e
}

// markLost makes e the ending of a run that lost its lease. Its success does not count, because another run may have overlapped.
func (r *runner) markLost(e *ending, reason string) {
	e.code, e.Outcome, e.Reason = codeLost, backends.Lost, r.about(reason)
	if r.cfg.OnLost == "continue" {
		e.code = 0
	} else if r.lease.panicked() {
		e.code = codeInternal
	}
}

// whyLost explains a lost lease. It may ask the store, so it must come after the kill.
func (r *runner) whyLost(e *ending) string {
	why := r.lease.why()
	if !errors.Is(why, backends.ErrLost) {
		return why.Error()
	}
	return why.Error() + " (" + r.whoBroke(e) + ")"
}

// whoBroke takes a quick look in the history for the operator who broke the lease, and marks e if there is one.
func (r *runner) whoBroke(e *ending) string {
	ctx, cancel := context.WithTimeout(context.Background(), min(r.cfg.BackendTimeout, time.Second))
	defer cancel()
	broken, _ := r.store.History(ctx, backends.Query{Key: r.req.Key, Outcomes: []backends.Outcome{backends.Unlocked}, Limit: max(r.cfg.Slots, 10)})
	for _, rec := range broken {
		if rec.Token == r.lease.Grant().Token && rec.Reason != "" {
			e.unlocked = true
			return rec.Reason
		}
	}
	return "broken by an operator, expired, or removed"
}

// about adds the key and the store to a message.
func (r *runner) about(what string) string {
	s := strconv.Quote(r.req.Key) + ": " + what
	if r.store != nil {
		s += " (" + r.store.Name() + ")"
	}
	return s
}
