package state

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Settle updates d.Ledger, d.Expected and d.FinalAttempts. The first two list the ticks that have no
// completed run, and d.FinalAttempts lists the runs that used the last attempt allowed by
// --attempts.
//
// Call it both before and after each change to the document. The first call is needed because the
// change may remove a lease or pause that explains why a tick did not run.
//
// A stored ledger may lack the runs of early releases, so Settle adds them from the document's
// recent records.
func (d *Document) Settle(at Moment) {
	d.updateFinalAttempts(at)

	k := d.Retention(backends.Keep{})
	expiry := at.Early.Add(-max(k.Age, k.DoneAge)).Unix()
	if d.Ledger.readable() { // otherwise leave the update to a host that can parse the schedules
		d.settleLedger(at, expiry)
		d.settleExpected(at, expiry)
	}
}

// settleLedger updates d.Ledger, and drops the ticks before the Unix time expiry.
func (d *Document) settleLedger(at Moment, expiry int64) {
	// Do not start tracking ticks if the key has no schedule, or if the store-wide pause rules have
	// not been loaded. Without the rules, a paused tick would look like a missed one.
	if len(d.Ledger.Calendars) == 0 && (d.RulesUnread || !d.namesSchedule()) {
		d.Ledger = Ledger{}
		return
	}

	b := newBookkeeper(d, at)
	runs := b.newRuns()
	for _, r := range runs {
		b.follow(r)
	}
	b.enterUntil(at.Now.Unix())
	b.enterRuns(runs)

	b.Token = d.Token
	b.trim(expiry)
}

// enterRuns records which ticks have started or completed, according to runs and to the document's
// recent run ids.
func (b *bookkeeper) enterRuns(runs []backends.Record) {
	d := b.d
	for _, r := range runs {
		if _, marked := d.Runs[r.RunID]; !marked {
			b.enterRun(r.RunID, r.Outcome != backends.NotStarted, func() bool { return r.Outcome == backends.Succeeded || conclusive(r) })
		}
	}
	for _, id := range d.newestRunIDs() {
		runState := d.Runs[id]
		b.enterRun(id, runState.Attempts > 0, func() bool { return !runState.Done.IsZero() || d.standbyRefusal(id) != nil })

		// A live lease may still give its attempt back, so only reports count it; see fates.
		isLive := func(l *Slot) bool { return l.RunID == id && l.Live(b.at) }
		if d.StartedAttempts(id) > 0 && d.FindSlot(isLive) == nil {
			for i, c := range b.Calendars {
				b.Calendars[i].Open = d.withoutTwinsOf(id, &c, c.Open, b.at)
			}
		}
	}
}

// namesSchedule reports whether any lease or recent record has a schedule. It avoids parsing the
// records, because most keys have no schedule.
func (d *Document) namesSchedule() bool {
	scheduled := func(line string) bool { return strings.Contains(line, `"schedule":"`) }
	return d.Token > 0 && (slices.ContainsFunc(d.Log.Recent, scheduled) || d.FindSlot(func(l *Slot) bool { return l.Schedule != "" }) != nil)
}

// bookkeeper updates a document's Ledger, the list of ticks that have no completed run.
type bookkeeper struct {
	*Ledger
	d      *Document
	at     Moment            // the current time
	parsed []backends.Record // cached result of the records method
	splay  time.Duration     // how late a run may start, if no run shows that yet
}

func newBookkeeper(d *Document, at Moment) *bookkeeper {
	return &bookkeeper{Ledger: &d.Ledger, d: d, at: at}
}

// records returns the recent records of runs that held a lease in this store, in the order written.
// They are parsed lazily, because most renewals do not need them.
func (b *bookkeeper) records() []backends.Record {
	if b.parsed != nil {
		return b.parsed
	}

	for _, line := range b.d.Log.Recent {
		if r := ParseRecord(line); r.Token > 0 && r.Token <= b.d.Token {
			b.parsed = append(b.parsed, r)
		}
	}
	return b.parsed
}

// newRuns returns the finished and running runs that may not yet be reflected in b.Ledger, the list
// of incomplete ticks. They are sorted in the order in which they started.
func (b *bookkeeper) newRuns() []backends.Record {
	runs := b.newRecords()
	for i := range b.d.Slots {
		if l := &b.d.Slots[i]; b.needsProcessing(l) {
			runs = append(runs, l.Record(b.d.Key))
		}
	}

	slices.SortStableFunc(runs, func(a, b backends.Record) int { return cmp.Compare(a.Token, b.Token) })
	return runs
}

// newRecords returns the run records that were added since b.Ledger, the list of incomplete ticks,
// was last updated.
//
// The document holds only the most recent records. If even the oldest of them is new to the ledger,
// earlier records may have been archived before the ledger saw them. newRecords then advances the
// ledger to that oldest record, so that the ticks of the archived runs are not reported as missed.
func (b *bookkeeper) newRecords() []backends.Record {
	if b.Token == b.d.Token {
		return nil
	}

	records := b.records()
	if c := b.current(); c != nil && len(records) > 0 && records[0].Token > b.Token {
		c.Until = max(c.Until, records[0].EndedAt.Unix())
	}

	return slices.DeleteFunc(slices.Clone(records), func(r backends.Record) bool { return r.Token <= b.Token })
}

// needsProcessing reports whether the run that holds lease l still has to be applied to the ledger
// of incomplete ticks. A scheduled run is applied only once. An unscheduled run is applied on every
// update, which is harmless.
//
// An unscheduled run is ignored until it holds its leases in all of its stores and on all of its
// keys. While one store is down, the run can acquire many provisional leases in the others, and
// each would look like a separate run.
func (b *bookkeeper) needsProcessing(l *Slot) bool {
	switch {
	case l.Recorded:
		return false
	case l.Schedule == "":
		return !l.Provisional
	}
	return l.Token > b.Token
}

// follow keeps the ledger's copy of the job's schedule up to date, so that missed ticks are
// detected correctly. It infers from the run record r whether the schedule has been changed or
// removed.
func (b *bookkeeper) follow(r backends.Record) {
	tick, isTick := schedule.ParseTick(r.RunID)
	c := b.current()

	switch {
	case c != nil && isTick && (r.Schedule == "" || c.is(r.Schedule, r.Zone)) && c.cron().Has(tick):
	case c != nil && r.Schedule == "":
		b.followManualRun(c, r.StartedAt)
		return
	case !isTick || r.Schedule == "":
		return
	default:
		c = b.change(r, tick)
	}

	if known := min(tick.Unix(), r.StartedAt.Unix()); c != nil && known > c.Latest {
		c.Latest, c.ManualTicks = known, nil
	}
}

// A run without --schedule may be a one-off manual run, or may mean that the job's schedule has
// been removed. lockrun assumes removal once more than maxManualTicks of the schedule's intervals
// have had such a run, with no scheduled run in between.
const maxManualTicks = 3

func (b *bookkeeper) followManualRun(c *Calendar, start time.Time) {
	tick := c.cron().Tick(start).Unix()
	if tick > c.Latest && !slices.Contains(c.ManualTicks, tick) {
		c.ManualTicks = append(c.ManualTicks, tick)
	}

	if len(c.ManualTicks) > maxManualTicks {
		b.endCurrent(start)
	}
}

// change switches missed-tick detection to the schedule of run r, starting at r's tick. It returns
// the schedule's Calendar, or nil if it did not switch.
//
// If r is a backfill of a past tick, the schedule may not have been in use since that tick.
// Detection then starts at r.StartedAt instead, and only if no other schedule is being tracked.
func (b *bookkeeper) change(r backends.Record, tick time.Time) *Calendar {
	cron := schedule.Recorded(r.Schedule, r.Zone)
	if cron == nil || !cron.Has(tick) {
		// The schedule cannot be parsed or does not contain the tick, so stop tracking ticks. For
		// example, a record from an older version has no time zone, so this host may evaluate the
		// schedule in the wrong zone.
		b.endCurrent(r.StartedAt)
		return nil
	}

	after := r.StartedAt.Unix()
	switch {
	case punctual(cron, r, tick):
		b.endCurrent(r.StartedAt)
		after = min(after, tick.Unix()-1)
	case b.current() != nil:
		return nil
	}

	return b.begin(r.Schedule, cmp.Or(r.Zone, cron.Zone()), after)
}

// punctual reports whether tick was the current tick when r started, meaning that r is neither a
// backfill nor a catch-up run.
func punctual(cron *schedule.Schedule, r backends.Record, tick time.Time) bool {
	return cron.OnTime(tick, r.StartedAt, r.Waited)
}

// endCurrent stops expecting ticks of the current schedule after the given time. It is called when
// the job's schedule appears to have been changed or removed.
//
// Earlier ticks that did not run still count as missed, because the schedule may have been in use
// until now: lockrun cannot know when the crontab changed, or whether two jobs share the key. The
// latest tick does not count if it is still within its grace period.
func (b *bookkeeper) endCurrent(when time.Time) {
	c := b.current()
	if c == nil {
		return
	}

	until := when.Unix()
	b.enterUntil(until)
	if tick, isDue := b.dueTick(c, when); isDue {
		until = tick.Unix() - 1
	}

	c.Open = c.Open.upTo(c.cron(), until)
	c.Over, c.Until, c.ManualTicks = true, until, nil
}

// enterUntil records the ticks that have passed since the last update, up to now (in Unix seconds).
// For each tick, it notes whether the key was paused, held or free at the time.
func (b *bookkeeper) enterUntil(now int64) {
	c := b.current()
	if c == nil || now <= c.Until {
		return
	}

	cron, from := c.cron(), c.Until
	c.Until = now
	if cron.After(time.Unix(from, 0)).Unix() > now {
		return
	}

	early := c.Open.with(cron, absent, 0, from)
	past := b.d.obstacles(b.records(), b.at)
	for _, to := range past.changes(from, now) {
		c.Open = c.Open.with(cron, past.entryAt(to), from+1, to)
		from = to
	}

	for _, s := range early {
		c.Open = c.Open.with(cron, s.entry, s.first, s.last)
	}
}

// enterRun records in the ledger whether the tick with this run id has started or completed, as
// reported by `started` and `over` respectively. It does nothing if id is not a tick.
func (b *bookkeeper) enterRun(id string, started bool, over func() bool) {
	t, isTick := schedule.ParseTick(id)
	if !isTick {
		return
	}

	for i := range b.Calendars {
		c, tick := &b.Calendars[i], t.Unix()
		old, ahead := c.Open.at(tick), c.ahead(tick)
		open := old != absent && c.cron().Has(t)
		if old == ended || !(ahead || open) {
			continue
		}

		is := old.unstarted()
		switch {
		case over():
			is = ended
		case started:
			is = cmp.Or(old, missed).started()
		case ahead && is == missed:
			is = absent
		}
		if is == ended && !ahead {
			is = absent
		}

		if is != old {
			c.Open = c.Open.with(c.cron(), is, tick, tick)
		}
	}
}
