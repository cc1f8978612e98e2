package state

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const hour = time.Hour

// testJob simulates a job on one key, usually with an hourly schedule and a retention of one
// record. Each step decodes and re-encodes the key's document.
type testJob struct {
	t        *testing.T
	data     []byte
	rules    PauseRules
	schedule string
	zone     string
	keep     int
	old      bool // simulate an older version, which preserves the ledger without updating it
}

func (j *testJob) read() *Document {
	d, err := Decode("k", j.data)
	testutil.Check(j.t, err)
	d.Rules = j.rules
	return d
}

func (j *testJob) write(when time.Duration, rule func(*Document, Moment)) {
	d := j.read()
	before := j.read().Ledger

	d.Settle(clock(when))
	rule(d, clock(when))
	j.data = d.Encode(clock(when))

	if j.old {
		_, records, _ := strings.Cut(string(j.data), "\n")
		d.Ledger = before
		j.data = []byte(strings.TrimSuffix(string(MarshalPreserving(d))+"\n"+records, "\n"))
	}
}

func (j *testJob) request(tick time.Duration) backends.Request {
	r := request(clock(tick).Now.Format(time.RFC3339))
	r.Schedule, r.Zone = j.schedule, j.zone
	return r
}

// provisional returns the request of an unscheduled run that still needs a lease from another
// store.
func provisional() backends.Request {
	r := request("")
	r.Provisional = 5 * time.Second
	return r
}

func (j *testJob) start(r backends.Request, when time.Duration) (l Slot) {
	j.write(when, func(d *Document, at Moment) {
		got, err := d.Acquire(r, backends.Keep{Runs: j.keep}, at)
		testutil.Check(j.t, err)
		l = *got
	})
	return l
}

func (j *testJob) run(r backends.Request, from, to time.Duration, end backends.End) {
	r.TTL = to - from + time.Minute
	l := j.start(r, from)
	j.write(to, func(d *Document, at Moment) {
		testutil.Check(j.t, d.Release(l.Owner, l.Token, end, backends.Keep{}, at, nil))
	})
}

var (
	success = backends.End{Outcome: backends.Succeeded}
	failure = backends.End{Outcome: backends.Failed}
)

// ran runs the ticks of the given hours successfully and on time.
func (j *testJob) ran(hours ...int) {
	for _, h := range hours {
		j.backfill(h, time.Duration(h)*hour+time.Second)
	}
}

func (j *testJob) backfill(h int, when time.Duration) {
	j.run(j.request(time.Duration(h)*hour), when, when+time.Second, success)
}

func (j *testJob) pause(when, length time.Duration) {
	j.write(when, func(d *Document, at Moment) { d.SetPause(backends.Pause{For: length}, at) })
}

func (j *testJob) refuse(h int, when time.Duration, held *backends.HeldError) (changed bool) {
	j.write(when, func(d *Document, at Moment) {
		changed = d.EnterRefusal(j.request(time.Duration(h)*hour).Refused(held, at.Now))
	})
	return changed
}

// fates formats each range of incomplete ticks as "STATUS FIRST_HOUR×COUNT".
func (j *testJob) fates(when time.Duration) string {
	var all []string
	for _, s := range j.read().Fates(clock(when)) {
		all = append(all, fmt.Sprintf("%s %g×%d", s.Fate, s.First.Sub(clock(0).Now).Hours(), s.Ticks))
	}
	return strings.Join(all, ", ")
}

func TestTickStatuses(t *testing.T) {
	const minute = time.Minute

	for _, c := range []struct {
		name, want string // want is the result of fates at 09:30
		scenario   func(j *testJob)
	}{
		{"a healthy job", "", func(j *testJob) { j.ran(6, 7, 8, 9) }},
		{"gaps stay after a success", "missed 2×3, missed 7×1", func(j *testJob) { j.ran(1, 5, 6, 8, 9) }},
		{"a dead job", "missed 4×6", func(j *testJob) { j.ran(3) }},
		{"a failure is not a gap", "", func(j *testJob) { j.run(j.request(8*hour), 8*hour, 8*hour+minute, failure); j.ran(9) }},
		{"a long run", "skipped 6×2, missed 8×1", func(j *testJob) { j.run(j.request(5*hour), 5*hour, 7*hour+minute, success); j.ran(9) }},
		{"a run that is still going", "running 7×1, skipped 8×2", func(j *testJob) {
			r := j.request(7 * hour)
			r.TTL = 5 * hour
			j.start(r, 7*hour)
		}},
		{"a lease in only one store", "missed 8×2", func(j *testJob) {
			j.ran(7)
			r := request("")
			r.Provisional = 5 * time.Second
			j.start(r, 8*hour-time.Second)
		}},
		{"a long run that leaves a slot free", "missed 8×1", func(j *testJob) {
			r := j.request(7 * hour)
			r.Slots = 2
			j.run(r, 7*hour, 8*hour+minute, success)
			j.ran(9)
		}},
		{"a minimum hold", "skipped 8×1", func(j *testJob) {
			r := j.request(7 * hour)
			r.HoldAtLeast = 90 * minute
			j.run(r, 7*hour, 7*hour+minute, success)
			j.ran(9)
		}},
		{"a crash", "interrupted 7×1, missed 8×1", func(j *testJob) { j.start(j.request(7*hour), 7*hour); j.ran(9) }},
		{"a shutdown", "interrupted 8×1", func(j *testJob) {
			j.run(j.request(8*hour), 8*hour, 8*hour+minute, backends.End{Outcome: backends.Failed, Signal: "TERM"})
			j.ran(9)
		}},
		{"an abandoned lease", "paused 8×1", func(j *testJob) {
			j.ran(7)
			j.pause(7*hour+minute, hour)
			l := j.start(j.request(8*hour), 8*hour+5*minute)
			j.write(8*hour+5*minute, func(d *Document, at Moment) { d.Abandon(l.Owner, at) })
			j.ran(9)
		}},
		{"a pause within a gap", "missed 2×2, paused 4×3, missed 7×2", func(j *testJob) { j.ran(1); j.pause(3*hour+minute, 3*hour); j.ran(9) }},
		{"more pauses than a key remembers", "paused 8×1", func(j *testJob) {
			j.ran(7)
			for i := range time.Duration(2 * maxEndedPauses) {
				j.pause(8*hour+i*minute-time.Second, 2*time.Second)
			}
			j.ran(9)
		}},
		{"a pause of all keys", "paused 7×3", func(j *testJob) {
			j.ran(6)
			j.rules.Set(backends.PrefixScope(""), backends.Pause{}, clock(6*hour+minute))
		}},
		{"a pause of other keys", "missed 7×3", func(j *testJob) {
			j.ran(6)
			j.rules.Set(backends.PrefixScope("other"), backends.Pause{}, clock(6*hour+minute))
		}},
		{"a pause of all keys that the store has dropped", "paused 7×2", func(j *testJob) {
			j.ran(6)
			j.rules.Set(backends.PrefixScope(""), backends.Pause{For: 2 * hour}, clock(6*hour+minute))
			j.write(6*hour+minute, (*Document).CopyRules)
			j.rules.Rules = nil
			j.ran(9)
		}},
		{"a backfill within a gap", "missed 2×2, missed 5×4", func(j *testJob) { j.ran(1, 9); j.backfill(4, 9*hour+minute) }},
		{"a backfill before the first run", "", func(j *testJob) { j.ran(9); j.backfill(2, 9*hour+minute) }},
		{"a backfill as the first run", "missed 8×1", func(j *testJob) { j.backfill(2, 7*hour+30*minute); j.ran(9) }},
		{"a backfill by another schedule", "missed 8×2", func(j *testJob) {
			j.ran(7)
			j.schedule = "0 */2 * * *"
			j.backfill(2, 7*hour+minute)
		}},
		{"a tick that ran before its time, and whose run state was archived", "", func(j *testJob) {
			j.ran(7)
			j.backfill(8, 7*hour+minute)
			j.write(7*hour+2*minute, func(d *Document, _ Moment) { d.Runs = nil })
			j.ran(9)
		}},
		{"a changed schedule", "missed 2×1, missed 4×2, missed 8×1", func(j *testJob) { j.ran(1, 3); j.schedule = "0 */2 * * *"; j.ran(6) }},
		{"a schedule that was changed back", "missed 2×2", func(j *testJob) {
			j.ran(1)
			j.schedule = "0 */4 * * *"
			j.ran(4, 8)
			j.schedule = "0 * * * *"
			j.ran(9)
		}},
		{"two schedules that share a key", "missed 3×2", func(j *testJob) {
			j.schedule = "0 1-4 * * *"
			j.ran(1, 2)
			j.schedule = "0 6 * * *"
			j.ran(6)
		}},
		{"another spelling", "missed 7×2", func(j *testJob) { j.ran(6); j.schedule = "@hourly"; j.ran(9) }},
		{"a changed zone", "missed 4×2", func(j *testJob) {
			j.schedule = "0 */2 * * *"
			j.ran(2)
			j.zone = "Europe/Berlin"
			j.ran(7, 9)
		}},
		{"manual runs", "missed 7×2", func(j *testJob) {
			j.ran(6)
			for i := range 9 {
				j.run(request(""), 7*hour+time.Duration(i+1)*minute, 7*hour+time.Duration(i+1)*minute+time.Second, success)
			}
			j.ran(9)
		}},
		{"a job that has lost its schedule", "missed 2×3", func(j *testJob) {
			j.ran(1)
			for h := 2 * hour; h < 6*hour; h += hour {
				j.run(request(""), h+time.Second, h+minute, success)
			}
		}},
		{"a manual run that never gets the lease from its other store", "missed 2×8", func(j *testJob) {
			j.ran(1)
			for h := 2 * hour; h < 6*hour; h += hour {
				j.start(provisional(), h+time.Second)
			}
		}},
		{"a job with two stores that has lost its schedule", "missed 2×3", func(j *testJob) {
			j.ran(1)
			for h := 2 * hour; h < 6*hour; h += hour {
				l := j.start(provisional(), h+time.Second)
				j.write(h+2*time.Second, func(d *Document, at Moment) { testutil.Check(j.t, d.Renew(l.Owner, l.Token, l.TTL, at)) })
			}
		}},
		{"a forgotten key", "", func(j *testJob) { j.ran(1, 4); j.write(5*hour, (*Document).Forget); j.ran(9) }},
		{"a backfill of a forgotten key", "", func(j *testJob) {
			j.ran(6, 7, 8, 9)
			j.write(9*hour+minute, (*Document).Forget)
			j.backfill(6, 9*hour+2*minute)
		}},
		{"a forgotten tick", "", func(j *testJob) {
			j.ran(8, 9)
			j.write(9*hour+minute, func(d *Document, at Moment) { d.SetRunState(j.request(8*hour).RunID, RunState{At: at.Now}) })
		}},
		{"early and late requests", "skipped 7×1, paused 8×1", func(j *testJob) {
			j.ran(6)
			j.refuse(7, 7*hour-time.Second, &backends.HeldError{})
			j.refuse(8, 8*hour+minute, &backends.HeldError{Paused: true})
			j.ran(9)
		}},
		{"a backfill that is refused", "missed 7×2", func(j *testJob) { j.ran(6, 9); j.refuse(8, 9*hour+minute, &backends.HeldError{}) }},
		{"the records of an older version", "missed 2×1, skipped 4×1, missed 5×5", func(j *testJob) {
			j.old, j.keep = true, 10
			j.ran(1)
			j.run(j.request(3*hour), 3*hour, 4*hour+minute, success)
		}},
		{"an older version whose records and run states are gone", "missed 2×1", func(j *testJob) {
			j.ran(1, 3)
			j.old = true
			j.ran(4, 5, 6, 7, 8)
			j.write(8*hour+minute, func(d *Document, _ Moment) { d.Runs = nil })
			j.old = false
			j.ran(9)
		}},
		{"a ledger that was dropped, and a write without the pauses of all keys", "paused 7×2", func(j *testJob) {
			j.keep = 10
			j.ran(6)
			j.rules.Set(backends.PrefixScope(""), backends.Pause{For: 2 * hour}, clock(6*hour+minute))
			j.ran(9)

			d := j.read()
			d.Ledger, d.Rules, d.RulesUnread = Ledger{}, PauseRules{}, true
			j.data = d.Encode(clock(9*hour + minute))
		}},
		{"a ledger that was dropped after a backfill", "", func(j *testJob) {
			j.ran(1, 2, 3, 4, 5, 6, 7, 8, 9)
			j.backfill(0, 9*hour+minute)
			d := j.read()
			d.Ledger, d.Runs, d.Archived = Ledger{}, nil, true
			j.data = d.Encode(clock(9*hour + 2*minute))
		}},
	} {
		j := &testJob{t: t, schedule: "0 * * * *", zone: "UTC", keep: 1}
		c.scenario(j)
		want(t, c.name, j.fates(9*hour+30*minute), c.want)
	}
}

func TestATickIsDueBeforeItIsMissed(t *testing.T) {
	j := &testJob{t: t, schedule: "0 * * * *", zone: "UTC"}
	j.ran(1)
	want(t, "a minute late", j.fates(3*hour+time.Minute), "missed 2×1, due 3×1")
	want(t, "ten minutes late", j.fates(3*hour+10*time.Minute), "missed 2×2")

	j.backfill(4, 4*hour+20*time.Minute)
	want(t, "as late as it was before", j.fates(5*hour+21*time.Minute), "missed 2×2, due 5×1")
}

func TestAUsualRefusalWritesNothing(t *testing.T) {
	j := &testJob{t: t, schedule: "0 * * * *", zone: "UTC"}
	r := j.request(hour)
	r.TTL = 2 * hour
	j.start(r, hour-time.Second)

	want(t, "before the same tick", j.refuse(1, hour-time.Second, &backends.HeldError{}), false)
	want(t, "at the same tick", j.refuse(1, hour, &backends.HeldError{}), false)
	want(t, "behind a long run", j.refuse(2, 2*hour, &backends.HeldError{}), false)
}

func TestALedgerStaysSmall(t *testing.T) {
	j := &testJob{t: t, schedule: "* * * * *", zone: "UTC", keep: 1}
	j.ran(0, 365*24)
	want(t, "a year of minutes", j.fates(365*day+time.Minute/2), "missed 0.016666666666666666×525599")

	for h := range maxGaps + 10 {
		j.ran(365*24 + 1 + h)
		j.write(365*day+time.Duration(h+1)*hour+time.Minute/2, func(d *Document, _ Moment) { d.Runs = nil })
	}

	g := j.read().Ledger
	want(t, "gaps", len(g.Calendars[0].Open), maxGaps)
	want(t, "under 4 KB", len(Marshal(g)) < 4<<10, true)
	want(t, "gaps after done_days", len(j.read().Fates(clock(800*day))), 2) // the gap that is still open, and the due tick
}

// The range encoding must agree with a map that has one entry per tick, and must merge adjacent
// ranges that have the same entry.
func TestTickRangesMatchPerTickModel(t *testing.T) {
	random, cron := rand.New(rand.NewPCG(1, 2)), schedule.Recorded("*/7 * * * * *", "UTC")
	start := clock(0).Now.Unix()

	var all stretches
	plain := map[int64]entry{}
	for range 300 {
		e, from := []entry{absent, missed, skipped}[random.IntN(3)], start+random.Int64N(200)
		to := from + random.Int64N(40)

		text, _ := all.with(cron, e, from, to).MarshalText()
		testutil.Check(t, all.UnmarshalText(text))

		for second := start; second < start+240; second++ {
			if from <= second && second <= to {
				plain[second] = e
			}
			if cron.Has(time.Unix(second, 0)) && all.at(second) != plain[second] {
				t.Fatalf("%s: second %d is not %q", text, second, plain[second])
			}
		}
		for i := 1; i < len(all); i++ {
			if all[i-1].entry == all[i].entry && cron.After(time.Unix(all[i-1].last, 0)).Unix() == all[i].first {
				t.Fatalf("%s has adjacent ranges that were not merged", text)
			}
		}
	}

	testutil.Check(t, all.UnmarshalText([]byte("m5+1 junk m3+0 s9+-1 p9+9223372036854775807 x9+0")))
	want(t, "ranges parsed from corrupt text", fmt.Sprint(all), fmt.Sprint(stretches{{missed, 5, 6}, {'x', 9, 9}}))
}
