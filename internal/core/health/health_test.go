package health

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

const second, minute, hour, day = time.Second, time.Minute, time.Hour, 24 * time.Hour

var noon = time.Date(2026, 12, 19, 12, 0, 0, 0, time.UTC) // a Saturday

// fact modifies the entry of the key under test.
type fact func(*core.Entry)

// ran adds a one-minute run for each age, which is the time from the run's start until noon.
func ran(o backends.Outcome, ages ...time.Duration) fact {
	return func(e *core.Entry) {
		for _, age := range ages {
			at := noon.Add(-age)
			e.Recent = append(e.Recent, backends.Record{Outcome: o, Token: at.Unix(), StartedAt: at, EndedAt: at.Add(minute)})
		}
	}
}

// scheduled gives the last added run a schedule, and the hour in which it started as its run id.
func scheduled(expr, zone string) fact {
	return func(e *core.Entry) {
		r := &e.Recent[len(e.Recent)-1]
		r.Schedule, r.Zone, r.RunID = expr, zone, r.StartedAt.Truncate(hour).Format(time.RFC3339)
	}
}

// forTick sets the run id of the last added run to the tick at noon plus d.
func forTick(d time.Duration) fact {
	return func(e *core.Entry) { e.Recent[len(e.Recent)-1].RunID = noon.Add(d).Format(time.RFC3339) }
}

func running(age time.Duration) fact {
	return func(e *core.Entry) {
		at := noon.Add(-age)
		e.States[0] = backends.State{State: backends.Held, Token: at.Unix(), AcquiredAt: &at}
	}
}

func runningTick(age time.Duration, expr string) fact {
	return func(e *core.Entry) {
		running(age)(e)
		s := &e.States[0]
		s.Schedule, s.Zone, s.RunID = expr, "UTC", s.AcquiredAt.Truncate(hour).Format(time.RFC3339)
	}
}

func paused(until *time.Time) fact {
	return func(e *core.Entry) { e.States[0] = backends.State{State: backends.Paused, ExpiresAt: until} }
}

// pausedOver records that the ticks between the ages first and last fell within a pause that has
// since ended.
func pausedOver(first, last time.Duration) fact {
	return func(e *core.Entry) {
		e.Ticks = append(e.Ticks, core.Stretch{Fate: core.TickPaused, First: noon.Add(-first), Last: noon.Add(-last)})
	}
}

func took(d time.Duration) fact {
	return func(e *core.Entry) { e.Recent[0].EndedAt = e.Recent[0].StartedAt.Add(d) }
}

func terminated(e *core.Entry) {
	for i := range e.Recent {
		e.Recent[i].Signal = "TERM"
	}
}

func TestEvaluate(t *testing.T) {
	const ok, failed = backends.Succeeded, backends.Failed
	nightly := scheduled("0 3 * * *", "UTC")

	want := func(name string, health Health, next time.Duration, facts ...fact) {
		t.Helper()
		e := &core.Entry{At: noon, States: []backends.State{{State: backends.Free}}}
		for _, add := range facts {
			add(e)
		}

		v := Evaluate(e)
		if v.Health != health || max(0, v.Next.Sub(noon)) != next {
			t.Errorf("%s: %s, next at %v; want %s, next in %v", name, v.Health, v.Next, health, next)
		}
	}

	want("never ran", Unknown, 0)
	unstarted := func(fate core.Fate, age time.Duration) fact {
		return func(e *core.Entry) {
			e.Ticks = []core.Stretch{{Fate: fate, Schedule: "0 3 * * *", Zone: "UTC", First: noon.Add(-age), Last: noon.Add(-age)}}
		}
	}
	want("never got its additional key", Late, 15*hour, unstarted(core.TickMissed, 9*hour))
	want("never got its own key", Late, 15*hour, unstarted(core.TickSkipped, 9*hour))
	want("may still get its own key", Unknown, 0, unstarted(core.TickSkipped, minute))
	want("was paused at its first tick", Unknown, 0, unstarted(core.TickPaused, 9*hour))
	want("runs after a missed first tick", OK, 0, unstarted(core.TickMissed, 9*hour), running(minute))
	want("runs for the first time", OK, 0, running(9*day))
	want("ran once, long ago", OK, 0, ran(ok, 500*day))
	want("runs irregularly", OK, 0, ran(ok, 9*day, 9*day+hour, 11*day))
	want("succeeded after retries", OK, 0, ran(ok, day), ran(failed, day+hour, day+2*hour))
	want("was stopped", OK, 0, ran(backends.Stopped, hour))
	want("failed long ago", Failed, 0, ran(failed, 500*day))
	want("failed, and runs again", Failed, 0, ran(failed, hour), running(minute))
	want("crashed, and runs again a day later", Failed, 0, ran(backends.Crashed, day), running(minute))
	want("inferred hourly schedule, overdue", Late, 0, ran(ok, 2*hour, 3*hour, 4*hour))
	want("inferred hourly schedule, and a long last run", OK, 0, ran(ok, 90*minute, 150*minute, 210*minute), took(70*minute))
	want("hangs", Slow, 0, ran(ok, 2*hour, 3*hour, 4*hour), running(hour))

	want("manual runs about every ten minutes", OK, 0, ran(ok, day+17*second, day+10*minute+31*second, day+20*minute+9*second))
	want("manual runs that happen to start on the minute", OK, 0, ran(ok, day, day+10*minute, day+21*minute))
	want("started by an imprecise timer", Late, 0, ran(ok, 2*hour+17*second, 3*hour+40*second, 4*hour+minute, 5*hour+9*second, 6*hour+30*second))

	hourly := func(age time.Duration) fact { return runningTick(age, "@hourly") }
	want("hangs the first time", Slow, hour, hourly(3*day))
	want("is past one tick the first time", OK, hour, hourly(hour))
	want("is past two ticks the first time", Slow, hour, hourly(2*hour))
	want("is past many ticks, for less than an hour", OK, minute, runningTick(59*minute, "* * * * *"))
	want("hangs the second time", Slow, hour, ran(ok, 4*hour), hourly(3*hour))
	want("has outlasted its interval before", OK, hour, ran(ok, 7*hour), took(3*hour), hourly(3*hour))
	want("hangs in a manual run", Slow, 15*hour, ran(ok, 4*day+9*hour), nightly, running(3*day))

	replaced := func(age time.Duration) fact {
		return func(e *core.Entry) {
			ran(backends.Stopped, age)(e)
			scheduled("@hourly", "UTC")(e)
			e.Recent[len(e.Recent)-1].Reason = "the command was ended: replaced by web-2"
		}
	}
	want("was replaced once", OK, hour, replaced(hour), hourly(0))
	want("is always replaced", Late, hour, replaced(hour), replaced(2*hour), hourly(0))
	want("was replaced, and has succeeded since", OK, hour, ran(ok, minute), replaced(hour), replaced(2*hour))

	want("nightly", OK, 15*hour, ran(ok, 9*hour), nightly)
	want("nightly, with one manual run", OK, 15*hour, ran(ok, hour, 9*hour), nightly)
	want("dead for nine days", Late, 15*hour, ran(ok, 9*day+9*hour), nightly)
	want("dead and paused", Paused, 0, ran(failed, 9*day+9*hour), nightly, paused(nil))
	want("paused tonight", Paused, 39*hour, ran(ok, 9*hour), nightly, paused(new(noon.Add(day))))
	want("was paused for two nights", OK, 15*hour, ran(ok, 2*day+9*hour), nightly, pausedOver(day+9*hour, 9*hour))
	want("was paused, and has missed the night after", Late, 15*hour, ran(ok, 2*day+9*hour), nightly, pausedOver(day+9*hour, day+9*hour))
	want("was dead before its pause", Late, 15*hour, ran(ok, 2*day+9*hour), nightly, pausedOver(9*hour, 9*hour))
	want("on weekdays in Tokyo", OK, 30*hour, ran(ok, 42*hour), scheduled("0 3 * * 1-5", "Asia/Tokyo"))
	want("with a splay", OK, 3*hour, ran(ok, 4*hour+10*minute), scheduled("0 3-23/4 * * *", "UTC"))
	want("caught up on an old tick, and died", Late, minute, ran(ok, 10*minute), scheduled("* * * * *", "UTC"))
	want("ran tonight's tick ahead", OK, 39*hour, ran(ok, hour), nightly, forTick(15*hour))
	want("ran last night's tick ahead, and then an old one", OK, 15*hour, ran(ok, 20*hour), nightly, forTick(-9*day-9*hour), ran(ok, 21*hour), nightly, forTick(-9*hour))
	want("ran a tick of next year, and died", Late, 15*hour, ran(ok, 3*day), nightly, forTick(365*day+15*hour))
	want("ran past its next tick", OK, 15*hour, ran(ok, day+9*hour), nightly, took(day+hour))
	want("ran past a tick, and missed the next", Late, 15*hour, ran(ok, 2*day+9*hour), nightly, took(day+hour))

	night := func(o backends.Outcome, age, tick time.Duration) fact {
		return func(e *core.Entry) {
			ran(o, age)(e)
			nightly(e)
			forTick(-tick)(e)
		}
	}
	const lastNight = 9 * hour
	want("failed, and an older tick was backfilled", Failed, 15*hour, night(ok, hour, day+lastNight), night(failed, lastNight, lastNight))
	want("failed, and was repeated", OK, 15*hour, night(ok, hour, lastNight), night(failed, lastNight, lastNight))
	want("failed, and was repeated a day later", OK, 15*hour,
		night(ok, hour, day+lastNight), night(ok, lastNight, lastNight), night(failed, day+lastNight, day+lastNight))
	want("died, and an older tick was backfilled", Late, 15*hour, night(ok, hour, day+lastNight), night(ok, 2*day+lastNight, 2*day+lastNight))
	want("died, and each tick was backfilled", OK, 15*hour,
		night(ok, hour, lastNight), night(ok, 2*hour, day+lastNight), night(ok, 2*day+lastNight, 2*day+lastNight))
	want("was backfilling a tick when the next was due", OK, 15*hour,
		night(ok, 10*hour, 5*day+lastNight), took(2*hour), night(ok, day+lastNight, day+lastNight))
	want("failed to backfill a tick", Failed, 15*hour, night(ok, lastNight-minute, lastNight), night(failed, lastNight, day+lastNight))
	want("backfilled a tick at the second attempt", OK, 15*hour,
		night(ok, hour, day+lastNight), night(ok, lastNight-minute, lastNight), night(failed, lastNight, day+lastNight))
	want("failed to backfill a tick before the last start", OK, 15*hour,
		night(ok, lastNight, lastNight), night(ok, day+lastNight-minute, day+lastNight), night(failed, day+lastNight, 2*day+lastNight))

	want("a service that was terminated", Failed, 0, ran(failed, hour), terminated)
	want("a service that was handed over", OK, 0, ran(failed, hour), terminated, running(minute))
	want("a service that exits 0 at each handover", OK, 0, ran(ok, 2*day, 3*day, 4*day), terminated, running(day))
	want("a service whose standby took over", OK, 0, ran(backends.Crashed, 2*minute), running(minute))
	want("a service that failed yesterday", OK, 0, ran(failed, day+minute), running(day))
}

func TestAJobThatOftenFailsIsUnreliable(t *testing.T) {
	for runs, want := range map[string]bool{"+---+": true, "+---+---": true, "+--": false, "+++++---": false} {
		e := &core.Entry{At: noon, States: []backends.State{{State: backends.Free}}}
		for i, sign := range runs {
			ran(map[rune]backends.Outcome{'+': backends.Succeeded, '-': backends.Failed}[sign], time.Duration(i)*minute)(e)
		}

		if v := Evaluate(e); v.Unreliable() != want || v.Health != OK {
			t.Errorf("%s: %+v", runs, v)
		}
	}
}
