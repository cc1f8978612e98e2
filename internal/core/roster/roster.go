// Package roster determines which hosts are members of a scheduled job, and which members have gone
// silent.
//
// Hosts do not register. Membership is derived from the records that runs leave, which the store
// summarises in a roster before deleting them. A reader applies newer records to the roster in the
// same way. Applying a record is idempotent.
package roster

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

const (
	// streak is the number of consecutive ticks that a holder must request to become a member, and
	// the number of missed ticks that makes a member silent.
	streak = 3

	// maxMembers limits a roster's members. The same limit applies to candidates for membership,
	// because all hosts of a new job are candidates at the same time.
	maxMembers = 500

	// maxRetired limits the retired holders that a roster keeps.
	maxRetired = 100

	// lateRecord is how long after a run's end its record may still be written.
	lateRecord = time.Minute
)

// Always is a value for core.Selection.Roster that reads the roster of every key.
func Always(*core.Entry) bool { return true }

// Unsummed is a value for core.Selection.History that reads the records which the roster does
// not include yet.
func Unsummed(e *core.Entry, _ int) core.Depth {
	if e.Roster == nil {
		return core.Depth{}
	}

	var since time.Time
	if !e.Roster.Noted.IsZero() {
		since = e.Roster.Noted.Add(-lateRecord)
	}
	return core.Depth{Runs: &since, Refusals: &since}
}

// Of returns e's roster, updated with e's records, leases and waiters, or nil if no host has
// requested a tick. It does not modify e.
func Of(e *core.Entry) *core.Roster {
	requests := requestsIn(e)
	if len(requests) == 0 && (e.Roster == nil || len(e.Roster.Hosts) == 0) {
		return nil
	}

	b := newBuilder(e.Roster)
	for _, req := range requests {
		b.add(req)
	}
	return b.roster()
}

// Merge combines two rosters of the same job. Either may be nil.
func Merge(first, second *core.Roster) *core.Roster {
	switch {
	case second == nil:
		return first
	case first == nil:
		return second
	}

	b := newBuilder(first)
	b.noteTicks(second.Ticks, second.Schedule, second.Zone)
	if !second.Punctual.IsZero() {
		b.notePunctual(second.Punctual)
	}

	for _, other := range second.Hosts {
		switch own := b.hosts[other.Holder]; {
		case other.Retired.After(own.Retired):
			b.hosts[other.Holder] = other
		case other.Retired.Equal(own.Retired):
			b.hosts[other.Holder] = mergeAttendance(own, other)
		}
	}
	return b.roster()
}

// Retire discards all of holder's requests so far, and reports whether the roster had any.
func Retire(r *core.Roster, holder string, now time.Time) bool {
	i := slices.IndexFunc(r.Hosts, func(h core.Attendance) bool { return h.Holder == holder && !h.Asked.IsZero() })
	if i < 0 {
		return false
	}

	r.Hosts[i] = core.Attendance{Holder: holder, Retired: schedule.Latest(now, r.Hosts[i].Asked)}
	return true
}

// builder accumulates requests into a roster.
type builder struct {
	core.Roster
	hosts map[string]core.Attendance
}

func newBuilder(from *core.Roster) *builder {
	b := &builder{hosts: map[string]core.Attendance{}}
	if from != nil {
		b.Roster = *from
	}

	for _, h := range b.Hosts {
		b.hosts[h.Holder] = h
	}
	return b
}

// add applies one request. Requests must be added in chronological order.
//
// A request for an old tick is ignored, because a manual backfill does not show which hosts
// normally run the job. The exception is a job that has never started on time, which indicates that
// something other than cron assigns its ticks.
func (b *builder) add(req request) {
	if punctual(req) {
		b.notePunctual(req.at)
	} else if !b.Punctual.IsZero() && req.at.After(b.Punctual) {
		return
	}

	b.noteTicks([]time.Time{req.tick}, req.schedule, req.zone)

	h := b.hosts[req.holder]
	if !req.at.After(h.Retired) {
		return
	}

	h = mergeAttendance(h, core.Attendance{Holder: req.holder, Asked: req.at, Ticks: []time.Time{req.tick}})
	if !h.Member && len(h.Ticks) == streak && inARow(h.Ticks, req.schedule, req.zone) {
		h.Member, h.Joined = true, req.at
	}
	b.hosts[req.holder] = h
}

func (b *builder) notePunctual(at time.Time) {
	if b.Punctual.IsZero() || at.Before(b.Punctual) {
		b.Punctual = at
	}
}

func (b *builder) noteTicks(ticks []time.Time, schedule, zone string) {
	if lastOf(ticks).After(lastOf(b.Ticks)) {
		b.Schedule, b.Zone = schedule, zone
	}
	b.Ticks = newestTicks(b.Ticks, ticks)
}

// roster returns the result. It drops holders that stopped requesting ticks before they became
// members, so that short-lived names, such as those of pods, do not accumulate.
func (b *builder) roster() *core.Roster {
	byLastSign := func(x, y core.Attendance) int {
		if order := schedule.Latest(y.Asked, y.Retired).Compare(schedule.Latest(x.Asked, x.Retired)); order != 0 {
			return order
		}
		return strings.Compare(x.Holder, y.Holder)
	}

	var members, retired, candidates []core.Attendance
	for _, h := range slices.SortedFunc(maps.Values(b.hosts), byLastSign) {
		switch {
		case h.Member:
			h.Ticks = h.Ticks[max(0, len(h.Ticks)-1):]
			members = append(members, h)
		case !h.Retired.IsZero():
			retired = append(retired, h)
		case countAfter(b.Ticks, lastOf(h.Ticks)) < streak:
			candidates = append(candidates, h)
		}
	}

	r := b.Roster
	r.Hosts = slices.Concat(atMost(maxMembers, members), atMost(maxRetired, retired), atMost(maxMembers, candidates))
	slices.SortFunc(r.Hosts, func(x, y core.Attendance) int { return strings.Compare(x.Holder, y.Holder) })

	return &r
}

func mergeAttendance(a, b core.Attendance) core.Attendance {
	joined := a.Joined
	if !a.Member || (b.Member && b.Joined.Before(joined)) {
		joined = b.Joined
	}

	return core.Attendance{Holder: b.Holder, Member: a.Member || b.Member, Joined: joined, Asked: schedule.Latest(a.Asked, b.Asked),
		Ticks: newestTicks(a.Ticks, b.Ticks), Retired: a.Retired}
}

func newestTicks(a, b []time.Time) []time.Time {
	all := slices.Concat(a, b)
	slices.SortFunc(all, time.Time.Compare)
	all = slices.CompactFunc(all, time.Time.Equal)

	return all[max(0, len(all)-streak):]
}

func countAfter(ticks []time.Time, t time.Time) (n int) {
	for _, tick := range ticks {
		if tick.After(t) {
			n++
		}
	}
	return n
}

func lastOf(ticks []time.Time) time.Time {
	if len(ticks) == 0 {
		return time.Time{}
	}
	return ticks[len(ticks)-1]
}

func atMost[T any](n int, all []T) []T { return all[:min(n, len(all))] }
