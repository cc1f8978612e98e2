package state

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Document.Ledger lists the ticks that have not run to completion. Document.Settle updates it from
// the key's document, which does not show refused runs or runs in another store. The functions in
// this file add those runs. Call Settle before any of them.

// EnterRefusal takes the record r of a refused run, and notes in d.Ledger why the job did not run
// at its scheduled time (tick). It reports whether the ledger changed. The caller must call Settle
// first.
//
// Most refusals change nothing, because the ledger already reflects the key's state at the
// scheduled time. However, a key may be free at 03:00:00, and held or paused when the request
// arrives at 03:00:05. EnterRefusal then corrects the tick's status from "missed" to "skipped" or
// "paused".
func (d *Document) EnterRefusal(r backends.Record) bool {
	if reason.IsNewSchedule(r.Reason) {
		return d.enterNewSchedule(r)
	}

	c := d.Ledger.current()
	t, isTick := schedule.ParseTick(r.RunID)
	if c == nil || c.cron() == nil || !isTick || r.Outcome != backends.Skipped || !c.is(r.Schedule, r.Zone) {
		return false
	}

	// Ignore a run that requested the lease long after the scheduled time. That the key was held or
	// paused by then does not explain why the job did not run on time.
	asked, tick := r.StartedAt.Add(-r.Waited), t.Unix()
	if !c.cron().Tick(asked).Equal(t) || asked.Sub(t) > latestStart {
		return false
	}

	old, is := c.Open.at(tick), refusalEntry(r)
	unexplained := old == missed || (old == absent && c.ahead(tick))
	if is == absent || !unexplained {
		return false
	}

	c.Open = c.Open.with(c.cron(), is, tick, tick)
	return true
}

// latestStart is how long after its scheduled time a job can still be expected to start. It allows
// for a deliberate start delay (--splay).
const latestStart = time.Hour

// refusalEntry returns the status to record for a tick whose run r was refused the lease: `skipped`
// if the key was held, `paused` if the key was paused, and otherwise `absent` (record nothing). The
// cause is parsed from r.Reason, which core.Request.Refused wrote. A tick that had already been
// missed when the pause began stays missed.
func refusalEntry(r backends.Record) entry {
	switch obstacle := reason.Obstacle(r.Reason); {
	case reason.IsHeld(obstacle):
		return skipped
	case reason.IsPaused(obstacle) && !reason.IsLaterPause(obstacle):
		return paused
	}
	return absent
}

// enterNewSchedule starts tracking missed ticks for the schedule of r, and reports whether the
// ledger changed. r is a --catch-up run that was skipped because its schedule was new to the store.
//
// Until the store has recorded a schedule, --catch-up skips any run that starts between two
// scheduled times. The skipped run must therefore record the schedule, or a job that never starts
// on time would never run. Ticks that are missed from now on can then be caught up.
func (d *Document) enterNewSchedule(r backends.Record) bool {
	if schedule.Recorded(r.Schedule, r.Zone) == nil || !d.Ledger.readable() || d.Ledger.find(r.Schedule, r.Zone) != nil {
		return false
	}

	now := r.EndedAt
	b := newBookkeeper(d, Moment{Early: now, Now: now, Late: now})
	b.endCurrent(now)
	b.begin(r.Schedule, r.Zone, now.Unix()).Latest = now.Unix()
	b.Token = d.Token

	return true
}

// CloseTicks removes the given ticks from the ledger of incomplete ticks, because their runs
// completed in another store. It reports whether the ledger changed.
func (d *Document) CloseTicks(ticks []time.Time) (changed bool) {
	if !d.Ledger.readable() {
		return false
	}

	for i := range d.Ledger.Calendars {
		c := &d.Ledger.Calendars[i]
		for _, tick := range ticks {
			open := c.Open.at(tick.Unix()).fate() != "" && c.cron().Has(tick)
			if open && !c.ahead(tick.Unix()) {
				c.Open = c.Open.with(c.cron(), absent, tick.Unix(), tick.Unix())
				changed = true
			}
		}
	}

	d.Did = "told of ticks that ran in another store"
	return changed
}
