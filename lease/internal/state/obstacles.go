package state

import (
	"math"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// obstacles lists the periods during which a key was paused or held, as far as its document still shows them.
type obstacles struct{ pauses, leases []period }

// period is the interval (from, to] in Unix seconds.
type period struct {
	from, to int64
	limit    int // for a lease, the maximum number of concurrent holders
}

// periodOf converts a time interval to a period. If to is zero, the period never ends.
func periodOf(from, to time.Time, limit int) period {
	p := period{from: from.Add(-1).Unix(), to: math.MaxInt64, limit: max(limit, 1)}
	if !to.IsZero() {
		p.to = to.Add(-1).Unix()
	}
	return p
}

func (p period) has(second int64) bool { return p.from < second && second <= p.to }

func (d *Document) obstacles(records []backends.Record, at Moment) (o obstacles) {
	pauses, _ := d.ownPauses()
	pauses = append(pauses, d.rulesInForce(at)...)
	// d.Pause may be a copy of a store-wide pause (such as "pause --all"). Include the copy, because the original may
	// have expired and been deleted.
	if d.hasCopy() && !d.Pause.Until.IsZero() {
		pauses = append(pauses, *d.Pause)
	}

	for _, p := range pauses {
		o.pauses = append(o.pauses, periodOf(Micros(p.At), p.Until, 0))
	}
	for _, p := range d.pastPauses(at) {
		o.pauses = append(o.pauses, periodOf(p.From, p.To, 0))
	}

	for i := range d.Slots {
		// Ignore provisional leases, whose job cannot start until the run has its leases on all of its stores and keys.
		// If one of those stores is down, the ticks that pass must be reported as missed, not as skipped because the
		// key was held.
		if l := &d.Slots[i]; !l.Provisional {
			o.leases = append(o.leases, periodOf(l.At, occupiedUntil(l, at), l.Limit))
		}
	}
	for _, r := range records {
		o.leases = append(o.leases, periodOf(r.StartedAt, schedule.Latest(r.StartedAt, r.EndedAt), 1))
	}

	return o
}

// occupiedUntil returns when lease l stopped blocking other runs, or when it will stop unless it is renewed.
//
// A released lease is an exception: the result is the end of its minimum hold time, or the start of the lease if it has
// none. The caller gets the period in which the job was running from the history instead.
func occupiedUntil(l *Slot, at Moment) time.Time {
	end := l.Expires
	switch {
	case l.Released:
		end = l.At
	case l.Died(at): // the holder died before its next heartbeat was due
		end = l.Renewed.Add(l.For / 2)
	}

	return schedule.Latest(end, l.Hold)
}

// changes splits (from, to] wherever a pause or lease begins or ends, and returns the end of each interval in order.
func (o obstacles) changes(from, to int64) []int64 {
	ends := []int64{to}
	for _, p := range slices.Concat(o.pauses, o.leases) {
		ends = append(ends, p.from, p.to)
	}

	ends = slices.DeleteFunc(ends, func(t int64) bool { return t <= from || t > to })
	slices.Sort(ends)
	return slices.Compact(ends)
}

// entryAt returns the status of a tick that was scheduled at this second but did not run: paused, skipped or missed.
func (o obstacles) entryAt(second int64) entry {
	if slices.ContainsFunc(o.pauses, func(p period) bool { return p.has(second) }) {
		return paused
	}

	taken, limit := 0, math.MaxInt
	for _, l := range o.leases {
		if l.has(second) {
			taken, limit = taken+1, min(limit, l.limit)
		}
	}

	if taken >= limit {
		return skipped
	}
	return missed
}
