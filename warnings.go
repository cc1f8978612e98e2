package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
	"github.com/lockrun/lockrun/internal/cli/config"
	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/pod"
	"github.com/lockrun/lockrun/internal/cli/verbs"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// A refusal is silent under cron, because in a healthy fleet it means that another host does the work. The functions here find
// the cases in which a run is dropped or doubled instead. Each returns a warning, or "".

// warn prints a warning, if there is one. --quiet keeps it.
func (c *call) warn(warning string) {
	if warning != "" {
		c.ui.Alarm("%s", warning)
	}
}

// refusalWarning explains a refusal that the user cannot have meant.
func (c *contender) refusalWarning(err error) string {
	done, isDone := errors.AsType[*backends.DoneError](err)
	held, isHeld := errors.AsType[*backends.HeldError](err)
	scheduled := c.req.Schedule != "" && c.cfg.RunID == "" // and not a backfill

	switch {
	case isHeld && errors.As(err, new(nestedError)):
		return fmt.Sprintf("nothing ran: %q is held by the job that this lockrun is part of; give the inner one another key", held.Key)
	case isHeld && cause.Of(held).Kind == cause.Remembered:
		return fmt.Sprintf("nothing ran: the store lost data while %s held %q, and that job may still run; "+
			"wait longer than its TTL", held.Holder, held.Key)
	case isHeld && cause.Of(held).Kind == cause.Empty:
		return fmt.Sprintf("nothing ran: the store came back without %q, so it may have lost the lease of a job that still runs; "+
			"wait longer than --ttl", held.Key)
	case c.behind(): // another host was quicker
		return ""
	case isHeld && len(c.cfg.With) > 0 && held.Key != c.req.Key: // a further key knows nothing of ticks, and replaces nobody
		return ""
	case isHeld && c.req.Attempts > 0 && held.Attempts >= c.req.Attempts:
		return c.spentWarning(held)
	case isHeld && c.req.Replace && held.Unstoppable:
		return "nothing ran: " + verbs.Unstoppable(c.req.Key, held.Holder, held.Token)
	case isHeld && c.req.Replace && c.cfg.Wait > 0 && !held.Final && !held.Paused:
		return fmt.Sprintf("nothing ran: %q was not free within --wait %s, and its holder may still stop; "+
			"with --replace, wait longer or leave --wait out", c.req.Key, ui.Duration(c.cfg.Wait))
	case isHeld && scheduled && c.droppedByHold(held):
		return fmt.Sprintf("nothing ran: tick %s of %q is dropped, because the --hold-at-least of an earlier run lasts %s longer; "+
			"make it well shorter than the time between ticks, or leave it out", c.req.RunID, c.req.Key, ui.Duration(held.Left))
	case isHeld && held.Final && held.SameRun && scheduled && c.cfg.Standby > 0 && c.series == nil:
		return offTickWarning(c.req, c.tick, "has already been tried (--standby 0 tries it again)")
	case isDone && scheduled:
		return c.doneTickWarning(done)
	case isDone && exitAs(c.cfg, codeDone) == codeOK:
		return fmt.Sprintf("nothing ran: %v; %s", done, onlyRerun)
	}
	return ""
}

// droppedByHold reports whether a tick is lost only because the run before it started late, and its minimum hold still lasts.
// A hold that is longer than the interval is meant to drop ticks, and with --catch-up the tick stays owed.
func (c *contender) droppedByHold(refusal *backends.HeldError) bool {
	byHold := cause.Of(refusal) == cause.Cause{Kind: cause.MinimumHold} && !refusal.SameRun
	meantForEachTick := c.req.HoldAtLeast > 0 && c.req.HoldAtLeast <= c.tick.Next.Sub(c.tick.At)

	return byHold && meantForEachTick && c.series == nil
}

// startsApart is the least time between two starts by cron, which may be slow.
const startsApart = 50 * time.Second

// spentWarning is for a run without an attempt left. After a crash, nobody else would say that the job was not done.
// With --catch-up a line may fire each minute, so only a start at the tick warns.
func (c *contender) spentWarning(refusal *backends.HeldError) string {
	if c.series != nil && c.tick.Started.Sub(c.tick.At) >= startsApart {
		return ""
	}
	return fmt.Sprintf("nothing ran: %v; %s", refusal, c.howToRunAgain(refusal))
}

// onlyRerun is said of a run that has succeeded. It is no advice, since that would be to do the work twice.
const onlyRerun = "only --rerun would run it a second time"

// howToRunAgain is the advice for a run id whose earlier attempts are in the way. It may be followed after another attempt
// has succeeded, so it has to leave the done-mark in force.
func (c *contender) howToRunAgain(refusal *backends.HeldError) string {
	switch {
	case c.req.Attempts > 0 && refusal.Attempts >= c.req.Attempts:
		return fmt.Sprintf("to allow one more, use --attempts %d, which unlike --rerun repeats no success", refusal.Attempts+1)
	case c.series != nil:
		return "to run it again, add --standby 0 --run-id " + c.req.RunID
	}
	return "to run it again, use --standby 0"
}

// doneTickWarning looks for signs that the scheduler and --schedule disagree.
func (c *contender) doneTickWarning(done *backends.DoneError) string {
	if done.Schedule != "" && !schedule.Same(done.Schedule, c.req.Schedule) {
		return fmt.Sprintf("nothing ran: tick %s of %q was done by a run with the schedule %q, and this one has %q; "+
			"give each job a key of its own, and each host the same schedule", c.req.RunID, c.req.Key, done.Schedule, c.req.Schedule)
	}
	if warning := zoneWarning(c.req, done.Zone); warning != "" {
		return "nothing ran: " + warning
	}
	if c.series != nil { // a start between ticks is normal
		return ""
	}
	if warning := offTickWarning(c.req, c.tick, "is done"); warning != "" {
		return warning
	}

	return c.startedTwiceWarning()
}

// offTickWarning is for a start so far from its tick that it was probably meant as a run of its own.
func offTickWarning(req backends.Request, tick holder.Tick, state string) string {
	if !tick.BetweenTicks() {
		return ""
	}

	return fmt.Sprintf("nothing ran: %q was started %s after its tick %s, which %s; "+
		"make --schedule %q (read in %s) match the times at which it is started",
		req.Key, ui.Duration(tick.Started.Sub(tick.At)), req.RunID, state, req.Schedule, req.Zone)
}

// startedTwiceWarning is for a scheduler that fires again minutes after the tick. That looks like a host that is late, unless
// this very host has done the tick. A punctual start asks the store nothing.
func (c *contender) startedTwiceWarning() string {
	if c.tick.Started.Sub(c.tick.At) < startsApart {
		return ""
	}

	runs, _ := successes(context.Background(), c.store, c.req.Key, 1, time.Second)
	for _, run := range runs {
		here := run.Host == c.req.Host && run.Holder == c.req.Holder
		if here && run.RunID == c.req.RunID && c.tick.Started.Sub(run.StartedAt) >= startsApart {
			return fmt.Sprintf("nothing ran: this host has started %q twice for the tick %s; "+
				"make --schedule %q match the times at which it is started", c.req.Key, c.req.RunID, c.req.Schedule)
		}
	}

	return ""
}

// recentHistory returns the key's latest runs and refusals, newest first, or none if the store does not answer.
func (c *contender) recentHistory() (records []backends.Record) {
	read := func(ctx context.Context) ([]backends.Record, error) {
		return c.store.History(ctx, backends.Query{Key: c.req.Key, Limit: 200})
	}

	_ = c.signals.withShutdownGrace(func(ctx context.Context) (err error) {
		records, err = holder.Call(ctx, c.cfg.BackendTimeout, read)
		return err
	})
	return records
}

// changedLineWarning is for a host that has left a schedule by which others still run the job. Jobs may also share a
// key on purpose. Then this host has never had the other schedule, or has had both side by side.
func changedLineWarning(req backends.Request, history []backends.Record) string {
	here := func(r backends.Record) bool { return r.Holder == req.Holder }
	ours := func(r backends.Record) bool { return schedule.Same(r.Schedule, req.Schedule) }

	i := slices.IndexFunc(history, func(r backends.Record) bool { return r.Schedule != "" && !ours(r) })
	if i < 0 {
		return ""
	}
	other := history[i]

	lastShared := slices.IndexFunc(history, func(r backends.Record) bool {
		return here(r) && schedule.Same(r.Schedule, other.Schedule)
	})
	if lastShared < 0 {
		return otherTimesWarning(req, other, history[:i])
	}
	if history[lastShared].RunID >= other.RunID {
		return ""
	}
	if slices.ContainsFunc(history[lastShared:], func(r backends.Record) bool { return here(r) && ours(r) }) {
		return ""
	}

	return fmt.Sprintf("%q still runs on %s by the schedule %q, but this host has changed to %q, "+
		"so it runs at both times; give each host the same schedule", req.Key, other.Holder, other.Schedule, req.Schedule)
}

// otherTimesWarning is for hosts that start one job at different times, as with a random minute for each. Different jobs
// may share a key on purpose, but not one that was made from the command, nor the description.
func otherTimesWarning(req backends.Request, other backends.Record, since []backends.Record) string {
	sameJob := crontab.IsDefaultKey(req.Key) || (req.About != "" && req.About == other.About)
	changed := slices.ContainsFunc(since, func(r backends.Record) bool { return r.Holder == other.Holder })
	if !sameJob || changed {
		return ""
	}

	return fmt.Sprintf("%q last ran on %s by the schedule %q, but this host has %q, so it may run at both times; "+
		"give each host the same schedule", req.Key, other.Holder, other.Schedule, req.Schedule)
}

// zoneWarning is for hosts that read one expression in different time zones, so that each has ticks of its own.
func zoneWarning(req backends.Request, other string) string {
	if other == "" || req.Zone == "" || schedule.SameZone(other, req.Zone) {
		return ""
	}

	return fmt.Sprintf("%q last ran by the time zone %s, but this host reads its schedule in %s, so it may run once in each; "+
		"give all hosts one zone, or begin --schedule with CRON_TZ=ZONE", req.Key, other, req.Zone)
}

// waiting says who is in the way.
func (c *contender) waiting(held *backends.HeldError) {
	if held.Place == 0 {
		c.progress("waiting: %v", held)
	} else {
		c.progress("waiting: %v; this run has place %d in the queue", held, held.Place)
	}
}

// watched reports whether somebody follows the messages as they come: on a terminal, or in a log.
func (c *call) watched() bool { return c.ui.Watched() || c.logged() }

// logged reports whether this runs in CI or in a pod. Nothing is mailed there, and the log is all that a person sees.
func (c *call) logged() bool { return config.Variable(c.io.Env, "CI") != "" || pod.Inside(c.io.Env) }

// progress says why a run waits or does nothing. Unlike other notices, it goes into a log too.
func (c *call) progress(format string, a ...any) {
	if c.logged() {
		c.ui.Announce(format, a...)
	} else {
		c.ui.Notice(format, a...)
	}
}
