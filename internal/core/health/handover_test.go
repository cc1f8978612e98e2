package health

import (
	"slices"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// testJob builds the entry of an hourly job from its runs, oldest first. Times count from noon.
type testJob struct {
	entry    core.Entry
	schedule string
	token    int64
}

func newJob() *testJob {
	return &testJob{schedule: "@hourly", entry: core.Entry{States: []backends.State{{State: backends.Free}}}}
}

// The ways in which a run can end.
var (
	signalled = backends.Record{Outcome: backends.Failed, Signal: "TERM"}
	exited1   = backends.Record{Outcome: backends.Failed}
	crashed   = backends.Record{Outcome: backends.Crashed}
	succeeded = backends.Record{Outcome: backends.Succeeded}
	exited0   = backends.Record{Outcome: backends.Succeeded, Signal: "TERM"}
	displaced = backends.Record{Outcome: backends.Stopped, Reason: "the command was ended: replaced by web-2"}
	stopped   = backends.Record{Outcome: backends.Stopped, Reason: "the command was ended: stopped by root"}
	noStore   = backends.Record{Outcome: backends.Unavailable}
)

func tickID(tick int) string { return noon.Add(time.Duration(tick) * hour).Format(time.RFC3339) }

// run adds a run of the given tick.
func (j *testJob) run(r backends.Record, tick int, from, to time.Duration) *testJob {
	j.token++
	r.Token, r.StartedAt, r.EndedAt = j.token, noon.Add(from), noon.Add(to)
	if j.schedule != "" {
		r.Schedule, r.Zone, r.RunID = j.schedule, "UTC", tickID(tick)
	}

	j.entry.Recent = slices.Insert(j.entry.Recent, 0, r)
	return j
}

// ticks adds runs that each last from their tick until the next.
func (j *testJob) ticks(r backends.Record, ticks ...int) *testJob {
	for _, tick := range ticks {
		from := time.Duration(tick) * hour
		j.run(r, tick, from+second, from+hour)
	}
	return j
}

// attempts adds n runs of one tick that each last a minute.
func (j *testJob) attempts(r backends.Record, tick, n int) *testJob {
	for i := range n {
		from := time.Duration(tick)*hour + time.Duration(i)*minute
		j.run(r, tick, from+second, from+minute)
	}
	return j
}

// keeps drops all but the last n records.
func (j *testJob) keeps(n int) *testJob {
	j.entry.Recent = j.entry.Recent[:n]
	return j
}

func (j *testJob) on(schedule string) *testJob {
	j.schedule = schedule
	return j
}

// then starts a run of tick a second after the last run has ended.
func (j *testJob) then(tick int) *testJob {
	at := j.entry.Recent[0].EndedAt.Add(second)
	held := backends.State{State: backends.Held, Token: j.token + 1, AcquiredAt: &at}
	if j.schedule != "" {
		held.Schedule, held.Zone, held.RunID = j.schedule, "UTC", tickID(tick)
	}

	j.entry.States[0] = held
	return j
}

func (j *testJob) queued() *testJob {
	j.entry.States[0].Queue = []backends.Queued{{Since: j.entry.Recent[0].EndedAt}}
	return j
}

func (j *testJob) paused() *testJob {
	j.entry.States[0].Pause = &backends.State{State: backends.Paused}
	return j
}

// after returns the entry as read d after the end of the last run.
func (j *testJob) after(d time.Duration) *core.Entry {
	j.entry.At = j.entry.Recent[0].EndedAt.Add(d)
	return &j.entry
}

func TestJobThatNeverFinishesIsFailed(t *testing.T) {
	for name, e := range map[string]*core.Entry{
		"signalled at each tick":         newJob().ticks(signalled, 0, 1).then(2).after(minute),
		"after earlier successes":        newJob().attempts(succeeded, 0, 1).ticks(signalled, 1, 2).then(3).after(30 * second),
		"killed at each tick":            newJob().ticks(crashed, 0, 1).then(2).after(minute),
		"the successor is still queued":  newJob().ticks(signalled, 0, 1).queued().after(second),
		"failed, and then signalled":     newJob().ticks(exited1, 0).ticks(signalled, 1).then(2).after(minute),
		"replaced, and then signalled":   newJob().ticks(displaced, 0).ticks(signalled, 1).then(2).after(minute),
		"several attempts at each tick":  newJob().attempts(signalled, 0, 2).attempts(signalled, 1, 3).then(1).after(minute),
		"ended at every other tick":      newJob().run(signalled, 0, 0, 2*hour).run(signalled, 2, 2*hour, 4*hour).then(4).after(minute),
		"a pause between the two":        newJob().ticks(signalled, 0, 5).then(6).after(minute),
		"long after the second run":      newJob().ticks(signalled, 0, 1).then(2).after(30 * day),
		"signalled, and then replaced":   newJob().ticks(signalled, 0).ticks(displaced, 1).then(2).after(minute),
		"a stop between the two":         newJob().ticks(signalled, 0).ticks(stopped, 1).ticks(signalled, 2).then(3).after(minute),
		"a new schedule between the two": newJob().on("0 */2 * * *").ticks(signalled, 0).on("@hourly").ticks(signalled, 1).then(2).after(minute),
		"a new schedule since":           newJob().ticks(signalled, 0, 1).on("*/30 * * * *").then(2).after(minute),
		"restarting the same old tick":   newJob().ticks(signalled, 0).run(signalled, 0, hour+second, 2*hour).then(0).after(minute),
		"always catching up":             newJob().run(signalled, 0, 5*hour, 6*hour).run(signalled, 1, 6*hour, 7*hour).then(2).after(minute),
	} {
		if v := Evaluate(e); v.Health != Failed || v.Last.Token != e.Recent[0].Token {
			t.Errorf("%s: got %s after %+v, want a failure of the last run", name, v.Health, v.Last)
		}
	}
}

func TestHandoverStaysARecovery(t *testing.T) {
	waitedAnHour := signalled
	waitedAnHour.Waited = hour

	for name, e := range map[string]*core.Entry{
		"a service without a schedule": newJob().on("").ticks(signalled, 0, 1, 2, 3).then(4).after(minute),
		"a tick that is evicted twice": newJob().ticks(succeeded, 0).attempts(signalled, 1, 2).then(1).after(minute),
		"one interrupted tick":         newJob().ticks(succeeded, 0).ticks(signalled, 1).then(2).after(minute),
		"a worker that exits 0":        newJob().ticks(exited0, 0, 1, 2).then(3).after(minute),
		"more attempts than are kept":  newJob().ticks(signalled, 0).attempts(signalled, 1, 20).keeps(5).then(1).after(minute),
		"a success between the two":    newJob().ticks(signalled, 0).run(succeeded, 0, hour, hour+minute).ticks(signalled, 1).then(2).after(minute),
		"a host that missed the store": newJob().attempts(noStore, 0, 1).ticks(signalled, 1).then(2).after(minute),
		"stops by an operator":         newJob().ticks(stopped, 0, 1).then(2).after(minute),
		"a stop, and then a signal":    newJob().ticks(stopped, 0).ticks(signalled, 1).then(2).after(minute),
		"a catch-up that makes progress": newJob().run(signalled, 0, 5*hour, 5*hour+minute).run(succeeded, 0, 5*hour+minute, 5*hour+2*minute).
			run(signalled, 1, 5*hour+2*minute, 5*hour+3*minute).then(1).after(30 * second),
		"two ticks, and then a success":     newJob().ticks(signalled, 0, 1).attempts(succeeded, 2, 1).after(minute),
		"a standby that waited for an hour": newJob().ticks(signalled, 0).run(waitedAnHour, 0, hour+second, hour+minute).then(0).after(second),
		"a manual run since":                newJob().ticks(signalled, 0, 1).on("").attempts(signalled, 2, 1).on("@hourly").then(2).after(minute),
		"now a service":                     newJob().ticks(signalled, 0, 1).on("").then(2).after(30 * day),
		"now a service, after failures":     newJob().ticks(exited1, 0, 1).on("").then(2).after(minute),
		"now a service, after one failure":  newJob().ticks(exited1, 0).on("").then(1).after(2 * hour),
		"now a service, after replacements": newJob().ticks(displaced, 0, 1).on("").then(2).after(30 * day),
		"now a service that was restarted":  newJob().ticks(signalled, 0, 1).on("").ticks(signalled, 2).then(3).after(30 * day),
		"runs dated in the future":          newJob().ticks(signalled, 0, 1).then(2).after(-day),
	} {
		if v := Evaluate(e); v.Health != OK {
			t.Errorf("%s: got %s", name, v.Health)
		}
	}
}

func TestOtherStatesOfAJobThatNeverFinishes(t *testing.T) {
	for want, e := range map[Health]*core.Entry{
		Late:   newJob().ticks(displaced, 0, 1).then(2).after(minute),
		Paused: newJob().ticks(signalled, 0, 1).then(2).paused().after(minute),
		Slow:   newJob().ticks(signalled, 0).then(1).after(2 * hour), // like any run that overruns two ticks
		Failed: newJob().ticks(signalled, 0, 1).ticks(stopped, 2).after(minute),
	} {
		if v := Evaluate(e); v.Health != want {
			t.Errorf("got %s, want %s", v.Health, want)
		}
	}
}
