package state

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestASlotIsRecordedOnlyOnce(t *testing.T) {
	at := clock(0)

	d := withSlots(Slot{Released: true})
	take(t, d, request(""), at)
	want(t, "crashes of a released slot", len(d.Log.Recent), 0)

	d = withSlots(live(Slot{Recorded: true}))
	_, err := d.Unlock(0, "ann", backends.Keep{}, at)
	testutil.Check(t, err)
	want(t, "unlocks of a run whose record is in a page", len(d.Log.Recent), 0)

	d = withSlots(Slot{Recorded: true})
	d.AddRecord(backends.Record{Token: 1, Outcome: backends.Lost}, &backends.Record{Token: 1, Outcome: backends.Unlocked}, backends.Keep{}, at)
	want(t, "outcome of a run whose record is in a page", d.Log.Find(1).Outcome, backends.Unlocked)

	d.Slots = []Slot{{}}
	d.AddRecord(backends.Record{Outcome: backends.Failed}, nil, backends.Keep{}, at)
	want(t, "a record without a token belongs to a slot without one", d.Slots[0].Recorded, false)
}

func TestARecordInTheDocumentIsNewerThanItsPage(t *testing.T) {
	lost := func(output string) backends.Record {
		return backends.Record{Token: 1, Outcome: backends.Lost, Output: output}
	}

	d := blank()
	d.AddRecord(lost("newer"), nil, backends.Keep{}, clock(0))
	d.AddRecord(lost(""), new(lost("older")), backends.Keep{}, clock(0))
	want(t, "output", d.Log.Find(1).Output, "newer")
}

func TestWhichRecordOfOlderVersionStopsStandby(t *testing.T) {
	for name, c := range map[string]struct {
		outcome backends.Outcome
		code    *int
		slots   []Slot
		refused bool
	}{
		"a failure":                      {outcome: backends.Failed, code: new(1), refused: true},
		"a failure without an exit code": {outcome: backends.Failed, refused: true},
		"killed by SIGTERM":              {outcome: backends.Failed, code: new(143)},
		"SIGTERM after a timeout":        {outcome: backends.TimedOut, code: new(143), refused: true},
		"a failure without a release":    {outcome: backends.Failed, code: new(1), slots: []Slot{{RunID: "a"}}},
	} {
		d := withSlots(c.slots...)
		d.SetRunState("a", RunState{Attempts: 1})
		d.Log.Recent = []string{EncodeRecord(backends.Record{RunID: "a", Attempt: 1, Outcome: c.outcome, ExitCode: c.code})}
		want(t, name, d.standbyRefusal("a") != nil, c.refused)
	}
}

func TestSchedulesThatCannotBeParsedAreComparedAsTexts(t *testing.T) {
	for expr, zone := range map[string]string{"": "", "of a later release": "Asia/Tokyo"} {
		d, r := blank(), request("")
		r.Schedule = expr
		d.Log.Recent = []string{EncodeRecord(backends.Record{Schedule: expr, Zone: "Asia/Tokyo"})}

		want(t, "zone", d.LastZone(r), zone)
		want(t, "a different schedule", d.OtherSchedule(r), false)
	}
}

func TestARecordNamesItsOwner(t *testing.T) {
	for owner, named := range map[string]string{"run": "run", OldOwner + "run": ""} {
		r := Slot{Owner: owner}.Record("k")
		line := rewrite(EncodeRecord(r), r)
		want(t, owner, ParseRecord(line).Owner, named)
		want(t, "the line is unchanged", line, EncodeRecord(r))
	}
}

func TestAShutdownIsNotConclusive(t *testing.T) {
	want(t, "conclusive", conclusive(backends.Record{Outcome: backends.Failed, Signal: "TERM"}), false)
}

func TestAClaimIsStored(t *testing.T) {
	d, claim := blank(), core.Claim{Main: "main", Key: "key"}
	d.SetClaim(claim)

	d, err := Decode("k", d.Encode(clock(0)))
	testutil.Check(t, err)
	want(t, "claim", d.Claim(), claim)
	want(t, "did", d.Did, "claimed as a fallback")
}

func TestRangesHaveNoNeedlessLines(t *testing.T) {
	lines, tick := TickLines{}, clock(0).Now
	lines.Erase(tick)
	want(t, "after erasing an unknown tick", len(lines), 0)

	lines.Add(tick, RunState{Rev: 1, At: tick, Attempts: 2, Failed: 1, Done: tick}, Forgetting{})
	want(t, "after a success that followed a failure", len(lines), 1)

	runState, _ := TickLines{"2026-01-01" + failedSuffix: "1 1 86400 b"}.RunState(tick)
	want(t, "a failure without its tick", runState, RunState{})
	want(t, "a line that was cut off", parseDay("1 1 60").newest, RunState{})
}

func TestUnknownDocumentFieldDoesNotPreventFolding(t *testing.T) {
	d, err := Decode("k", []byte(`{"lockrun":1,"key":"k","new":1,"runs":{"`+tickAt(0)+`":{"schedule":"@daily"}}}`))
	testutil.Check(t, err)
	want(t, "foldable", d.Schedules().Foldable(tickAt(0), d.Runs[tickAt(0)], clock(time.Hour)), true)
}

func TestMarshalPanicsOnUnencodableValue(t *testing.T) {
	defer func() { want(t, "a panic", recover() != nil, true) }()
	Marshal(make(chan int))
}
