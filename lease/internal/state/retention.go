package state

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// A key's document stores the retention settings of its runs, so that a host or command without
// those settings does not delete data early.

// AdoptRetention stores a run's retention settings in the document, and returns the effective
// retention. For any setting that the run leaves at zero, it uses the stored value or the default,
// whichever is larger.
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

// Retention returns how much history to keep for the key. A run that is starting uses
// AdoptRetention instead.
//
// The caller's settings, own, normally override those stored with the key. If a stored setting is
// above the default, however, the larger of the two applies, so that a caller with a lower setting
// does not delete data early.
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

// unless returns 0, which stands for "use the default", if v equals the default value `usual`.
// Otherwise it returns v.
func unless[T int | time.Duration](v, usual T) T {
	if v == usual {
		return 0
	}
	return v
}

// Retains reports whether runState is still valid. It becomes invalid when it is older than
// k.DoneAge, or when the key's data is erased, as by "lockrun forget".
func (d *Document) Retains(runState RunState, k backends.Keep, at Moment) bool {
	return !d.Forgot.covers(runState) && !runState.At.Before(at.Early.Add(-k.DoneAge))
}

func (d *Document) expireRunStates(k backends.Keep, at Moment) {
	maps.DeleteFunc(d.Runs, func(id string, runState RunState) bool { return !d.Retains(runState, k, at) && !d.running(id) })
}

// Expire removes expired records, run states and pauses from the document, and reports whether it
// removed anything.
func (d *Document) Expire(k backends.Keep, at Moment) bool {
	size := func() int { return len(d.Log.Recent) + len(d.Runs) + len(d.Pauses) }
	before := size()

	d.Log.expire(k, at)
	d.expireRunStates(k, at)
	d.expirePauses(at.Early.Add(-k.Age))
	return size() < before
}

// LastUse returns when the key last had a run, a new expectation or a pause of its own. Cleanup,
// and pauses set by --all or --prefix, do not count as use.
func (d *Document) LastUse() time.Time {
	times := d.uses()
	if len(times) == 0 && d.Used.IsZero() {
		return time.UnixMicro(d.Rev)
	}
	return schedule.Latest(append(times, d.Used)...)
}

// noteLastUse saves the time of the key's last use in d.Used, and must be called before a
// maintenance write. For a key with no runs or pauses, LastUse would otherwise return the time of
// that write, making an idle key look recently used.
func (d *Document) noteLastUse() {
	if len(d.uses()) == 0 {
		d.Used = d.LastUse().UTC()
	}
}

func (d *Document) uses() (times []time.Time) {
	if len(d.Log.Recent) > 0 {
		times = append(times, d.Log.lastEnd())
	}
	if r := d.Log.LastUnavailable; r != nil {
		times = append(times, r.EndedAt)
	}
	for _, l := range d.Slots {
		times = append(times, l.Renewed, l.Hold)
	}
	for _, x := range d.Expected {
		times = append(times, time.Unix(x.Since, 0))
	}

	own, ended := d.ownPauses()
	for _, p := range slices.Concat(own, ended) {
		if p.byName() && p.role() == plain {
			times = append(times, p.Until)
		}
	}
	return times
}
