package state

import (
	"math"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/schedule"
)

// The ledger learns a schedule only from runs, and --catch-up decides from it what is owed. An
// expectation must not affect that, so it never changes the ledger. Instead it tracks its own ticks
// until a run hands them over to the ledger, and reports combine the two (ReportedFates).
//
// An expectation is kept after the handover, because the ledger still lists the ticks that the old
// schedule would have had since the change.

// Expectation is a schedule that a host has installed. Its times are Unix seconds.
//
// In its Calendar, Since is when it was installed, and Over is set once the ledger has seen a run
// of a later tick. The expectation accounts for the time up to Until.
type Expectation struct {
	Calendar

	// Cutoff is the time up to which the ticks of earlier schedules remain due. It is just before
	// Since, unless the change has cost the job a run; see losesRun.
	Cutoff int64         `json:"cutoff"`
	Splay  time.Duration `json:"splay,omitempty"`
	About  string        `json:"about,omitempty"`
}

const maxExpectations = 16

// reloadTime is how long after a tick cron may still read a new crontab, and so drop that tick.
const reloadTime = 5 * time.Second

// Expect makes the key expect job's schedule from now on, and reports whether d has changed. Call
// Settle first.
func (d *Document) Expect(job core.InstalledJob, at Moment) bool {
	isJobs := func(x Expectation) bool { return x.is(job.Schedule, job.Zone) }

	// The last expectation does not count as used if a host with the old line has superseded it.
	// Otherwise only that host could complete the change.
	current, replaced := d.Ledger.current(), d.Expected[:max(len(d.Expected)-1, 0)]
	ranLast := current != nil && current.is(job.Schedule, job.Zone)
	pending := d.pendingExpectation()
	if pending != nil {
		current = &pending.Calendar
	}

	isExpected := current != nil && current.is(job.Schedule, job.Zone)
	wasUsed := d.Ledger.find(job.Schedule, job.Zone) != nil || slices.ContainsFunc(replaced, isJobs)
	mayRestore := job.Changed || ranLast
	if isExpected || job.Shared || (wasUsed && !mayRestore) || schedule.Recorded(job.Schedule, job.Zone) == nil {
		return false
	}

	now := at.Now.Unix()
	x := Expectation{Calendar: Calendar{Schedule: job.Schedule, Zone: job.Zone, Since: now, Until: now},
		Cutoff: at.Now.Add(-reloadTime).Unix(), Splay: job.Splay, About: job.About}

	if current != nil && current.cron() != nil {
		next := current.cron().After(time.Unix(x.Cutoff, 0))
		isLost := pending != nil && pending.Cutoff > x.Cutoff // by the previous change
		if isLost {
			next = time.Unix(pending.Cutoff, 0)
		}
		if d.losesRun(current.cron(), x.cron(), next, isLost, at.Now) {
			x.Cutoff = next.Unix()
		}
	}

	for i := range d.Expected {
		d.Expected[i].Cutoff = min(d.Expected[i].Cutoff, x.Cutoff)
	}
	d.Expected = append(d.Expected[max(len(d.Expected)+1-maxExpectations, 0):], x)
	if len(d.rulesInForce(at)) > 0 { // the key may be new, and a rule is deleted after it ends
		d.CopyRules(at)
	}
	d.Did = "told to expect a schedule"
	return true
}

// pendingExpectation returns the last expectation, or nil if there is none or runs have superseded
// it.
func (d *Document) pendingExpectation() *Expectation {
	if len(d.Expected) == 0 {
		return nil
	}

	x := &d.Expected[len(d.Expected)-1]
	if c := d.Ledger.current(); (c != nil && c.Latest > x.Since) || d.lostSchedule(x) {
		return nil
	}
	return x
}

// Announced reports whether r's schedule and zone need no warning, because they have become expected
// since the key's last scheduled run. A run with an attempt limit also needs the protection of a move.
func (d *Document) Announced(r backends.Request) bool {
	if r.Schedule == "" {
		return false
	}

	x := d.pendingExpectation()
	return x != nil && x.is(r.Schedule, r.Zone) && (r.Attempts == 0 || d.Remembered.Index(scheduleOf(r)) >= 0)
}

// lostSchedule reports whether runs without a schedule have superseded x.
func (d *Document) lostSchedule(x *Expectation) bool {
	manual := slices.DeleteFunc(d.Log.Records(), func(r backends.Record) bool { return r.Schedule != "" })
	return health.Supersedes(manual, time.Unix(x.Since, 0))
}

// settleExpected updates d.Expected, and drops what ended before the Unix time expiry. The ledger
// must be up to date and readable.
func (d *Document) settleExpected(at Moment, expiry int64) {
	// No run could supersede an expectation that a wrong clock has dated in the future.
	d.Expected = slices.DeleteFunc(d.Expected, func(x Expectation) bool {
		return health.InFuture(time.Unix(x.Since, 0), at.Now) || (x.Over && x.Until < expiry)
	})

	for i := range d.Expected {
		limit := at.Now.Unix()
		if i+1 < len(d.Expected) {
			limit = min(limit, d.Expected[i+1].Cutoff)
		}
		if x := &d.Expected[i]; x.cron() != nil {
			x.settle(d, at, limit, expiry)
		}
	}
}

// settle accounts for the time up to limit.
func (x *Expectation) settle(d *Document, at Moment, limit, expiry int64) {
	h := x.handoverIn(&d.Ledger)
	until := min(limit, h.untracked)

	b := x.bookkeeper(d, at)
	hasNewTick := !x.Over && x.cron().After(time.Unix(x.Until, 0)).Unix() <= until
	if hasNewTick && !d.lostSchedule(x) {
		b.enterUntil(until)
	}

	if c := &b.Calendars[0]; len(c.Open) > 0 {
		b.enterRuns(b.records())
		b.trimTicks(expiry)
		x.Open = c.Open.upTo(c.cron(), min(limit, h.laterRun-1))
	}

	if !x.Over {
		x.Until, x.Over = max(x.Until, until), h.laterRun != never
	}
	x.Until = min(limit, max(x.Until, h.stale))
}

// bookkeeper returns a bookkeeper for a copy of x's calendar.
func (x *Expectation) bookkeeper(d *Document, at Moment) *bookkeeper {
	return &bookkeeper{Ledger: &Ledger{Calendars: []Calendar{x.Calendar}}, d: d, at: at, splay: x.Splay}
}

const never = math.MaxInt64

// handover is what the ledger shows of the time since an expectation began, in Unix seconds.
type handover struct {
	laterRun  int64 // the tick of a run that has superseded the expectation, or never
	untracked int64 // up to this time, no tick of the expected schedule is known to the ledger
	stale     int64 // how long the ledger has followed a schedule that has not run since
}

// handoverIn uses only the ledger, because an older release updates that but not x, and may since
// have archived the records of the runs.
func (x *Expectation) handoverIn(l *Ledger) handover {
	h := handover{laterRun: never, untracked: never}

	for _, c := range l.Calendars {
		ranLater, isOwn := c.Latest > x.Since, x.is(c.Schedule, c.Zone)
		if ranLater {
			h.laterRun = min(h.laterRun, c.Latest)
		} else {
			h.stale = max(h.stale, c.Until)
		}

		switch {
		case isOwn && (ranLater || !c.Over):
			h.untracked = min(h.untracked, c.Since)
		case ranLater:
			h.untracked = min(h.untracked, x.Until)
		}
	}
	return h
}

// ReportedFates is like Fates, but for reports: from the time of each expectation, it lists the
// ticks of the expected schedule instead of those of any other. Call Settle first.
func (d *Document) ReportedFates(at Moment) (all []core.Stretch) {
	b := newBookkeeper(d, at)
	for _, c := range d.Ledger.Calendars {
		for _, x := range d.Expected {
			if len(c.Open) > 0 && c.cron() != nil && !x.is(c.Schedule, c.Zone) {
				c.Open = c.Open.withoutUnstarted(c.cron(), x.Cutoff+1, x.Until)
			}
		}
		all = append(all, b.fates(&c)...)
	}

	for _, x := range d.Expected {
		all = append(all, x.bookkeeper(d, at).fates(&x.Calendar)...)
	}
	return oldestFirst(all)
}

// Expectations returns the key's expectations, oldest first. Call Settle first.
func (d *Document) Expectations() (all []core.Expectation) {
	for _, x := range d.Expected {
		all = append(all, core.Expectation{Schedule: x.Schedule, Zone: x.Zone, About: x.About, Splay: x.Splay,
			Since: time.Unix(x.Since, 0).UTC(), Cutoff: time.Unix(x.Cutoff, 0).UTC()})
	}
	return all
}
