package state

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestWhatEndsAStreakOfFailures(t *testing.T) {
	for name, c := range map[string]struct {
		between func(j *testJob)
		paused  bool
	}{
		"nothing": {func(*testJob) {}, true},
		"a success on a host with an older version": {func(j *testJob) {
			j.write(2*hour, func(d *Document, _ Moment) {
				d.Log.LastSuccess = &backends.Record{Outcome: backends.Succeeded, Token: 1}
			})
		}, false},
		"the end of an operator's pause": {func(j *testJob) {
			j.pause(2*hour, hour)
			j.write(2*hour+time.Minute, func(d *Document, at Moment) { testutil.Check(t, d.Resume(at)) })
		}, false},
		"a lease that expired before all stores had granted it": {func(j *testJob) {
			r := request("")
			r.Provisional = time.Second
			j.start(r, 2*hour)
		}, true},
	} {
		j := &testJob{t: t}
		fail := func(when time.Duration) {
			r := request("")
			r.PauseAfter = 2

			j.write(when, func(d *Document, at Moment) { d.AdoptLimit(r, at) })
			l := j.start(r, when)
			want(t, name+": paused at a start", j.read().Paused(clock(when)), false)
			j.write(when, func(d *Document, at Moment) {
				testutil.Check(t, d.Release(l.Owner, l.Token, failure, backends.Keep{}, at, nil))
			})
		}

		fail(hour)
		c.between(j)
		fail(4 * hour)
		want(t, name, j.read().Paused(clock(5*hour)), c.paused)
	}
}
