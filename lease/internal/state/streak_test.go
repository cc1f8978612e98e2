package state

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

func TestWhatEndsAStreakOfFailures(t *testing.T) {
	for name, c := range map[string]struct {
		between func(y *diary)
		paused  bool
	}{
		"nothing": {func(*diary) {}, true},
		"a success on a host with an older version": {func(y *diary) {
			y.write(2*hour, func(d *Document, _ Moment) {
				d.Log.LastSuccess = &backends.Record{Outcome: backends.Succeeded, Token: 1}
			})
		}, false},
		"the end of an operator's pause": {func(y *diary) {
			y.pause(2*hour, hour)
			y.write(2*hour+time.Minute, func(d *Document, at Moment) { must(t, d.Resume(at)) })
		}, false},
		"a lease that expired before all stores had granted it": {func(y *diary) {
			r := request("")
			r.Provisional = time.Second
			y.start(r, 2*hour)
		}, true},
	} {
		y := &diary{t: t}
		fail := func(when time.Duration) {
			r := request("")
			r.PauseAfter = 2

			y.write(when, func(d *Document, at Moment) { d.AdoptLimit(r, at) })
			l := y.start(r, when)
			want(t, name+": paused at a start", y.read().Paused(clock(when)), false)
			y.write(when, func(d *Document, at Moment) { must(t, d.Release(l.Owner, l.Token, failure, backends.Keep{}, at, nil)) })
		}

		fail(hour)
		c.between(y)
		fail(4 * hour)
		want(t, name, y.read().Paused(clock(5*hour)), c.paused)
	}
}
