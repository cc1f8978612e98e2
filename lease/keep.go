package lease

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// A key's document remembers how much its runs want to keep. So a host or a command without their settings deletes
// nothing early.

// adopt applies the settings of a run, and returns the retention. A zero field was not set, and shortens nothing.
func (d *document) adopt(set backends.Keep, at moment) backends.Keep {
	usual := backends.DefaultKeep
	k := backends.Keep{
		Runs:    cmp.Or(set.Runs, max(d.Log.Runs, usual.Runs)),
		Age:     cmp.Or(set.Age, max(d.Age, usual.Age)),
		DoneAge: cmp.Or(set.DoneAge, max(d.DoneAge, usual.DoneAge)),
	}

	d.Log.Runs, d.Age, d.DoneAge = k.Runs, unless(k.Age, usual.Age), unless(k.DoneAge, usual.DoneAge)
	d.Swept = cmp.Or(d.Swept, at.now.Unix())
	d.expireMarks(k, at)
	return k
}

// keep returns the retention for anybody but a run that starts. Their own settings count, except that a key whose runs
// ask for more than the default keeps that much.
func (d *document) keep(own backends.Keep) backends.Keep {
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

// counts reports whether a mark is neither too old nor forgotten.
func (d *document) counts(mark run, k backends.Keep, at moment) bool {
	return !d.Forgot.covers(mark) && !mark.At.Before(at.early.Add(-k.DoneAge))
}

func (d *document) expireMarks(k backends.Keep, at moment) {
	maps.DeleteFunc(d.Runs, func(id string, mark run) bool { return !d.counts(mark, k, at) && !d.running(id) })
}

// expire removes what is past its retention from the document, and reports whether there was any.
func (d *document) expire(k backends.Keep, at moment) bool {
	size := func() int { return len(d.Log.recent) + len(d.Runs) + len(d.Pauses) }
	before := size()

	d.Log.expire(k, at)
	d.expireMarks(k, at)
	d.Pauses = slices.DeleteFunc(d.Pauses, func(p pause) bool { return p.Until.Before(at.early.Add(-k.Age)) })
	return size() < before
}
