package state

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// A key's document remembers how much its runs want to keep. So a host or a command without their settings deletes
// nothing early.

// AdoptRetention applies the settings of a run, and returns the retention. A zero field was not set, and shortens nothing.
func (d *Document) AdoptRetention(set backends.Keep, at Moment) backends.Keep {
	usual := backends.DefaultKeep
	k := backends.Keep{
		Runs:    cmp.Or(set.Runs, max(d.Log.Runs, usual.Runs)),
		Age:     cmp.Or(set.Age, max(d.Age, usual.Age)),
		DoneAge: cmp.Or(set.DoneAge, max(d.DoneAge, usual.DoneAge)),
	}

	d.Log.Runs, d.Age, d.DoneAge = k.Runs, unless(k.Age, usual.Age), unless(k.DoneAge, usual.DoneAge)
	d.Swept = cmp.Or(d.Swept, at.Now.Unix())
	d.expireRunStates(k, at)
	return k
}

// Retention returns the retention for anybody but a run that starts. Their own settings count, except that a key whose runs
// ask for more than the default keeps that much.
func (d *Document) Retention(own backends.Keep) backends.Keep {
	usual := backends.DefaultKeep
	return backends.Keep{
		Runs:    retained(own.Runs, d.Log.Runs, usual.Runs),
		Age:     retained(own.Age, d.Age, usual.Age),
		DoneAge: retained(own.DoneAge, d.DoneAge, usual.DoneAge),
	}
}

func retained[T int | time.Duration](own, stored, usual T) T {
	if stored > usual {
		return max(own, stored)
	}
	return cmp.Or(unless(own, usual), stored, usual)
}

// unless returns 0 for the usual value.
func unless[T int | time.Duration](v, usual T) T {
	if v == usual {
		return 0
	}
	return v
}

// Retains reports whether a mark is neither too old nor forgotten.
func (d *Document) Retains(runState RunState, k backends.Keep, at Moment) bool {
	return !d.Forgot.covers(runState) && !runState.At.Before(at.Early.Add(-k.DoneAge))
}

func (d *Document) expireRunStates(k backends.Keep, at Moment) {
	maps.DeleteFunc(d.Runs, func(id string, runState RunState) bool { return !d.Retains(runState, k, at) && !d.running(id) })
}

// Expire removes what is past its retention from the document, and reports whether there was any.
func (d *Document) Expire(k backends.Keep, at Moment) bool {
	size := func() int { return len(d.Log.Recent) + len(d.Runs) + len(d.Pauses) }
	before := size()

	d.Log.expire(k, at)
	d.expireRunStates(k, at)
	d.expirePauses(at.Early.Add(-k.Age))
	return size() < before
}

// LastUse is when the key last had a run or a pause by name. Cleaning is no use, and neither is a pause of many keys.
func (d *Document) LastUse() time.Time {
	times := d.uses()
	if len(times) == 0 && d.Used.IsZero() {
		return time.UnixMicro(d.Rev)
	}
	return schedule.Latest(append(times, d.Used)...)
}

// noteLastUse precedes a write that is no use, since a key without any trace of one is judged by its last write.
func (d *Document) noteLastUse() {
	if len(d.uses()) == 0 {
		d.Used = d.LastUse().UTC()
	}
}

func (d *Document) uses() (times []time.Time) {
	if r := d.Log.Newest(func(backends.Record) bool { return true }); r != nil {
		times = append(times, r.EndedAt)
	}
	if r := d.Log.LastUnavailable; r != nil {
		times = append(times, r.EndedAt)
	}
	for _, l := range d.Slots {
		times = append(times, l.Renewed, l.Hold)
	}

	own, ended := d.ownPauses()
	for _, p := range slices.Concat(own, ended) {
		if p.byName() && p.role() == plain {
			times = append(times, p.Until)
		}
	}
	return times
}
