package state

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Settle brings the key's ledger and final attempts up to date. It comes before each rule, while the document still shows the leases and pauses
// since its last write, and again after it.
//
// An earlier release writes without it. Its runs are then entered from their records, as far as the document has those.
func (d *Document) Settle(at Moment) {
	d.updateFinalAttempts(at)

	if len(d.Ledger.Calendars) == 0 && (d.RulesUnread || !d.namesSchedule()) { // a new ledger needs the store's past pauses
		d.Ledger = Ledger{}
		return
	}
	if !d.Ledger.readable() {
		return // a host that can read the ledger will go on
	}

	b := newBookkeeper(d, at)
	runs := b.newRuns()
	for _, r := range runs {
		b.follow(r)
	}
	b.enterUntil(at.Now.Unix())

	for _, r := range runs {
		if _, marked := d.Runs[r.RunID]; !marked {
			b.enterRun(r.RunID, r.Outcome != backends.NotStarted, func() bool { return r.Outcome == backends.Succeeded || conclusive(r) })
		}
	}
	for _, id := range d.newestRunIDs() {
		runState := d.Runs[id]
		b.enterRun(id, runState.Attempts > 0, func() bool { return !runState.Done.IsZero() || d.standbyRefusal(id) != nil })
	}

	k := d.Retention(backends.Keep{})
	b.Token = d.Token
	b.trim(at.Early.Add(-max(k.Age, k.DoneAge)).Unix())
}

// namesSchedule reports whether a lease or a record has a schedule. It parses nothing, since most keys have none.
func (d *Document) namesSchedule() bool {
	scheduled := func(line string) bool { return strings.Contains(line, `"schedule":"`) }
	return d.Token > 0 && (slices.ContainsFunc(d.Log.Recent, scheduled) || d.FindSlot(func(l *Slot) bool { return l.Schedule != "" }) != nil)
}

// bookkeeper works on the ledger of a document at one moment.
type bookkeeper struct {
	*Ledger
	d      *Document
	at     Moment
	parsed []backends.Record // see records
}

func newBookkeeper(d *Document, at Moment) *bookkeeper {
	return &bookkeeper{Ledger: &d.Ledger, d: d, at: at}
}

// records returns those in the document whose runs had a lease in this store, as they were written. Most renewals need none.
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

// newRuns returns the runs that the ledger may not have seen, in the order of their starts.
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

// newRecords returns the records that the ledger has not seen. If some of them may have left the document already, nothing is
// known about the ticks of that time, and they are passed over.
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

// needsProcessing reports whether the ledger has to look at a lease. A provisional lease without a schedule is no run by hand yet: while
// another store is down, one run takes it again at every tick. So such a lease counts from its renewal, and again at each
// later look, which changes nothing.
func (b *bookkeeper) needsProcessing(l *Slot) bool {
	switch {
	case l.Recorded:
		return false
	case l.Schedule == "":
		return !l.Provisional
	}
	return l.Token > b.Token
}

// follow learns from a run which schedule is in force.
func (b *bookkeeper) follow(r backends.Record) {
	tick, isTick := TickOf(r.RunID)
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

// maxManualTicks is after how many ticks in a row a scheduled job may be run without its schedule. After more, it has none.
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

// change puts the schedule of a run in force, from its tick on, and returns its calendar or nil.
//
// A backfill proves nothing about the time since its tick, when the job may have run in some other way. So it replaces
// no schedule, and as a key's first run it counts from its start.
func (b *bookkeeper) change(r backends.Record, tick time.Time) *Calendar {
	cron := schedule.Recorded(r.Schedule, r.Zone)
	if cron == nil || !cron.Has(tick) { // an earlier release recorded no zone, and this host's may be the wrong one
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

// punctual reports whether a run has the tick of its start, and so is neither a backfill nor caught up.
func punctual(cron *schedule.Schedule, r backends.Record, tick time.Time) bool {
	return cron.OnTime(tick, r.StartedAt, r.Waited)
}

// endCurrent takes the schedule that is in force out of it, at the time when the key began to run in another way.
//
// Nobody knows when the crontab was changed, or whether it was: two jobs may share the key. So the gaps that reports have
// shown until then stay. Only a tick that was still due is left out.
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

// enterUntil enters the ticks that have come up to a time, each by the state that the key had at its moment.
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

// enterRun enters what is known about the runs of one run id. over reports whether one has come to its own end.
func (b *bookkeeper) enterRun(id string, started bool, over func() bool) {
	t, isTick := TickOf(id)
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
