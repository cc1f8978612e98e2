package state

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// Each test in this file covers the branches of one rule. "make mutate" lists the conditions that
// no test depends on.

func blank() *Document { return &Document{Format: format, Key: "k"} }

func want[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func release(t *testing.T, d *Document, l *Slot, o backends.Outcome, at Moment) {
	t.Helper()
	testutil.Check(t, d.Release(l.Owner, l.Token, backends.End{Outcome: o}, backends.Keep{}, at, func(backends.Record) string { return "output" }))
}

func heldError(t *testing.T, err error) *backends.HeldError {
	t.Helper()
	held, ok := errors.AsType[*backends.HeldError](err)
	if !ok {
		t.Fatalf("got %v, want a HeldError", err)
	}
	return held
}

func tickAt(since time.Duration) string { return clock(since).Now.Format(time.RFC3339) }

func TestLeaseOperationsRequireMatchingToken(t *testing.T) {
	d, r, at := blank(), request(""), clock(0)
	r.Attachable = true
	token := take(t, d, r, at).Token

	_, err := d.Attach(token-1, at)
	want(t, "attach", err, backends.ErrLost)
	want(t, "renew", d.Renew(r.Owner, token-1, time.Minute, at), backends.ErrLost)
	want(t, "release", d.Release(r.Owner, token-1, backends.End{}, backends.Keep{}, at, nil), backends.ErrLost)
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
		r.AutoRenewed = minded
		l := take(t, d, r, clock(0))

		testutil.Check(t, d.Renew(l.Owner, l.Token, time.Second, clock(0)))
		want(t, "expiry", l.Expires, clock(lasts).Now)
	}
}

func TestDocumentRecordsLastAction(t *testing.T) {
	d, at := blank(), clock(0)
	l := take(t, d, request(""), at)
	want(t, "did", d.Did, "acquired by host")
	testutil.Check(t, d.Renew(l.Owner, l.Token, time.Minute, at))
	want(t, "did", d.Did, "renewed by host")
	release(t, d, l, backends.Failed, at)
	want(t, "did", d.Did, "released by host")
	want(t, "slots", len(d.Slots), 0)
	want(t, "output of a silent run", ParseRecord(d.Log.Recent[0]).Output, "")

	d.Abandon(take(t, d, request(""), at).Owner, at)
	want(t, "did", d.Did, "given back by host")

	take(t, d, request(""), at)
	_, err := d.Unlock(0, "ann", backends.Keep{}, at)
	testutil.Check(t, err)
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
	testutil.Check(t, err)
	want(t, "outcome after an unlock", ParseRecord(d.Log.Recent[0]).Outcome, backends.Succeeded)
	want(t, "reason after an unlock", ParseRecord(d.Log.Recent[0]).Reason, "")
}

func TestACopiedRecord(t *testing.T) {
	d, at := blank(), clock(time.Hour)
	add := func(r backends.Record, old *backends.Record) backends.Record {
		d.AddRecord(r, old, backends.Keep{}, at)
		return *d.Log.Newest(func(backends.Record) bool { return true })
	}

	got := add(backends.Record{Outcome: backends.Succeeded}, nil)
	want(t, "start", got.StartedAt, at.Now)
	want(t, "run states without a run id", len(d.Runs), 0)

	then := clock(0).Now
	got = add(backends.Record{Outcome: backends.Succeeded, RunID: "a", Attempt: 3, Schedule: "@daily", StartedAt: then, EndedAt: then}, nil)
	want(t, "times", [2]time.Time{got.StartedAt, got.EndedAt}, [2]time.Time{then, then})
	want(t, "attempts", d.Runs["a"].Attempts, 3)
	want(t, "schedule", d.Runs["a"].Schedule, "@daily")
	want(t, "pages without done-marks", d.Log.Unmarked != nil && *d.Log.Unmarked == 0, true)

	// The holder of a lost lease reports an incomplete record. The missing fields come from its
	// slot, or from its crash record, which may already be in a history page.
	token := take(t, d, request("b"), at).Token
	want(t, "holder from the slot", add(backends.Record{Token: token, Outcome: backends.Lost}, nil).Holder, "host")
	paged := &backends.Record{Token: 1, Holder: "paged", Outcome: backends.Crashed}
	want(t, "holder from the page", add(backends.Record{Token: 1, Outcome: backends.Lost}, paged).Holder, "paged")
}

func TestLogPageAndRetentionBookkeeping(t *testing.T) {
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
		"an outage":    {Log: Log{LastUnavailable: &backends.Record{EndedAt: then}}},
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
	want(t, "stored age when it is the default", d.Age, 0)
	want(t, "done age", d.Retention(backends.Keep{DoneAge: day}).DoneAge, 1000*day)
	want(t, "a run state without a revision is retained", d.Retains(RunState{At: clock(0).Now}, backends.DefaultKeep, clock(0)), true)
}

func TestADocumentSurvivesItsEncoding(t *testing.T) {
	const text = `{"lockrun":1,"key":"k","new":1,"log":{"new":2,"good":7},"queue":{"new":3},"forgot":{"new":4},"layout":{"new":5}}`
	d, err := Decode("k", []byte(text))
	testutil.Check(t, err)
	want(t, "records", len(d.Log.Recent), 0)
	want(t, "a last success that is not a valid record", d.Log.LastSuccess, nil)

	d.Log.LastUnavailable, d.Queue.Served = &backends.Record{Holder: "ann"}, "ticket"
	d.Queue.Awaited = "owner"
	data := d.Encode(clock(0))
	want(t, "unknown fields", strings.Count(string(data), `"new"`), 5)
	want(t, "the damaged success", strings.Contains(string(data), `"good"`), false)

	d, err = Decode("k", data)
	testutil.Check(t, err)
	want(t, "served ticket of an expired queue", d.Queue.Served, "")
	want(t, "awaited owner of an expired queue", d.Queue.Awaited, "")
	want(t, "outage", d.Log.LastUnavailable.Holder, "ann")

	want(t, "a new key is forgotten", blank().Forgotten(), false)
	d.Forget(clock(0))
	d.Encode(clock(0))
	want(t, "gone", d.Gone(), true)

	for _, fields := range []string{`"age":-1`, `"done_age":-1`, `"log":{"first":-1}`, `"token":"x"`, `"lockrun":0`, `"rev":1}{"rev":1`} {
		_, err := Decode("k", []byte(`{"lockrun":1,"key":"k",`+fields+`}`))
		want(t, fields, err, error(errForeign))
	}
}

func TestAHeldOrPausedKeyIsRefused(t *testing.T) {
	d, at := blank(), clock(0)
	take(t, d, request("a"), at)
	release(t, d, &d.Slots[0], backends.Succeeded, at)
	take(t, d, request(""), at)
	d.SetPause(backends.Pause{By: "ann"}, at)

	_, err := d.Acquire(request(""), backends.Keep{}, at)
	want(t, "holder reported to a plain run", heldError(t, err).Holder, "host")
	want(t, "SameRun", heldError(t, err).SameRun, false)
	want(t, "a pause is found", d.PauseRefusal(backends.Request{}, at) != nil, true)

	r := request("a")
	r.Replace = true
	want(t, "final refusal for a replacer whose run id is done", IsFinal(d.refusal(r, at)), true)

	testutil.Check(t, d.Resume(at))
	want(t, "past pauses of a held key", len(d.States(at)[0].Pauses), 1)
}

func TestRefusalByProvisionalLeaseIsTransient(t *testing.T) {
	d, r, at := blank(), request("a"), clock(0)
	r.Provisional = time.Second
	l := take(t, d, r, at)
	want(t, "lease duration", l.For, time.Second)
	want(t, "transient", heldError(t, d.refusal(request("b"), at)).Transient, true)

	replacer := request("a")
	replacer.Replace, replacer.Schedule = true, "@daily"
	want(t, "final for a replacer", IsFinal(d.refusal(replacer, at)), false)

	testutil.Check(t, d.Renew(l.Owner, l.Token, time.Minute, at))
	want(t, "transient after a renewal", heldError(t, d.refusal(request("b"), at)).Transient, false)
}

func TestCreationTimeIsSetOnce(t *testing.T) {
	d := blank()
	d.Encode(clock(0))
	d.Encode(clock(time.Hour))
	want(t, "born", d.Born, clock(0).Now.UnixMicro())
}
