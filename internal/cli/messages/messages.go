// Package messages prints the progress, warnings and errors of a run. Because cron mails all
// output, most of the logic decides when to stay silent.
package messages

import (
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/catchup"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// Listener implements run.Listener by printing messages.
type Listener struct {
	*invocation.Invocation
	run *run.Run

	warnedOfReport bool
}

// Attach installs a Listener on r, and returns r.
func Attach(inv *invocation.Invocation, r *run.Run) *run.Run {
	r.Listener = &Listener{Invocation: inv, run: r}
	return r
}

// warn prints warning unless it is empty. --quiet does not suppress it.
func (l *Listener) warn(warning string) {
	if warning != "" {
		l.UI.Alarm("%s", warning)
	}
}

func (l *Listener) Splaying(d time.Duration) {
	l.UI.Notice("waiting %s before starting (--splay)", ui.Duration(d))
}

func (l *Listener) FollowsWait() bool { return l.Watched() }

func (l *Listener) Waiting(held *backends.HeldError) {
	if held.Place == 0 {
		l.Progress("waiting: %v", held)
	} else {
		l.Progress("waiting: %v; this run is at position %d in the queue", held, held.Place)
	}
}

func (l *Listener) Misdated(held *backends.HeldError, claim func() bool) {
	if claim() {
		l.UI.Alarm("this run is blocked: %v; %s", held, health.WrongClock)
	}
}

func (l *Listener) StoreDown(err error) {
	l.Progress("%s; waiting for the store (key %q)", l.StoreFailure(err), l.Cfg.Key)
}

func (l *Listener) StoreLost(err error) { l.Progress("%s; still waiting", l.StoreFailure(err)) }

func (l *Listener) Granted() {
	r := l.run

	if r.Lease != nil {
		l.UI.Info("acquired token %d for the lock %q on %s (waited %s)", r.Lease.Token, l.Cfg.Key, r.Store.Name(), ui.Duration(r.Request.Waited))
		l.announceTick()
		if warning := secondStartWarning(r.Request, r.Lease.Interrupted()); warning != "" {
			l.warn(warning + l.nextStep(l.advise().History(l.Cfg.Key)))
		}
		l.warn(l.repeatWarning())
		l.warn(r.Lease.Warning)
		l.warn(zoneWarning(r.Request, r.Lease.LastZone))
		if r.Outage == nil { // otherwise the job's latest run may be known only to the unavailable store
			l.warn(tzdataWarning(r.Request, r.Lease.PreviousRun()))
		}
	}
	if r.Outage != nil {
		l.announceOutage()
	}
}

// announceTick reports anything unusual about the tick of a run that has acquired its lease.
func (l *Listener) announceTick() {
	r, req := l.run, l.run.Request

	switch {
	case r.Behind():
		l.UI.Notice("catching up on the tick %s", req.RunID)
	case r.Series != nil && r.Series.FirstBetweenTicks():
		l.UI.Alarm("this is the first invocation of %q, so lockrun runs the latest tick, %s, which was due %s ago",
			req.Key, req.RunID, ui.Duration(r.Tick.Started.Sub(r.Tick.At)))
	case l.aheadOfItsTick():
		l.UI.Alarm("tick %s of %q is not due yet; if this run succeeds, "+
			"the tick is marked as done and will not run at its scheduled time%s", req.RunID, req.Key,
			terminal.Then("; to remove the mark", l.advise().ForgetRun(req.Key, req.RunID)))
	}

	if tick := r.Lease.Uncounted; !tick.IsZero() && r.Outage == nil {
		l.UI.Alarm("scheduled runs from %s onwards were not tracked while the key %q was used without the schedule %q, "+
			"so they will not be reported as missed and --catch-up will not run them; give each job its own key"+ifExclusive,
			tick.Format(time.RFC3339), req.Key, req.Schedule)
	}
}

// aheadOfItsTick reports whether --run-id names a future tick, according to the store's clock.
func (l *Listener) aheadOfItsTick() bool {
	tick, isTime := schedule.ParseTime(l.Cfg.RunID)
	return isTime && l.Cfg.Schedule != "" && tick.After(l.run.Lease.AcquiredAt)
}

// announceOutage warns that the job is starting although a store is unavailable.
func (l *Listener) announceOutage() {
	outage := l.StoreFailure(l.run.Outage)

	switch {
	case l.Cfg.Fallback != nil:
		l.UI.Alarm("%s; using the fallback (%s) instead, so another host may run this job at the same time, and there is no fencing token",
			outage, l.Cfg.Fallback.Shown())
	case l.run.Lease != nil:
		l.UI.Alarm("%s; the command runs WITHOUT A LOCK in the unavailable store (--on-unavailable run) (key %q)", outage, l.Cfg.Key)
	default:
		l.UI.Alarm("%s; the command runs WITHOUT A LOCK (--on-unavailable run) (key %q)", outage, l.Cfg.Key)
	}
}

func (l *Listener) Renewal(s holder.State, cause error) {
	switch {
	case s == holder.Unconfirmed:
		l.UI.Info("lease renewal failed, retrying: %v", cause)
	case s == holder.Held:
		l.UI.Info("lease renewal has recovered")
	case s == holder.Lost && l.run.Spec.ContinueIfLost:
		l.UI.Alarm("the lease is lost, but the command keeps running: %v", cause)
	case s == holder.Lost:
		l.UI.Info("stopping the command, because the lease is lost: %v", cause)
	}
}

// Reporting explains, once, that lockrun has not exited because it is still trying to record the
// result. On a terminal, in CI or in a pod it does so immediately. Under cron, where the message
// causes mail, it waits until the lease has expired, because no other host can repeat the job
// before then.
func (l *Listener) Reporting(err error, leaseExpired bool) {
	if !l.warnedOfReport && (leaseExpired || l.Watched()) {
		l.warnedOfReport = true
		l.UI.Alarm("%s; the job has ended, and lockrun keeps trying to record its result (key %q)", l.StoreFailure(err), l.Cfg.Key)
	}
}

func (l *Listener) Ended(e run.Ending) {
	switch {
	case e.Refusal != nil:
		l.refused(e)
		return
	case e.Outcome == backends.Succeeded:
		if e.Reason != "" {
			l.warn(e.Reason + l.nextStep(l.advise().History(l.Cfg.Key)))
		}
	case e.Reason != "":
		l.UI.Err("%s%s", e.Message(), l.nextStepAfter(e))
	}

	if l.run.Lease != nil {
		l.released(e)
	}
}

// refused prints why the job was not started.
func (l *Listener) refused(e run.Ending) {
	err := e.Refusal
	outage := e.Outcome == backends.Unavailable && !l.run.Spec.Script
	twin, isTwin := errors.AsType[*core.TwinError](err)

	switch {
	case e.Exit == run.Interrupted:
	case outage && e.Exit == run.Skipped:
		l.UI.Alarm("%s; skipped (--on-unavailable skip) (key %q)", l.StoreFailure(err), l.Cfg.Key)
	case outage && e.Exit == run.Unavailable:
		l.UI.Err("%s; the command was not started (key %q)%s", l.StoreFailure(err), l.Cfg.Key, l.nextStep(l.advise().Doctor()))
	case e.Exit != run.Skipped && e.Exit != run.Done:
		l.PrintError(err)
	case isTwin:
		l.warn(twinWarning(e, twin))
	case errors.Is(err, catchup.ErrNotOwed):
		l.Progress("nothing to do: %v; %s; to run that tick anyway, add --run-id %s", err, schedule.RetryCaution, l.run.Request.RunID)
		l.warnOfOutputUse()
	default:
		l.skipped(e)
	}
}

// skipped reports a skipped run. Under cron it prints nothing, unless the skip is probably
// unintended.
func (l *Listener) skipped(e run.Ending) {
	warning := l.refusalWarning(e)
	if warning == "" {
		warning = l.holderWarning(e.Refusal)
	}

	switch {
	case warning != "":
		l.warn(warning)
		return
	case e.Exit == run.Done:
		l.Progress("done: %v; %s", e.Refusal, run.OnlyRerun)
	default:
		l.Progress("skipped: %s", e.Reason)
	}
	l.warnOfOutputUse()
}

// unconfirmedRelease covers both outcomes, because a write that timed out may have been stored.
const unconfirmedRelease = "cannot release the lock, or the release was not confirmed, " +
	"so the lock may remain held until the lease expires"

// released warns if the release failed, or if it revealed a duplicate run or conflicting schedules.
func (l *Listener) released(e run.Ending) {
	r, req := l.run, l.run.Request

	switch {
	case r.Lease.Repeated():
		l.UI.Alarm("run %q of %q has run twice: another attempt began before this host could report that the job %s%s",
			req.RunID, req.Key, e.Outcome.Traits().Phrase, terminal.Then("; see", l.advise().History(req.Key)))
	case e.ReleaseErr == nil, errors.Is(e.ReleaseErr, backends.ErrLost):
	case e.Outcome == backends.Lost:
		l.UI.Info("the lease was lost, and the request to release it also failed: %v", e.ReleaseErr)
	case e.Outcome == backends.Succeeded && req.RunID != "":
		l.UI.Alarm(unconfirmedRelease+", and run %q may then be repeated: %s (key %q)%s",
			req.RunID, l.StoreFailure(e.ReleaseErr), req.Key,
			terminal.Then("; the job succeeded, so mark the run as done once the store is available", l.advise().MarkDone(req.Key, req.RunID)))
	default:
		l.UI.Alarm(unconfirmedRelease+": %s (key %q)", l.StoreFailure(e.ReleaseErr), req.Key)
	}

	backfill := l.Cfg.RunID != ""
	if !e.ReleasedAt.IsZero() && r.Lease.OtherSchedule && !backfill {
		history, _ := r.History(backends.Query{Key: req.Key, Limit: 200}) // on error, omit the warning
		l.warn(changedScheduleWarning(req, history))
	}
}

func (l *Listener) PausedItself(why string) { WarnPaused(l.Invocation, l.Cfg.Key, why) }

// WarnPaused reports that --pause-after has paused key.
func WarnPaused(inv *invocation.Invocation, key, why string) {
	inv.UI.Alarm("%q is now paused because %s (--pause-after)%s", key, why, terminal.Then("; to let it run again", terminal.AdviserFor(inv.Cfg).Resume(key)))
}

func (l *Listener) Missed(step run.Step, err error) {
	switch step {
	case run.HoldFallback:
		l.UI.Alarm("the fallback store is unavailable, so a run that falls back to that store on another host may overlap with this run: %v", err)
	case run.SyncAttempt:
		l.UI.Warn("cannot sync the attempt to disk: %v; continuing, but after a power failure "+
			"the job could start more often than --attempts allows (key %q)", err, l.Cfg.Key)
	case run.Abandon:
		l.UI.Warn("cannot release the lock, so %q may remain held for %s: %v", l.Cfg.Key, ui.Duration(l.run.Request.TTL), err)
	case run.WriteRecord:
		l.UI.Info("cannot write the run record: %v", err)
	case run.CopyRecord:
		l.UI.Warn("cannot copy the run record to the --record store: %v (key %q)", err, l.Cfg.Key)
	case run.SaveSnapshot:
		l.UI.Info("--live-output: %v", err)
	case run.ShareTicks:
		l.UI.Info("cannot copy the list of finished ticks between the job's stores: %v", err)
	}
}
