package state

import (
	"math"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// obstacles lists the periods during which a key was paused or held, as far as its document still
// shows them.
type obstacles struct{ pauses, leases []period }

// period is the interval (from, to] in Unix seconds.
type period struct {
	from, to int64
	limit    int // for a lease, the maximum number of concurrent holders
}

// periodOf returns the period that contains the whole seconds in [from, to). If `to` is zero, the
// period never ends.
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
	// Past pauses count too. Once a store-wide pause (such as "pause --all") has expired, it may
	// have been deleted, so include the key's own copy of it in d.Pause.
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
		// Ignore provisional leases: the run still needs other stores or keys, so its job has not
		// started. If one of those stores is down, the ticks that pass in the meantime must be
		// reported as missed. Counting the lease would report them as skipped.
		if l := &d.Slots[i]; !l.Provisional {
			o.leases = append(o.leases, periodOf(l.At, occupiedUntil(l, at), l.Limit))
		}
	}
	for _, r := range records {
		o.leases = append(o.leases, periodOf(r.StartedAt, schedule.Latest(r.StartedAt, r.EndedAt), 1))
	}

	return o
}

// occupiedUntil returns when lease l stopped blocking other runs, or when it will stop unless it is
// renewed.
//
// For a released lease, the history already shows how long the job ran, so only its minimum hold
// time matters here. The result is l.Hold, or the start of the lease if l.Hold is not set.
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

// changes returns the times in (from, to] at which a pause or lease begins or ends, in order. The
// last element is always `to`, so the result divides the range into intervals within which nothing
// changes.
func (o obstacles) changes(from, to int64) []int64 {
	ends := []int64{to}
	for _, p := range slices.Concat(o.pauses, o.leases) {
		ends = append(ends, p.from, p.to)
	}

	ends = slices.DeleteFunc(ends, func(t int64) bool { return t <= from || t > to })
	slices.Sort(ends)
	return slices.Compact(ends)
}

// entryAt classifies a tick that did not run as paused, skipped or missed. `second` is the tick's
// Unix time.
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
