package sim

import (
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	product "github.com/lockrun/lockrun/internal/client/run"
)

// job simulates the command, its supervisor and its guard, which enforce the deadlines that the
// real holder code publishes.
type job struct {
	r         *run
	ran       span
	deadlines holder.Deadlines
	grace     time.Duration

	outOfReach bool // another user owns the job, so neither lockrun nor the guard can stop it

	cause    backends.Outcome // why the job is being stopped
	signal   string
	outcome  backends.Outcome
	finished bool // the job exited on its own
	ended    chan struct{}
}

func (j *job) running() bool { return j.ran.has(now()) }

// begin starts the job, unless it would have to be stopped immediately.
func (j *job) begin() {
	if now() >= j.deadlines.Stop || j.cause == backends.Lost {
		j.neverBegins()
		return
	}

	j.ran = span{now(), never}
	j.r.w.log(j.r.name, "the job starts")
	j.after(j.r.Job, func() { j.end(true) })
	if j.r.Step != "" {
		j.after(j.r.Job/2, j.r.startStep)
	}

	if j.cause != "" || j.signal != "" {
		j.terminate()
	}
}

// neverBegins records that the job did not start because its lease was too old.
func (j *job) neverBegins() {
	if j.outcome == "" {
		j.r.w.reach("a lease is too old to start the job")
		j.outcome = backends.NotStarted
		close(j.ended)
	}
}

// after schedules do on the job's host, and defers it while the host is frozen.
func (j *job) after(d time.Duration, do func()) {
	j.r.w.after(d, func() {
		if j.r.mishap.Harm == FreezeHost {
			j.r.whenAwake(do)
		} else {
			do()
		}
	})
}

// setDeadlines applies the deadlines of a renewal. lockrun sends SIGTERM, but the guard sends
// SIGKILL, so the job is killed on time even if lockrun alone is frozen.
func (j *job) setDeadlines(d holder.Deadlines) {
	j.deadlines = d

	j.r.w.after(d.Stop-now(), func() {
		j.r.whenAwake(func() {
			if j.deadlines == d {
				j.stop(backends.Lost)
			}
		})
	})

	j.after(d.Kill-now(), func() {
		if j.deadlines == d && j.running() {
			j.cause = backends.Lost
			j.kill()
		}
	})
}

// stop sends SIGTERM, and SIGKILL after the grace period.
func (j *job) stop(cause backends.Outcome) {
	if j.outcome != "" || j.cause == backends.Lost {
		return
	}

	j.cause = cause
	if j.running() {
		j.terminate()
	}
}

// forward forwards a SIGTERM that lockrun received.
func (j *job) forward() {
	if j.outcome != "" {
		return
	}

	j.signal = "TERM"
	if j.running() {
		j.terminate()
	}
}

func (j *job) terminate() {
	switch {
	case !j.r.Stubborn:
		j.after(10*time.Millisecond, j.kill)
	case j.cause != "":
		j.after(j.grace, j.kill)
	}
}

func (j *job) kill() {
	if !j.outOfReach {
		j.end(false)
	}
}

// end records that the job's last process has exited.
func (j *job) end(finished bool) {
	if !j.running() {
		return
	}

	j.ran.to, j.finished = now(), finished

	switch {
	case j.cause != "" && !j.outOfReach:
		j.outcome = j.cause
	case j.expectedExit() == 0:
		j.outcome = backends.Succeeded
	default:
		j.outcome = backends.Failed
	}

	j.r.w.log(j.r.name, "the job ends: %s", j.outcome)
	close(j.ended)
}

// die handles the death of lockrun, after which the guard kills the job immediately.
func (j *job) die() {
	if j.outcome != "" {
		return
	}

	j.cause = backends.Crashed
	if j.running() {
		j.end(false)
	} else {
		j.outcome = j.cause
		close(j.ended)
	}
}

// exitCode returns the exit code of a job that has ended.
func (j *job) exitCode() int {
	switch {
	case !j.finished && j.r.Obliging && j.cause == "":
		return 0
	case !j.finished:
		return 128 + int(syscall.SIGTERM)
	case j.r.Fails:
		return 3
	}
	return 0
}

// cancelled reports whether lockrun forwarded SIGTERM to a job that does not ignore it.
func (j *job) cancelled() bool { return j.signal != "" && !j.r.Stubborn && !j.r.Script }

// expectedExit returns the exit code that lockrun must pass on. According to the manual, a cancelled
// job with a run id counts as killed if it exits 0, unless the run has --trust-exit-code.
func (j *job) expectedExit() int {
	if j.exitCode() == 0 && j.cancelled() && j.r.RunID != "" && !j.r.Trusts {
		j.r.w.reach("a cancelled job exits 0")
		return 128 + int(syscall.SIGTERM)
	}
	return j.exitCode()
}

// result returns what the real supervisor would report for a job that has ended.
func (j *job) result() product.Result {
	causes := map[backends.Outcome]product.Cause{backends.Lost: product.LeaseLost, backends.Stopped: product.StopAsked}
	causes[backends.NotStarted] = product.LeaseLost

	result := product.Result{Cause: causes[j.outcome], Signal: j.signal, Signalled: j.signal != ""}
	if !j.r.started() {
		return result
	}
	if j.outOfReach && j.cause != "" {
		result.Cause, result.StopDenied = causes[j.cause], true
	}

	result.Tries, result.StartedAt, result.Duration = 1, j.ran.from, j.ran.length()
	result.ExitCode, result.Failed = new(j.exitCode()), j.exitCode() != 0
	if j.cancelled() {
		result.Cancellation.Signal = int(syscall.SIGTERM)
	}
	if j.r.Fails {
		result.Output = "it went wrong"
	}
	return result
}

// conclusive reports whether the job itself or an operator ended it without success.
func (j *job) conclusive() bool {
	return j.outcome == backends.Stopped || j.outcome == backends.Failed && j.signal == ""
}
