package health

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

const minute, hour, day = time.Minute, time.Hour, 24 * time.Hour

var noon = time.Date(2026, 12, 19, 12, 0, 0, 0, time.UTC) // of a Saturday

// fact changes what is known about a key.
type fact func(*backends.Entry)

// ran adds runs of one minute that started this long ago.
func ran(o backends.Outcome, ages ...time.Duration) fact {
	return func(e *backends.Entry) {
		for _, age := range ages {
			at := noon.Add(-age)
			e.Recent = append(e.Recent, backends.Record{Outcome: o, Token: at.Unix(), StartedAt: at, EndedAt: at.Add(minute)})
		}
	}
}

// scheduled names the run that was added last after its full hour.
func scheduled(expr, zone string) fact {
	return func(e *backends.Entry) {
		r := &e.Recent[len(e.Recent)-1]
		r.Schedule, r.Zone, r.RunID = expr, zone, r.StartedAt.Truncate(hour).Format(time.RFC3339)
	}
}

func running(age time.Duration) fact {
	return func(e *backends.Entry) {
		at := noon.Add(-age)
		e.States[0] = backends.State{State: backends.Held, Token: at.Unix(), AcquiredAt: &at}
	}
}

func paused(until *time.Time) fact {
	return func(e *backends.Entry) { e.States[0] = backends.State{State: backends.Paused, ExpiresAt: until} }
}

func took(d time.Duration) fact {
	return func(e *backends.Entry) { e.Recent[0].EndedAt = e.Recent[0].StartedAt.Add(d) }
}

func terminated(e *backends.Entry) {
	for i := range e.Recent {
		e.Recent[i].Signal = "TERM"
	}
}

func TestJudge(t *testing.T) {
	const ok, failed = backends.Succeeded, backends.Failed
	nightly := scheduled("0 3 * * *", "UTC")

	want := func(name string, health Health, next time.Duration, facts ...fact) {
		t.Helper()
		e := &backends.Entry{At: noon, States: []backends.State{{State: backends.Free}}}
		for _, add := range facts {
			add(e)
		}

		v := Judge(e)
		if v.Health != health || max(0, v.Next.Sub(noon)) != next {
			t.Errorf("%s: %s, next at %v; want %s, next in %v", name, v.Health, v.Next, health, next)
		}
	}

	want("never ran", OK, 0)
	want("ran once, long ago", OK, 0, ran(ok, 500*day))
	want("runs now and then", OK, 0, ran(ok, 9*day, 9*day+hour, 11*day))
	want("succeeded after retries", OK, 0, ran(ok, day), ran(failed, day+hour, day+2*hour))
	want("was stopped", OK, 0, ran(backends.Stopped, hour))
	want("failed long ago", Failed, 0, ran(failed, 500*day))
	want("failed, and runs again", Failed, 0, ran(failed, hour), running(minute))
	want("crashed, and runs again a day later", Failed, 0, ran(backends.Crashed, day), running(minute))
	want("hourly by habit", Late, 0, ran(ok, 2*hour, 3*hour, 4*hour))
	want("hourly, and once for longer", OK, 0, ran(ok, 90*minute, 150*minute, 210*minute), took(70*minute))
	want("hangs", Slow, 0, ran(ok, 2*hour, 3*hour, 4*hour), running(hour))

	want("nightly", OK, 15*hour, ran(ok, 9*hour), nightly)
	want("nightly, and once by hand", OK, 15*hour, ran(ok, hour, 9*hour), nightly)
	want("dead for nine days", Late, 15*hour, ran(ok, 9*day+9*hour), nightly)
	want("dead and paused", Paused, 0, ran(failed, 9*day+9*hour), nightly, paused(nil))
	want("paused tonight", Paused, 39*hour, ran(ok, 9*hour), nightly, paused(new(noon.Add(day))))
	want("on weekdays in Tokyo", OK, 30*hour, ran(ok, 42*hour), scheduled("0 3 * * 1-5", "Asia/Tokyo"))
	want("with a splay", OK, 3*hour, ran(ok, 4*hour+10*minute), scheduled("0 3-23/4 * * *", "UTC"))
	want("ran past its next tick", OK, 15*hour, ran(ok, day+9*hour), nightly, took(day+hour))
	want("ran past a tick, and missed the next", Late, 15*hour, ran(ok, 2*day+9*hour), nightly, took(day+hour))

	want("a service that was ended", Failed, 0, ran(failed, hour), terminated)
	want("a service that was handed over", OK, 0, ran(failed, hour), terminated, running(minute))
	want("a service that exits 0 at each handover", OK, 0, ran(ok, 2*day, 3*day, 4*day), terminated, running(day))
	want("a service whose standby took over", OK, 0, ran(backends.Crashed, 2*minute), running(minute))
	want("a service that failed yesterday", OK, 0, ran(failed, day+minute), running(day))
}
