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
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/ui"
)

// Listener implements run.Listener by printing messages.
type Narrator struct {
	*invocation.Invocation
	run *run.Run

	toldOfReport bool
}

// Attach installs a Listener on r, and returns r.
func Follow(inv *invocation.Invocation, r *run.Run) *run.Run {
	r.Listener = &Narrator{Invocation: inv, run: r}
	return r
}

// warn prints warning unless it is empty. --quiet does not suppress it.
func (n *Narrator) warn(warning string) {
	if warning != "" {
		n.UI.Alarm("%s", warning)
	}
}

func (n *Narrator) Splaying(d time.Duration) {
	n.UI.Notice("waiting %s before starting (--splay)", ui.Duration(d))
}

func (n *Narrator) FollowsWait() bool { return n.Watched() }

func (n *Narrator) Waiting(held *backends.HeldError) {
	if held.Place == 0 {
		n.Progress("waiting: %v", held)
	} else {
		n.Progress("waiting: %v; this run is at position %d in the queue", held, held.Place)
	}
}

func (n *Narrator) StoreDown(err error) {
	n.Progress("%s; waiting for the store (key %q)", n.StoreFailure(err), n.Cfg.Key)
}

func (n *Narrator) StoreLost(err error) { n.Progress("%s; still waiting", n.StoreFailure(err)) }

func (n *Narrator) Granted() {
	r := n.run

	if r.Lease != nil {
		n.UI.Info("acquired token %d for the lock %q on %s (waited %s)", r.Lease.Token, n.Cfg.Key, r.Store.Name(), ui.Duration(r.Request.Waited))
		n.announceTick()
		if warning := secondStartWarning(r.Request, r.Lease.Interrupted()); warning != "" {
			n.warn(warning + n.next(n.advise().History(n.Cfg.Key)))
		}
		n.warn(n.repeatWarning())
		n.warn(r.Lease.Warning)
		n.warn(zoneWarning(r.Request, r.Lease.LastZone))
	}
	if r.Outage != nil {
		n.announceOutage()
	}
}

// announceTick reports anything unusual about the tick of a run that has acquired its lease.
func (n *Narrator) announceTick() {
	r, req := n.run, n.run.Request

	switch {
	case r.Behind():
		n.UI.Notice("catching up on the tick %s", req.RunID)
	case r.Series != nil && r.Series.FirstBetweenTicks():
		n.UI.Alarm("this is the first invocation of %q, so lockrun runs the latest tick, %s, which was due %s ago",
			req.Key, req.RunID, ui.Duration(r.Tick.Started.Sub(r.Tick.At)))
	case n.aheadOfItsTick():
		n.UI.Alarm("tick %s of %q is not due yet; if this run succeeds, "+
			"the tick is marked as done and will not run at its scheduled time%s", req.RunID, req.Key,
			terminal.Then("; to remove the mark", n.advise().ForgetRun(req.Key, req.RunID)))
	}

	if tick := r.Lease.Uncounted; !tick.IsZero() && r.Outage == nil {
		n.UI.Alarm("scheduled runs from %s onwards were not tracked while the key %q was used without the schedule %q, "+
			"so they will not be reported as missed and --catch-up will not run them; give each job its own key",
			tick.Format(time.RFC3339), req.Key, req.Schedule)
	}
}

// aheadOfItsTick reports whether --run-id names a future tick, according to the store's clock.
func (n *Narrator) aheadOfItsTick() bool {
	tick, err := time.Parse(time.RFC3339, n.Cfg.RunID)
	return err == nil && n.Cfg.Schedule != "" && tick.After(n.run.Lease.AcquiredAt)
}

// announceOutage warns that the job is starting although a store is unavailable.
func (n *Narrator) announceOutage() {
	outage := n.StoreFailure(n.run.Outage)

	switch {
	case n.Cfg.Fallback != nil:
		n.UI.Alarm("%s; using the fallback (%s) instead, so another host may run this job at the same time, and there is no fencing token",
			outage, n.Cfg.Fallback.Shown())
	case n.run.Lease != nil:
		n.UI.Alarm("%s; the command runs WITHOUT A LOCK in the unavailable store (--on-unavailable run) (key %q)", outage, n.Cfg.Key)
	default:
		n.UI.Alarm("%s; the command runs WITHOUT A LOCK (--on-unavailable run) (key %q)", outage, n.Cfg.Key)
	}
}

func (n *Narrator) Renewal(s holder.State, cause error) {
	switch {
	case s == holder.Unconfirmed:
		n.UI.Info("lease renewal failed, retrying: %v", cause)
	case s == holder.Held:
		n.UI.Info("lease renewal has recovered")
	case s == holder.Lost && n.run.Spec.ContinueIfLost:
		n.UI.Alarm("the lease is lost, but the command keeps running: %v", cause)
	case s == holder.Lost:
		n.UI.Info("stopping the command, because the lease is lost: %v", cause)
	}
}

// Reporting explains, once, that lockrun has not exited because it is still trying to record the
// result. On a terminal, in CI or in a pod it does so immediately. Under cron, where the message
// causes mail, it waits until the lease has expired, because no other host can repeat the job
// before then.
func (n *Narrator) Reporting(err error, leaseExpired bool) {
	if !n.toldOfReport && (leaseExpired || n.Watched()) {
		n.toldOfReport = true
		n.UI.Alarm("%s; the job has ended, and lockrun keeps trying to record its result (key %q)", n.StoreFailure(err), n.Cfg.Key)
	}
}

func (n *Narrator) Ended(e run.Ending) {
	switch {
	case e.Refusal != nil:
		n.refused(e)
		return
	case e.Outcome == backends.Succeeded:
		if e.Reason != "" {
			n.warn(e.Reason + n.next(n.advise().History(n.Cfg.Key)))
		}
	case e.Reason != "":
		n.UI.Err("%s%s", e.Reason, n.nextAfter(e))
	}

	if n.run.Lease != nil {
		n.released(e)
	}
}

// refused prints why the job was not started.
func (n *Narrator) refused(e run.Ending) {
	err := e.Refusal
	outage := e.Outcome == backends.Unavailable && !n.run.Spec.Script

	switch {
	case e.Exit == run.Interrupted:
	case outage && e.Exit == run.Skipped:
		n.UI.Alarm("%s; skipped (--on-unavailable skip) (key %q)", n.StoreFailure(err), n.Cfg.Key)
	case outage && e.Exit == run.Unavailable:
		n.UI.Err("%s; the command was not started (key %q)%s", n.StoreFailure(err), n.Cfg.Key, n.next(n.advise().Doctor()))
	case e.Exit != run.Skipped && e.Exit != run.Done:
		n.PrintError(err)
	case errors.Is(err, catchup.ErrNotOwed):
		n.Progress("nothing to do: %v; to run that tick anyway, add --run-id %s", err, n.run.Request.RunID)
	default:
		n.skipped(e)
	}
}

// skipped reports a skipped run. Under cron it prints nothing, unless the skip is probably
// unintended.
func (n *Narrator) skipped(e run.Ending) {
	warning := n.refusalWarning(e)
	if warning == "" {
		warning = n.holderWarning(e.Refusal)
	}

	switch {
	case warning != "":
		n.warn(warning)
	case e.Exit == run.Done:
		n.Progress("done: %v; %s", e.Refusal, run.OnlyRerun)
	default:
		n.Progress("skipped: %s", e.Reason)
	}
}

// released warns if the release failed, or if it revealed a duplicate run or conflicting schedules.
func (n *Narrator) released(e run.Ending) {
	r, req := n.run, n.run.Request

	switch {
	case r.Lease.Repeated():
		n.UI.Alarm("run %q of %q has run twice: another attempt began before this host could report that the job %s%s",
			req.RunID, req.Key, e.Outcome.Traits().Phrase, terminal.Then("; see", n.advise().History(req.Key)))
	case e.ReleaseErr == nil, errors.Is(e.ReleaseErr, backends.ErrLost):
	case e.Outcome == backends.Lost:
		n.UI.Info("the lease was lost, and the request to release it also failed: %v", e.ReleaseErr)
	case e.Outcome == backends.Succeeded && req.RunID != "":
		n.UI.Alarm("cannot release the lock, so it remains held until the lease expires, and run %q may then be repeated: %s (key %q)%s",
			req.RunID, n.StoreFailure(e.ReleaseErr), req.Key,
			terminal.Then("; the job succeeded, so mark the run as done once the store is available", n.advise().MarkDone(req.Key, req.RunID)))
	default:
		n.UI.Alarm("cannot release the lock, so it remains held until the lease expires: %s (key %q)", n.StoreFailure(e.ReleaseErr), req.Key)
	}

	backfill := n.Cfg.RunID != ""
	if !e.ReleasedAt.IsZero() && r.Lease.OtherSchedule && !backfill {
		history, _ := r.History(backends.Query{Key: req.Key, Limit: 200}) // on error, omit the warning
		n.warn(changedLineWarning(req, history))
	}
}

func (n *Narrator) PausedItself(why string) {
	n.UI.Alarm("%q is now paused because %s (--pause-after)%s", n.Cfg.Key, why, terminal.Then("; to let it run again", n.advise().Resume(n.Cfg.Key)))
}

func (n *Narrator) Missed(step run.Step, err error) {
	switch step {
	case run.HoldFallback:
		n.UI.Alarm("the fallback store is unavailable, so a run that falls back to that store on another host may overlap with this run: %v", err)
	case run.SyncAttempt:
		n.UI.Alarm("cannot sync the attempt to disk: %v; continuing, but after a power failure "+
			"the job could start more often than --attempts allows (key %q)", err, n.Cfg.Key)
	case run.Abandon:
		n.UI.Warn("cannot release the lock, so %q may remain held for %s: %v", n.Cfg.Key, ui.Duration(n.run.Request.TTL), err)
	case run.WriteRecord:
		n.UI.Info("cannot write the run record: %v", err)
	case run.CopyRecord:
		n.UI.Warn("cannot copy the run record to the --record store: %v (key %q)", err, n.Cfg.Key)
	case run.SaveSnapshot:
		n.UI.Info("--live-output: %v", err)
	case run.ShareTicks:
		n.UI.Info("cannot copy the list of finished ticks between the job's stores: %v", err)
	}
}
