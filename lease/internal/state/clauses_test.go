package state

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Each test here takes one rule through the cases that its clauses tell apart. make mutate shows those that lack one.

func blank() *Document { return &Document{Format: format, Key: "k"} }

func want[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func release(t *testing.T, d *Document, l *Slot, o backends.Outcome, at Moment) {
	t.Helper()
	must(t, d.Release(l.Owner, l.Token, backends.End{Outcome: o}, backends.Keep{}, at, func(backends.Record) string { return "output" }))
}

func heldError(t *testing.T, err error) *backends.HeldError {
	t.Helper()
	no, ok := errors.AsType[*backends.HeldError](err)
	if !ok {
		t.Fatalf("not refused as held: %v", err)
	}
	return no
}

func tickAt(since time.Duration) string { return clock(since).Now.Format(time.RFC3339) }

func TestOnlyTheRightTokenReachesALease(t *testing.T) {
	d, r, at := blank(), request(""), clock(0)
	r.Loose = true
	token := take(t, d, r, at).Token

	_, err := d.Attach(token-1, at)
	want(t, "attach", err, backends.ErrLost)
	want(t, "renew", d.Renew(r.Owner, token-1, time.Minute, at), backends.ErrLost)
	want(t, "release", d.Release(r.Owner, token-1, backends.End{}, backends.Keep{}, at, nil), backends.ErrLost)
	want(t, "a token too large for a float", blank().NextToken(1<<52, at), at.Now.UnixMicro())
}

func TestARepeatedAcquireRenews(t *testing.T) {
	d, r := blank(), request("")
	l := take(t, d, r, clock(0))
	want(t, "hold", l.Hold, time.Time{})
	l.Terms = Terms{}

	l = take(t, d, r, clock(time.Second))
	want(t, "expiry", l.Expires, clock(time.Second+r.TTL).Now)
	want(t, "limit", l.Limit, 1)
}

func TestAScriptCannotShortenALeaseBelowItsHeartbeat(t *testing.T) {
	for minded, lasts := range map[bool]time.Duration{true: time.Minute, false: time.Second} {
		d, r := blank(), request("")
		r.Minded = minded
		l := take(t, d, r, clock(0))

		must(t, d.Renew(l.Owner, l.Token, time.Second, clock(0)))
		want(t, "expiry", l.Expires, clock(lasts).Now)
	}
}

func TestTheDocumentSaysWhatHappenedLast(t *testing.T) {
	d, at := blank(), clock(0)
	l := take(t, d, request(""), at)
	want(t, "did", d.Did, "acquired by host")
	must(t, d.Renew(l.Owner, l.Token, time.Minute, at))
	want(t, "did", d.Did, "renewed by host")
	release(t, d, l, backends.Failed, at)
	want(t, "did", d.Did, "released by host")
	want(t, "slots", len(d.Slots), 0)
	want(t, "output of a silent run", ParseRecord(d.Log.Recent[0]).Output, "")

	d.Abandon(take(t, d, request(""), at).Owner, at)
	want(t, "did", d.Did, "given back by host")

	take(t, d, request(""), at)
	_, err := d.Unlock(0, "ann", backends.Keep{}, at)
	must(t, err)
	want(t, "did", d.Did, "unlocked: ann")
}

func TestAMinimumHold(t *testing.T) {
	held := func(hold time.Duration) (*Document, *Slot) {
		d, r := blank(), request("a")
		r.HoldAtLeast = hold
		return d, take(t, d, r, clock(0))
	}

	_, l := held(time.Hour)
	want(t, "end of a long hold", l.until(clock(0)), clock(time.Hour).Now)

	d, l := held(time.Second)
	release(t, d, l, backends.Succeeded, clock(0))
	want(t, "end of a short hold", l.until(clock(0)), clock(time.Second).Now)
	want(t, "running", d.running("a"), false)

	d.Abandon(l.Owner, clock(0))
	want(t, "slots after a late abandon", len(d.Slots), 1)

	r := request("b")
	r.Replace = true
	want(t, "holders to replace", len(d.ToReplace(r, clock(0))), 0)

	_, err := d.Unlock(0, "ann", backends.Keep{}, clock(0))
	must(t, err)
	want(t, "outcome after an unlock", ParseRecord(d.Log.Recent[0]).Outcome, backends.Succeeded)
	want(t, "reason after an unlock", ParseRecord(d.Log.Recent[0]).Reason, "")
}

func TestWhatAReplacerIsTold(t *testing.T) {
	for _, c := range []struct {
		id, schedule              string
		replace, rerun, stoppable bool
		final, unstoppable        bool
	}{
		{id: "a", schedule: "@daily"},
		{id: "a", schedule: "@daily", replace: true, final: true},
		{id: "a", schedule: "@daily", replace: true, rerun: true, unstoppable: true},
		{id: "a", replace: true, unstoppable: true},
		{id: "a", replace: true, stoppable: true},
		{id: "b"},
		{id: "b", replace: true, unstoppable: true},
		{id: "b", replace: true, stoppable: true},
	} {
		d, r := blank(), request(c.id)
		take(t, d, request("a"), clock(0)).Stoppable = c.stoppable
		r.Schedule, r.Replace, r.Rerun = c.schedule, c.replace, c.rerun

		no := heldError(t, d.RefusalInQueue(r, nil, clock(0)))
		want(t, fmt.Sprintf("%+v", c), [2]bool{no.Final, no.Unstoppable}, [2]bool{c.final, c.unstoppable})
		want(t, fmt.Sprintf("%+v: stops nobody", c), len(d.ToReplace(r, clock(0))) == 0, c.final)
	}
}

func TestAReplacerStopsItsOwnRunOrTheOldest(t *testing.T) {
	d := blank()
	ofTwo := func(id string) backends.Request {
		r := request(id)
		r.Slots, r.Replace = 2, true
		return r
	}
	older := take(t, d, ofTwo("a"), clock(0)).Token
	d.Slots[0].Expires = clock(time.Hour).Now
	newer := take(t, d, ofTwo("b"), clock(0)).Token

	for id, token := range map[string]int64{"b": newer, "c": older} {
		stopped := d.ToReplace(ofTwo(id), clock(0))
		want(t, id, len(stopped) == 1 && stopped[0].Token == token, true)
	}
}

func TestAStandbyGoesByTheLastAttemptOfItsOwnRun(t *testing.T) {
	d, at := blank(), clock(0)
	release(t, d, take(t, d, request("a"), at), backends.Failed, at)
	release(t, d, take(t, d, request("b"), at), backends.Succeeded, at)
	want(t, "holder", heldError(t, d.standbyRefusal("a")).Holder, "host")

	// The second attempt is under way, and has no record.
	take(t, d, request("a"), at)
	want(t, "during the next attempt", d.standbyRefusal("a"), nil)
	d.Slots = nil
	want(t, "after it has vanished", d.standbyRefusal("a"), nil)

	want(t, "a crash is conclusive", conclusive(backends.Record{Outcome: backends.Crashed}), false)
}

func TestTheLastZoneIsFoundWhereverItIsLeft(t *testing.T) {
	d, r, at := blank(), request("a"), clock(0)
	r.Schedule, r.Zone = "@daily", "Asia/Tokyo"
	l := take(t, d, r, at)
	want(t, "schedule of the mark", d.Runs["a"].Schedule, "@daily")

	next, other := request("b"), request("b")
	next.Schedule, other.Schedule = "0 0 * * *", "@hourly"
	d.Runs = nil
	want(t, "in a slot", d.LastZone(next), r.Zone)
	want(t, "in its own slot", d.LastZone(r), "")
	want(t, "of another schedule", d.LastZone(other), "")

	d.SetMark("a", Mark{Attempts: 1}) // an older release has dropped the schedule
	release(t, d, l, backends.Succeeded, at)
	want(t, "other times", d.OtherSchedule(other), true)
	want(t, "other words", d.OtherSchedule(next), false)
	want(t, "no schedule", d.OtherSchedule(request("")), false)

	marks := d.Runs
	d.Runs = nil
	d.Log.add(backends.Record{Schedule: r.Schedule, EndedAt: at.Now}, backends.DefaultKeep, at)
	want(t, "in a record", d.LastZone(next), r.Zone)

	d.Runs, d.Log = marks, Log{}
	want(t, "in a mark", d.LastZone(next), r.Zone)
	want(t, "scheduled", d.Scheduled(), true)
	want(t, "schedules", len(d.Schedules()), 1)

	d.SetMark("a", Mark{})
	want(t, "scheduled", d.Scheduled(), false)
	d.SetMark("a", Mark{Schedule: "nonsense"})
	want(t, "schedules", len(d.Schedules()), 0)
}

func TestWhichMarksStayInTheDocument(t *testing.T) {
	d := blank()
	take(t, d, request("running"), clock(0))
	add := func(id, schedule string) {
		d.SetMark(id, Mark{Rev: d.NextRev(clock(0)) + int64(len(d.Runs)), Schedule: schedule})
	}

	add(tickAt(0), "fifth")
	add(tickAt(9*time.Hour), "first") // the last tick, although an earlier one ran after it
	for i, schedule := range []string{"fourth", "third", "second", "first"} {
		add(tickAt(time.Duration(i+1)*time.Hour), schedule)
	}
	for i := range RecentMarks {
		add(fmt.Sprint(i), "")
	}
	want(t, "archived", fmt.Sprint(d.MarksToArchive()), fmt.Sprint([]string{tickAt(4 * time.Hour), tickAt(0)}))

	d.Pauses = []Pause{{Until: clock(0).Now}}
	want(t, "any expired", d.Expire(backends.DefaultKeep, clock(1000*day)), true)
	want(t, "marks that are left", fmt.Sprint(d.newestMarks()), "[running]")
	want(t, "pauses that are left", len(d.Pauses), 0)
}

func TestADoneMarkBeatsANewerOne(t *testing.T) {
	done, newer, newest := Mark{Rev: 1, Done: clock(0).Now}, Mark{Rev: 2}, Mark{Rev: 3}
	for _, c := range [][2]Mark{{done, newer}, {newest, newer}, {{}, {}}} {
		for _, order := range [][2]Mark{c, {c[1], c[0]}} {
			d := blank()
			d.RestoreMark("a", order[0])
			d.RestoreMark("a", order[1])
			want(t, "marks", len(d.Runs), 1)
			want(t, "winner", d.Runs["a"], c[0])
		}
	}
}

func TestWhatMayGoIntoRanges(t *testing.T) {
	d := blank()
	d.SetMark("a", Mark{Schedule: "@hourly", Zone: "UTC"})
	d.SetMark("b", Mark{Schedule: "30 12 * * *", Zone: "UTC"})
	all, at := d.Schedules(), clock(3*time.Hour)

	want(t, "a tick of a schedule", all.Foldable(tickAt(time.Minute), Mark{Schedule: "* * * * *"}, at), true)
	want(t, "no tick", all.Foldable("a", Mark{Schedule: "@hourly"}, at), false)
	want(t, "unknown fields", all.Foldable(tickAt(0), Mark{Schedule: "@hourly", unknown: "{}"}, at), false)
	want(t, "a past tick beside a rarer schedule", all.Foldable(tickAt(0), Mark{At: at.Now}, at), true)

	for _, id := range []string{"2026-01-01T01:00:00+01:00", "1969-01-01T00:00:00Z"} {
		_, isTick := TickOf(id)
		want(t, id, isTick, false)
	}
}

func TestRangesTakeNothingBackUnlessAsked(t *testing.T) {
	lines, first, second := ParseTicks([]byte("\n")), clock(0).Now, clock(time.Hour).Now
	want(t, "days in a blank line", len(lines), 0)
	found := func(tick time.Time) bool { _, ok := lines.Mark(tick); return ok }

	lines.Add(first, Mark{Rev: 1, At: second}, Forgetting{})
	want(t, "any done", lines.AnyDone(), false)
	lines.Add(first, Mark{Rev: 1, At: first, Done: first}, Forgetting{})
	lines.Add(first, Mark{Rev: 2, At: first}, Forgetting{})
	want(t, "any done", lines.AnyDone(), true)
	want(t, "text", string(lines.Encode()), fmt.Sprintf("2026-01-01 2 %d 86400 A\n", second.Unix()))

	lines.Add(second, Mark{Rev: 4}, Forgetting{Rev: 3})
	want(t, "a forgotten tick", found(first), false)
	want(t, "a later tick", found(second), true)
	lines.Erase(second)
	want(t, "an erased tick", found(second), false)

	for _, damaged := range []string{"1 1 7 B", "1 1 0 B", "1 1 -60 B", "1 1 60 ~"} {
		lines["2026-01-01"] = damaged
		want(t, damaged, found(first), false)
	}
}

func TestACopiedRecord(t *testing.T) {
	d, at := blank(), clock(time.Hour)
	add := func(r backends.Record, old *backends.Record) backends.Record {
		d.AddRecord(r, old, backends.Keep{}, at)
		return *d.Log.Newest(func(backends.Record) bool { return true })
	}

	got := add(backends.Record{Outcome: backends.Succeeded}, nil)
	want(t, "start", got.StartedAt, at.Now)
	want(t, "marks without a run id", len(d.Runs), 0)

	then := clock(0).Now
	got = add(backends.Record{Outcome: backends.Succeeded, RunID: "a", Attempt: 3, Schedule: "@daily", StartedAt: then, EndedAt: then}, nil)
	want(t, "times", [2]time.Time{got.StartedAt, got.EndedAt}, [2]time.Time{then, then})
	want(t, "attempts", d.Runs["a"].Attempts, 3)
	want(t, "schedule", d.Runs["a"].Schedule, "@daily")
	want(t, "pages without marks", d.Log.Unmarked != nil && *d.Log.Unmarked == 0, true)

	// The holder of a lost lease knows less than its slot, or than a record of its crash that is in a page by now.
	token := take(t, d, request("b"), at).Token
	want(t, "holder from the slot", add(backends.Record{Token: token, Outcome: backends.Lost}, nil).Holder, "host")
	paged := &backends.Record{Token: 1, Holder: "paged", Outcome: backends.Crashed}
	want(t, "holder from the page", add(backends.Record{Token: 1, Outcome: backends.Lost}, paged).Holder, "paged")
}

func TestTheLogKeepsCount(t *testing.T) {
	g := Log{Next: 3, Recent: []string{"{}", "{}"}, Traces: []string{"{}"}}
	want(t, "first page if the document has enough", g.FirstNeeded(2), 3)

	g.DropPaged(2, []byte("{}"))
	want(t, "next page after a late drop", g.Next, 3)

	g.add(backends.Record{}, backends.Keep{Runs: 7}, Moment{})
	want(t, "limit", g.Runs, 7)
	want(t, "traces after a run", len(g.Traces), 0)

	l := take(t, blank(), request(""), clock(0))
	want(t, "end of a crash", l.CrashRecord("k", clock(time.Hour)).EndedAt, l.Expires)
}

func TestLastUse(t *testing.T) {
	then := clock(0).Now
	for what, d := range map[string]Document{
		"a record":     {Log: Log{Recent: []string{EncodeRecord(backends.Record{EndedAt: then})}}},
		"an outage":    {Log: Log{Unanswered: &backends.Record{EndedAt: then}}},
		"a lease":      {Slots: []Slot{{Renewed: then}}},
		"a pause":      {Pause: &Pause{Until: then}},
		"a past pause": {Pauses: []Pause{{Until: then}}},
		"nothing":      {Rev: then.UnixMicro()},
	} {
		want(t, what, d.LastUse().UTC(), then)
	}
}

func TestALongerRetentionOfTheKeyWins(t *testing.T) {
	d := blank()
	d.AdoptRetention(backends.Keep{DoneAge: 1000 * day}, clock(0))
	want(t, "stored for the usual age", d.Age, 0)
	want(t, "done age", d.Retention(backends.Keep{DoneAge: day}).DoneAge, 1000*day)
	want(t, "a mark without a revision counts", d.Retains(Mark{At: clock(0).Now}, backends.DefaultKeep, clock(0)), true)
}

func TestADocumentSurvivesItsEncoding(t *testing.T) {
	const text = `{"lockrun":1,"key":"k","new":1,"log":{"new":2,"good":7},"queue":{"new":3},"forgot":{"new":4},"layout":{"new":5}}`
	d, err := Decode("k", []byte(text))
	must(t, err)
	want(t, "records", len(d.Log.Recent), 0)
	want(t, "a success that is no record", d.Log.Good, nil)

	d.Log.Unanswered, d.Queue.Served = &backends.Record{Holder: "ann"}, "ticket"
	data := d.Encode(clock(0))
	want(t, "unknown fields", strings.Count(string(data), `"new"`), 5)
	want(t, "the damaged success", strings.Contains(string(data), `"good"`), false)

	d, err = Decode("k", data)
	must(t, err)
	want(t, "served in a queue that is over", d.Queue.Served, "")
	want(t, "outage", d.Log.Unanswered.Holder, "ann")

	want(t, "a new key is forgotten", blank().Forgotten(), false)
	d.Forget(clock(0))
	d.Encode(clock(0))
	want(t, "gone", d.Gone(), true)

	for _, fields := range []string{`"age":-1`, `"done_age":-1`, `"log":{"first":-1}`, `"token":"x"`, `"lockrun":0`, `"rev":1}{"rev":1`} {
		_, err := Decode("k", []byte(`{"lockrun":1,"key":"k",`+fields+`}`))
		want(t, fields, err, error(errForeign))
	}
}

func TestPlacesOfAnyRelease(t *testing.T) {
	at := clock(0)
	old := fmt.Sprintf("%016d-owner", at.Now.UnixMicro())
	places := ParsePlaces([]backends.Item{{Name: "w/k/gone"}, {Name: "w/k/" + old, Version: "1", Data: []byte(tickAt(time.Minute))}})

	want(t, "places", len(places), 1)
	want(t, "since", places[0].Since, at.Now)
	want(t, "until", places[0].Until, clock(time.Minute).Now)
	want(t, "a ticket of the same instant is higher", blank().NextTicket("a", old, at) > old, true)
}

func TestWhoCountsAsAhead(t *testing.T) {
	at := clock(0)
	place := func(ticket, id string, slots int) Place {
		return Place{Ticket: ticket, RunID: id, Slots: slots, Holder: "ann", Until: clock(time.Minute).Now}
	}
	d, r := blank(), request("own")
	r.Slots = 2
	blocked := func(ahead ...Place) bool { return d.ObstacleTo(r, ahead, at.Now, at).Place != nil }

	want(t, "one that wants to be alone", blocked(place("1-a", "", 1)), true)
	want(t, "two with one run id", blocked(place("1-a", "x", 2), place("2-b", "x", 2)), false)
	want(t, "one with the same run id", blocked(place("1-a", "own", 2)), true)

	d.Queue.Served = "1-a"
	want(t, "one that was served", blocked(place("1-a", "", 1)), false)

	older, newer := place("2-b", "", 1), place("4-d", "", 1)
	older.Replace, newer.Replace = true, true
	d.Announce(new(place("5-e", "", 1)), 0)
	d.Announce(&newer, 0)
	want(t, "did", d.Did, "awaited by ann")
	want(t, "blocked by an older replacer, a plain waiter, the newest replacer",
		slices.Equal([]bool{blocked(older), blocked(place("3-c", "", 1)), blocked(newer)}, []bool{false, true, true}), true)

	d.SetMark("own", Mark{Done: at.Now})
	_, done := errors.AsType[*backends.DoneError](d.RefusalInQueue(r, &older, at))
	want(t, "an overtaken run hears that it is done", done, true)

	holder := take(t, d, request(""), at)
	want(t, "a holder is served", d.Served(new(place("6-"+holder.Owner, "", 1)), at), true)
}

func TestAHeldOrPausedKeyIsRefused(t *testing.T) {
	d, at := blank(), clock(0)
	take(t, d, request("a"), at)
	release(t, d, &d.Slots[0], backends.Succeeded, at)
	take(t, d, request(""), at)
	d.SetPause(backends.Pause{By: "ann"}, at)

	_, err := d.Acquire(request(""), backends.Keep{}, at)
	want(t, "a plain run hears of the holder", heldError(t, err).Holder, "host")
	want(t, "it has the same run", heldError(t, err).SameRun, false)
	want(t, "a pause is found", d.PauseRefusal(at) != nil, true)

	r := request("a")
	r.Replace = true
	want(t, "a replacer hears that it is done", IsFinal(d.refusal(r, at)), true)

	must(t, d.Resume(at))
	want(t, "past pauses of a held key", len(d.States(at)[0].Pauses), 1)
}

func TestAProvisionalLeaseMakesNobodyGiveUp(t *testing.T) {
	d, r, at := blank(), request("a"), clock(0)
	r.Provisional = time.Second
	l := take(t, d, r, at)
	want(t, "it lasts", l.For, time.Second)
	want(t, "transient", heldError(t, d.refusal(request("b"), at)).Transient, true)

	replacer := request("a")
	replacer.Replace, replacer.Schedule = true, "@daily"
	want(t, "final for a replacer", IsFinal(d.refusal(replacer, at)), false)

	must(t, d.Renew(l.Owner, l.Token, time.Minute, at))
	want(t, "transient after a renewal", heldError(t, d.refusal(request("b"), at)).Transient, false)
}

func TestADocumentIsBornOnce(t *testing.T) {
	d := blank()
	d.Encode(clock(0))
	d.Encode(clock(time.Hour))
	want(t, "born", d.Born, clock(0).Now.UnixMicro())
}

func TestRangesRememberTheAttemptThatFailedForGood(t *testing.T) {
	lines, tick := TickLines{}, clock(0).Now
	lines.Add(tick, Mark{Rev: 1, At: tick, Attempts: 3, Failed: 2}, Forgetting{})

	mark, _ := lines.Mark(tick)
	want(t, "attempts and the failed one", [2]int{mark.Attempts, mark.Failed}, [2]int{3, 2})
}
