package state

import (
	"fmt"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

func TestStandbyUsesLastAttemptOfItsRunID(t *testing.T) {
	d, at := blank(), clock(0)
	release(t, d, take(t, d, request("a"), at), backends.Failed, at)
	release(t, d, take(t, d, request("b"), at), backends.Succeeded, at)
	want(t, "holder", heldError(t, d.standbyRefusal("a")).Holder, "host")

	// The second attempt is running and has no record yet.
	take(t, d, request("a"), at)
	want(t, "during the next attempt", d.standbyRefusal("a"), nil)
	d.Slots = nil
	want(t, "after that attempt's lease has vanished", d.standbyRefusal("a"), nil)

	want(t, "a crash is conclusive", conclusive(backends.Record{Outcome: backends.Crashed}), false)
}

func TestLastZoneIsFoundInSlotRecordOrRunState(t *testing.T) {
	d, r, at := blank(), request("a"), clock(0)
	r.Schedule, r.Zone = "@daily", "Asia/Tokyo"
	l := take(t, d, r, at)
	want(t, "schedule of the run state", d.Runs["a"].Schedule, "@daily")

	next, other := request("b"), request("b")
	next.Schedule, other.Schedule = "0 0 * * *", "@hourly"
	d.Runs = nil
	want(t, "in a slot", d.LastZone(next), r.Zone)
	want(t, "in its own slot", d.LastZone(r), "")
	want(t, "of another schedule", d.LastZone(other), "")

	d.SetRunState("a", RunState{Attempts: 1}) // as if an older version had dropped the schedule
	release(t, d, l, backends.Succeeded, at)
	want(t, "a different schedule", d.OtherSchedule(other), true)
	want(t, "an equivalent schedule", d.OtherSchedule(next), false)
	want(t, "no schedule", d.OtherSchedule(request("")), false)

	runStates := d.Runs
	d.Runs = nil
	d.Log.add(backends.Record{Schedule: r.Schedule, EndedAt: at.Now}, backends.DefaultKeep, at)
	want(t, "in a record", d.LastZone(next), r.Zone)

	d.Runs, d.Log = runStates, Log{}
	want(t, "in a run state", d.LastZone(next), r.Zone)
	want(t, "scheduled", d.Scheduled(), true)
	want(t, "schedules", len(d.Schedules()), 1)

	d.SetRunState("a", RunState{})
	want(t, "scheduled", d.Scheduled(), false)
	d.SetRunState("a", RunState{Schedule: "nonsense"})
	want(t, "schedules", len(d.Schedules()), 0)
}

func TestWhichRunStatesStayInDocument(t *testing.T) {
	d := blank()
	take(t, d, request("running"), clock(0))
	add := func(id, schedule string) {
		d.SetRunState(id, RunState{Rev: d.NextRev(clock(0)) + int64(len(d.Runs)), Schedule: schedule})
	}

	add(tickAt(0), "fifth")
	add(tickAt(9*time.Hour), "first") // the latest tick, although earlier ticks run after it
	for i, schedule := range []string{"fourth", "third", "second", "first"} {
		add(tickAt(time.Duration(i+1)*time.Hour), schedule)
	}
	for i := range RecentRunStates {
		add(fmt.Sprint(i), "")
	}
	want(t, "archived", fmt.Sprint(d.RunIDsToArchive()), fmt.Sprint([]string{tickAt(4 * time.Hour), tickAt(0)}))

	d.Pauses = []Pause{{Until: clock(0).Now}}
	want(t, "any expired", d.Expire(backends.DefaultKeep, clock(1000*day)), true)
	want(t, "remaining run states", fmt.Sprint(d.newestRunIDs()), "[running]")
	want(t, "pauses that are left", len(d.Pauses), 0)
}

func TestDoneMarkWinsOverNewerRunState(t *testing.T) {
	done, newer, newest := RunState{Rev: 1, Done: clock(0).Now}, RunState{Rev: 2}, RunState{Rev: 3}
	for _, c := range [][2]RunState{{done, newer}, {newest, newer}, {{}, {}}} {
		for _, order := range [][2]RunState{c, {c[1], c[0]}} {
			d := blank()
			d.RestoreRunState("a", order[0])
			d.RestoreRunState("a", order[1])
			want(t, "run states", len(d.Runs), 1)
			want(t, "winner", d.Runs["a"], c[0])
		}
	}
}

func TestWhichTicksAreFoldable(t *testing.T) {
	d := blank()
	d.SetRunState("a", RunState{Schedule: "@hourly", Zone: "UTC"})
	d.SetRunState("b", RunState{Schedule: "30 12 * * *", Zone: "UTC"})
	all, at := d.Schedules(), clock(3*time.Hour)

	want(t, "a tick of a schedule", all.Foldable(tickAt(time.Minute), RunState{Schedule: "* * * * *"}, at), true)
	want(t, "not a tick", all.Foldable("a", RunState{Schedule: "@hourly"}, at), false)
	want(t, "unknown fields", all.Foldable(tickAt(0), RunState{Schedule: "@hourly", unknown: "{}"}, at), false)
	want(t, "a past tick of a key that also has a rarer schedule", all.Foldable(tickAt(0), RunState{At: at.Now}, at), true)

	for _, id := range []string{"2026-01-01T01:00:00+01:00", "1969-01-01T00:00:00Z"} {
		_, isTick := schedule.ParseTick(id)
		want(t, id, isTick, false)
	}
}

func TestRangesKeepTicksUntilForgottenOrErased(t *testing.T) {
	lines, first, second := ParseTicks([]byte("\n")), clock(0).Now, clock(time.Hour).Now
	want(t, "days in a blank line", len(lines), 0)
	found := func(tick time.Time) bool { _, ok := lines.RunState(tick); return ok }

	lines.Add(first, RunState{Rev: 1, At: second}, Forgetting{})
	want(t, "any started", lines.AnyStarted(), false)
	lines.Add(first, RunState{Rev: 1, At: first, Done: first}, Forgetting{})
	lines.Add(first, RunState{Rev: 2, At: first}, Forgetting{})
	want(t, "any started", lines.AnyStarted(), true)
	want(t, "text", string(lines.Encode()), fmt.Sprintf("2026-01-01 2 %d 86400 A\n", second.Unix()))

	lines.Add(second, RunState{Rev: 4}, Forgetting{Rev: 3})
	want(t, "a forgotten tick", found(first), false)
	want(t, "a later tick", found(second), true)
	lines.Erase(second)
	want(t, "an erased tick", found(second), false)

	for _, damaged := range []string{"1 1 7 B", "1 1 0 B", "1 1 -60 B", "1 1 60 ~"} {
		lines["2026-01-01"] = damaged
		want(t, damaged, found(first), false)
	}
}

func TestRangesKeepNumberOfFailedAttempt(t *testing.T) {
	lines, tick := TickLines{}, clock(0).Now
	lines.Add(tick, RunState{Rev: 1, At: tick, Attempts: 3, Failed: 2}, Forgetting{})

	runState, _ := lines.RunState(tick)
	want(t, "attempts and the failed one", [2]int{runState.Attempts, runState.Failed}, [2]int{3, 2})
}
