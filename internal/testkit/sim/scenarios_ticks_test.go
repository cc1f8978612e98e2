package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// In these scenarios, a job is due every ten seconds. Each tick is written as its time in seconds.
func TestCatchUpScenarios(t *testing.T) {
	first := Run{Schedule: everyTenSeconds}
	line := func(at time.Duration, change func(*Run)) Run {
		r := Run{At: at, Schedule: everyTenSeconds, CatchUp: time.Hour}
		if change != nil {
			change(&r)
		}
		return r
	}
	pause := func(c Command) Command {
		c.At, c.Verb, c.For = 15*s, Pause, 20*s
		return c
	}

	for _, sc := range []struct {
		name, ticks string
		stores      []Store
		steps       []Step
	}{
		{"nothing is owed from before the first run", "40", nil, []Step{line(40*s, nil)}},
		{"only the ticks within the catch-up window are owed", "0 30 40 50", nil, []Step{first, line(50*s, func(r *Run) { r.CatchUp = 25 * s })}},
		{"a window of one interval includes the previous tick", "0 20 30", nil, []Step{first, line(31*s, func(r *Run) { r.CatchUp = 10 * s })}},
		{"an early start waits for its tick", "0 10", nil, []Step{first, line(8*s, nil)}},
		{"a tick that crashes during the wait comes first", "0 0 10", nil, []Step{
			Run{Schedule: everyTenSeconds, Job: 20 * s, Mishap: Mishap{Harm: Kill, After: 11 * s}}, line(10*s, func(r *Run) { r.Wait = time.Minute })}},
		{"a standby abandons its tick once a newer tick has started", "0 10", nil, []Step{
			Run{Schedule: everyTenSeconds, Slots: 2, Job: 20 * s, Mishap: Mishap{Harm: Kill, After: 12 * s}},
			Run{At: s, Schedule: everyTenSeconds, Slots: 2, Standby: time.Minute}, Run{At: 10 * s, Schedule: everyTenSeconds, Slots: 2}}},
		{"a standby keeps its tick after a backfill of a future tick", "50 0 0", nil, []Step{Run{Schedule: everyTenSeconds, RunID: nameOf(50 * s)},
			Run{At: s, Schedule: everyTenSeconds, Job: 20 * s, Mishap: Mishap{Harm: Kill, After: 2 * s}},
			Run{At: 2 * s, Schedule: everyTenSeconds, Standby: time.Minute}}},
		{"a backfill may stand by", "10 0", nil, []Step{Run{At: 10 * s, Schedule: everyTenSeconds},
			Run{At: 11 * s, Schedule: everyTenSeconds, RunID: nameOf(0), Standby: time.Minute}}},
		{"a failed tick is not repeated, and later ticks run", "0 10 20 30 40", nil, []Step{first, line(30*s, func(r *Run) { r.Fails = true }), line(40*s, nil)}},
		{"a failed tick is not repeated by a host that waited for it", "0 10 20", nil, []Step{first,
			line(20*s, func(r *Run) { r.Job, r.Fails, r.Wait = s, true, time.Minute }),
			line(20*s+500*ms, func(r *Run) { r.Host, r.Wait = "b", time.Minute })}},
		{"a waiter does not repeat a tick after its second failure", "0 0", nil, []Step{
			Run{Schedule: everyTenSeconds, Fails: true},
			Run{At: s, Schedule: everyTenSeconds, Job: s, Fails: true},
			line(1500*ms, func(r *Run) { r.Wait = time.Minute })}},
		{"a waiter does not repeat a failure if both runs waited for the key's first run", "0", nil, []Step{
			Run{At: 2 * s, Hold: 4 * s},
			Run{At: 2500 * ms, Schedule: everyTenSeconds, Wait: time.Minute, Fails: true},
			line(3500*ms, func(r *Run) { r.Wait = time.Minute })}},
		{"a waiter does not repeat a failure if the tick's success was forgotten", "0 20 10 20", nil, []Step{first,
			Run{At: 20 * s, Schedule: everyTenSeconds},
			Command{At: 21 * s, Verb: Forget, RunID: nameOf(20 * s)},
			line(22*s, func(r *Run) { r.Job, r.Fails, r.Wait = s, true, time.Minute }),
			line(22*s+500*ms, func(r *Run) { r.Host, r.Wait = "b", time.Minute })}},
		{"a waiter does not repeat a failure if the tick's manual done-mark was removed", "0 10 20", nil, []Step{first,
			Command{At: 20 * s, Verb: Done, RunID: nameOf(20 * s)},
			Command{At: 21 * s, Verb: Forget, RunID: nameOf(20 * s)},
			line(22*s, func(r *Run) { r.Job, r.Fails, r.Wait = s, true, time.Minute }),
			line(22*s+500*ms, func(r *Run) { r.Host, r.Wait = "b", time.Minute })}},
		{"a failure from before the removed done-mark is repeated", "0 0", nil, []Step{
			Run{Schedule: everyTenSeconds, Fails: true},
			Command{At: s, Verb: Done, RunID: nameOf(0)},
			Command{At: 2 * s, Verb: Forget, RunID: nameOf(0)},
			line(3*s, nil)}},
		{"a failure from before the wait is repeated", "0 0 0", nil, []Step{
			Run{Schedule: everyTenSeconds, Fails: true},
			Command{At: s, Verb: Pause, For: 4 * s},
			Run{At: 2 * s, Schedule: everyTenSeconds, Wait: time.Minute, Fails: true},
			line(3*s, func(r *Run) { r.Wait = time.Minute })}},
		{"with --attempts, a waiter repeats the current tick", "0 10 10", nil, []Step{first,
			line(10*s, func(r *Run) { r.Job, r.Fails, r.Attempts = s, true, 2 }),
			line(10*s+500*ms, func(r *Run) { r.Host, r.Wait, r.Attempts = "b", time.Minute, 2 })}},
		{"a tick that passes during a long run is owed", "0 10 20", nil, []Step{Run{Schedule: everyTenSeconds, Job: 15 * s}, line(20*s, nil)}},
		{"a crashed tick is owed", "0 0 10", nil, []Step{
			Run{Schedule: everyTenSeconds, Job: 9 * s, Mishap: Mishap{Harm: Kill, After: s}}, line(10*s, nil)}},
		{"a crashed tick is not owed if no attempt is left", "0 10", nil, []Step{
			Run{Schedule: everyTenSeconds, Job: 9 * s, Mishap: Mishap{Harm: Kill, After: s}}, line(10*s, func(r *Run) { r.Attempts = 1 })}},
		{"ticks during a pause of the key are not owed", "0 10 40 50", nil, []Step{first, pause(Command{}), line(50*s, nil)}},
		{"ticks during a pause of a prefix are not owed", "0 10 40 50", nil, []Step{first, pause(Command{All: true, Prefix: "d"}), line(50*s, nil)}},
		{"a run that starts after a pause skips the paused tick", "0 10", nil, []Step{first, pause(Command{All: true}), line(36*s, nil)}},
		{"a run that starts during a pause may wait for the pause to end", "0 10 30", nil, []Step{first, pause(Command{}), line(30*s, func(r *Run) { r.Wait = time.Minute })}},
		{"a drain does not count as a pause", "0 10 20 30", nil, []Step{first, Drain{At: s, Holder: "web"},
			line(20*s, func(r *Run) { r.Holder = "web" }), line(30*s, nil)}},
		{"SIGTERM ends the catch-up", "0 10", nil, []Step{first, line(40*s, func(r *Run) {
			r.Job, r.Stubborn, r.Mishap = 2*s, true, Mishap{Harm: Term, After: s}
		})}},
		{"stop ends the catch-up, even if the job is too short to notice", "0 10", nil, []Step{first,
			line(40*s, func(r *Run) { r.Job = 500 * ms }), Command{At: 40*s + 200*ms, Verb: Stop}}},
		{"a minimum hold spaces the runs", "0 10 20 30", nil, []Step{first, line(30*s, func(r *Run) { r.Hold = 2 * s })}},
		{"--rerun applies only to the current tick", "0 20 10 20", nil, []Step{first,
			Run{At: 20 * s, Schedule: everyTenSeconds}, line(21*s, func(r *Run) { r.Rerun = true })}},
		{"a free slot does not let a run bypass an owed tick", "0 10 20 30", nil, []Step{first,
			line(30*s, func(r *Run) { r.Slots, r.Job = 2, s }), line(30*s+500*ms, func(r *Run) { r.Slots, r.Host = 2, "b" })}},
		{"a tick that ran in the fallback is not owed", "0 10 20 30", []Store{{}, {Role: storeset.Fallback, Local: true}}, []Step{first,
			Outage{At: 9 * s, For: 9 * s}, line(10*s, nil), line(30*s, nil)}},
		{"an outage does not start a tick that is too old", "0", []Store{{}}, []Step{first,
			line(15*s, func(r *Run) { r.CatchUp, r.Anyway, r.Mishap = s, true, Mishap{Harm: Cut, Request: 1, For: 20 * s} })}},
	} {
		t.Run(sc.name, func(t *testing.T) {
			steps := append(sc.steps, Command{At: time.Minute, Verb: History}) // gives the catch-up time to finish
			result := Play(t, Plan{Stores: sc.stores, Steps: steps})

			var ticks []string
			for _, id := range result.Ticks[defaultKey] {
				ticks = append(ticks, fmt.Sprint(tickOf(id).Seconds()))
			}
			if got := strings.Join(ticks, " "); got != sc.ticks || len(result.Violations) > 0 {
				t.Errorf("%sgot ticks: %s\nwant: %s", result.Trace, got, sc.ticks)
			}
		})
	}
}

// month returns a plan in which three hosts run a job four times a day for 30 days, with outages,
// pauses, dead hosts and failures.
func month(catchUp time.Duration) Plan {
	const hour = time.Hour

	plan := Plan{Stores: []Store{{Watches: true}}, Steps: []Step{
		Outage{At: 4*day - time.Minute, For: 7 * hour},
		Outage{At: 25*day - time.Minute, For: 5 * time.Minute, Silent: true},
		Command{At: 8*day + hour, Verb: Pause},
		Command{At: 10*day + hour, Verb: Resume},
		Command{At: 19*day + hour, Verb: Pause, All: true, For: day},
	}}
	dead := map[string][]span{
		"a": {{2 * day, 3 * day}, {13 * day, 17 * day}},
		"b": {{14 * day, 16 * day}, {22 * day, 23 * day}},
		"c": {{12 * day, 30 * day}},
	}

	for n := range 120 {
		for i, host := range []string{"a", "b", "c"} {
			r := Run{At: time.Duration(n)*6*hour + time.Duration(i)*s, Host: host, Schedule: everySixHours, CatchUp: catchUp,
				TTL: hour, Job: 5 * s, Fails: n == 22 || n == 90}
			switch {
			case slices.ContainsFunc(dead[host], func(d span) bool { return d.has(r.At) }):
				continue
			case n == 26:
				r.Job = 13 * hour
			case n == 108 && host == "a":
				r.Mishap = Mishap{Harm: Kill, After: 3 * s}
			}
			plan.Steps = append(plan.Steps, r)
		}
	}

	return plan
}

// fatesIn returns every status that history gives to tick. The outcome of a run takes precedence
// over whatever blocked the tick earlier.
func fatesIn(history []backends.Record, tick time.Time) (fates []string) {
	id := tick.Format(time.RFC3339)
	has := func(f func(r backends.Record) bool) bool { return slices.ContainsFunc(history, f) }
	covers := func(r backends.Record) bool { return !tick.Before(r.StartedAt) && !tick.After(r.EndedAt) }

	switch {
	case has(func(r backends.Record) bool { return r.RunID == id && r.Outcome == backends.Succeeded }):
		fates = append(fates, "succeeded")
	case has(func(r backends.Record) bool { return r.RunID == id && r.Outcome.Started() }):
		fates = append(fates, "unsuccessful")
	case has(func(r backends.Record) bool { return r.RunID == id && strings.HasPrefix(r.Reason, "paused by") }):
		fates = append(fates, "paused")
	case has(func(r backends.Record) bool { return r.Outcome.Started() && covers(r) }):
		fates = append(fates, "skipped")
	}

	for _, r := range history {
		if r.Outcome == backends.Missed && covers(r) {
			fates = append(fates, "missed")
		}
	}
	return fates
}

func TestEveryTickOfAMonthIsAccountedFor(t *testing.T) {
	if testing.Short() {
		t.Skip("skipped with -short: the scenarios are enough for a quick check")
	}

	for _, c := range []struct {
		catchUp time.Duration
		want    string
	}{
		{0, "map[missed:11 paused:12 skipped:2 succeeded:92 unsuccessful:3]"},
		{25 * time.Hour, "map[missed:4 paused:12 succeeded:102 unsuccessful:2]"},
	} {
		result := Play(t, month(c.catchUp))

		counts := map[string]int{}
		for tick := epoch; tick.Before(epoch.Add(30 * day)); tick = tick.Add(6 * time.Hour) {
			counts[strings.Join(fatesIn(result.Histories[defaultKey], tick), " and ")]++
		}

		t.Logf("120 ticks with --catch-up %v: %v", c.catchUp, counts)
		if fmt.Sprint(counts) != c.want || len(result.Violations) > 0 {
			t.Errorf("want %s; violations: %v", c.want, result.Violations)
		}
	}
}

func TestScenariosThatTheCheckerMustAccept(t *testing.T) {
	runScenarios(t, []scenario{
		{"a tick is missed if its pause was forgotten with the key", "succeeded",
			Plan{Seed: 48344, Stores: withRecord, Steps: []Step{
				Command{At: 187131 * ms, Verb: Pause},
				Run{At: 187393 * ms, Schedule: everyTenSeconds, Wait: 3600 * s, Replace: true},
				Command{At: 194972 * ms, Verb: Forget},
			}}},

		{"a run whose key is unlocked leaves a lock delay on its other keys", "lost skipped",
			Plan{Steps: []Step{
				Run{Key: "job", With: "db", Delay: 5 * s, Job: 160 * ms},
				Command{At: 14 * ms, Verb: Unlock},
				Run{At: 19 * ms, Key: "job", Wait: 4 * s},
			}}},

		{"a run falls back after a stop request for a lease that it never received", "succeeded",
			Plan{Seed: 40832, Stores: []Store{{}, {Role: storeset.Fallback}}, Steps: []Step{
				Run{At: 402 * ms, Job: 817 * ms, Mishap: Mishap{Harm: Cut, Request: 8, For: 10468 * ms}},
				Command{At: 490 * ms, Verb: Stop},
			}}},

		{"the store loses a lease before its job starts", "succeeded succeeded",
			Plan{Steps: []Step{
				Run{RunID: "r", Mishap: Mishap{Harm: Freeze, Request: 2, For: 4 * s}},
				Outage{At: 82 * ms, Loses: 82 * ms},
				Run{At: 120 * ms, RunID: "r"},
			}}},

		{"a paused tick is owed if its run waited out the pause and then lost its lease", "",
			Plan{Seed: 30139, Stores: withFallback, Steps: []Step{
				Run{At: 10898 * ms, Schedule: everyTenSeconds},
				Command{At: 22127 * ms, Verb: Pause, For: 33660 * ms},
				Run{At: 40003 * ms, Host: "b", Schedule: everyTenSeconds, CatchUp: 25 * s, Wait: 4 * s,
					Mishap: Mishap{Harm: FreezeHost, Request: 7, For: 16456 * ms}},
				Run{At: 60001 * ms, Schedule: everyTenSeconds, CatchUp: 25 * s},
			}}},

		{"a tick is missed if the store cannot know that the job still ran", "lost",
			Plan{Stores: []Store{{Witnesses: true}}, Strict: true, Steps: []Step{
				Run{At: 180935 * ms, Schedule: everyMinute, TTL: 60 * s, Job: 100 * s},
				Outage{At: 201332 * ms, For: 300 * s},
			}}},

		{"an early start with --catch-up waits for its tick", "succeeded",
			Plan{Steps: []Step{Run{At: time.Hour - 20*s, Schedule: nightlyAtOne, CatchUp: 7 * day}}}},

		{"a run that catches up on a crashed tick allows time for a late report", "succeeded succeeded",
			Plan{Seed: 8283, Stores: []Store{{Witnesses: true}, {}}, Steps: []Step{
				Run{At: 150495 * ms, Schedule: everyTenSeconds, Job: 30 * s, Mishap: Mishap{Harm: KillLockrun, After: 14889 * ms}},
				Run{At: 160683 * ms, Schedule: everyTenSeconds, CatchUp: 10 * s, Wait: 60 * s},
			}}},

		{"a key whose first run meets pause --all does not learn of that pause", "",
			Plan{Seed: 9400443, Stores: []Store{{}, {Role: storeset.Fallback, Offset: 500 * day}}, Steps: []Step{
				Run{At: 10003 * ms, Schedule: everyTenSeconds, CatchUp: 4 * s, Job: 5485 * ms, Mishap: Mishap{Flaky: 40}},
				Command{At: 14027 * ms, Verb: Pause, All: true, For: 27605 * ms},
				Run{At: 40227 * ms, Schedule: everyTenSeconds, CatchUp: 3600 * s,
					Mishap: Mishap{Flaky: 40, Harm: Cut, After: 2462 * ms, For: 2382 * ms}},
			}}},

		{"the last requests of a catch-up outlast its wait", "unavailable",
			Plan{Seed: 9405883, Stores: []Store{{Piecemeal: true, Offset: 3 * s}, {Role: storeset.Record}}, Steps: []Step{
				Run{At: 57003 * ms, Schedule: everyTenSeconds},
				Run{At: 77361 * ms, Schedule: everyTenSeconds, CatchUp: 25 * s, Wait: 4 * s,
					Mishap: Mishap{Flaky: 20, Harm: Cut, Request: 5, For: 15439 * ms}},
			}}},

		{"a slow main store leaves the fallback enough time", "skipped succeeded",
			Plan{Seed: 9500872, Stores: []Store{{}, {Role: storeset.Fallback, Piecemeal: true, Latency: 30 * ms}}, Steps: []Step{
				Program{At: 2232 * ms},
				Run{At: 2549 * ms, Mishap: Mishap{Harm: Cut, For: 8273 * ms}},
				Run{At: 3193 * ms, Job: 7582 * ms, Mishap: Mishap{Harm: Cut, For: 1453 * ms}},
			}}},

		{"a lost release looks like a crash, from which the next run recovers", "succeeded succeeded",
			Plan{Seed: 9504298, Stores: []Store{{Latency: 30 * ms}}, Steps: []Step{
				Run{At: 585 * ms, Job: 2 * s},
				Outage{At: 3583 * ms, Loses: 948 * ms},
				Run{At: 9366 * ms, Hooks: true},
			}}},

		{"by the record store's clock, a late report is too old to keep", "lost succeeded",
			Plan{Seed: 9507482, Stores: []Store{{}, {Role: storeset.Record, Offset: 500 * day}}, Steps: []Step{
				Run{At: 19 * ms, Job: 8236 * ms},
				Run{At: 200 * ms, Replace: true},
				Command{At: 238 * ms, Verb: Unlock},
				Command{At: 414 * ms, Verb: Forget, Mishap: Mishap{Harm: Freeze, After: 152 * ms, For: 19436 * ms}},
			}}},

		{"a run id starts again after an unlock, before its first job has ended", "succeeded succeeded",
			Plan{Seed: 9403208, Keep: 1, Steps: []Step{
				Run{At: 1 * ms, RunID: tick(0), Job: 21 * s, TTL: 10 * time.Minute, Continues: true},
				Run{At: 6 * ms, RunID: tick(0), Wait: 3600 * s},
				Command{At: 10 * ms, Verb: Unlock},
			}}},
	})
}
