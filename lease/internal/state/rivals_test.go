package state

import (
	"fmt"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// live returns l with a lease that expires at clock(time.Minute).
func live(l Slot) Slot {
	l.Expires = clock(time.Minute).Now
	return l
}

func withSlots(slots ...Slot) *Document {
	d := blank()
	for n, l := range slots {
		l.N, l.Token = n, int64(n+1)
		d.Slots = append(d.Slots, l)
	}
	return d
}

func replacerAt(ticket string, until time.Duration) *QueueEntry {
	return &QueueEntry{Ticket: ticket, Holder: "ann", Slots: 1, Replace: true, Until: clock(until).Now}
}

func TestWhatOccupiesASlot(t *testing.T) {
	hold, allDied := clock(time.Hour).Now, func(string) bool { return true }
	for name, c := range map[string]struct {
		slot     Slot
		died     func(string) bool
		occupied bool
	}{
		"a holder without a proof":  {slot: live(Slot{}), died: allDied, occupied: true},
		"a proof without a witness": {slot: live(Slot{Proof: "p"}), occupied: true},
		"a dead holder":             {slot: live(Slot{Proof: "p"}), died: allDied},
		"a hold":                    {slot: Slot{Hold: hold}, occupied: true},
		"a hold that never began":   {slot: Slot{Hold: hold, Provisional: true}},
	} {
		at := clock(0)
		at.Died = c.died
		want(t, name, c.slot.occupied(at), c.occupied)
	}

	want(t, "a request without slots for a free key", blank().refusal(backends.Request{}, clock(0)), nil)
}

func TestRefusalOfFullKeyReflectsAllHolders(t *testing.T) {
	other, held := live(Slot{}), Slot{RunID: "a", Released: true, Hold: clock(time.Hour).Now}
	for name, c := range map[string]struct {
		slots              []Slot
		transient, sameRun bool
	}{
		"plain holders":                {slots: []Slot{other, other}},
		"one provisional lease":        {slots: []Slot{other, live(Slot{Provisional: true}), other}, transient: true},
		"the hold of the same run":     {slots: []Slot{held, other}, sameRun: true},
		"an expired provisional lease": {slots: []Slot{other, {RunID: "a", Provisional: true}}},
	} {
		refused := heldError(t, withSlots(c.slots...).refusal(request("a"), clock(0)))
		want(t, name, [2]bool{refused.Transient, refused.SameRun}, [2]bool{c.transient, c.sameRun})
	}
}

func TestAWaitingReplacerGoesFirst(t *testing.T) {
	d, at, replacer := blank(), clock(0), request("")
	replacer.Replace = true
	d.Announce(replacerAt("2-b", time.Minute), 0, clock(0))

	want(t, "a plain run waits for", heldError(t, d.RefusalInQueue(request(""), nil, at)).Holder, "ann")
	want(t, "a plain run after the replacer's entry has expired", d.RefusalInQueue(request(""), nil, clock(time.Minute)), nil)
	want(t, "a newer replacer", d.RefusalInQueue(replacer, nil, at), nil)
	want(t, "an older replacer", heldError(t, d.RefusalInQueue(replacer, replacerAt("1-a", time.Minute), at)).Reason, backends.Replaced)

	ahead := []QueueEntry{{Ticket: "1-a", Slots: 1, Until: clock(time.Minute).Now}}
	want(t, "a waiter in a replacer's way", d.ObstacleTo(replacer, ahead, at.Now, at), Obstacle{})

	want(t, "another replacer withdraws", d.WithdrawReplacer("1-a"), false)
	want(t, "the replacer withdraws", d.WithdrawReplacer("2-b"), true)
	want(t, "did", d.Did, "no longer awaited by ann")
	want(t, "the replacer withdraws again", d.WithdrawReplacer("2-b"), false)

	d.Announce(replacerAt("3-c", time.Minute), 0, clock(0))
	d.ServeReplacer("4-d")
	want(t, "after a replacer was served", d.Queue, QueueNote{Until: clock(time.Minute).Now, Replacer: "4-d"})
}

func TestOnlyTheNewestReplacerIsAnnounced(t *testing.T) {
	for name, c := range map[string]struct {
		place       *QueueEntry
		unannounced bool
		newest      string
	}{
		"an older one":         {place: replacerAt("1-a", time.Minute), newest: "2-b"},
		"the same":             {place: replacerAt("2-b", time.Minute), newest: "2-b"},
		"the same, for longer": {place: replacerAt("2-b", 2*time.Minute), unannounced: true, newest: "2-b"},
		"a newer one":          {place: replacerAt("3-c", time.Minute), unannounced: true, newest: "3-c"},
	} {
		d := blank()
		d.Announce(replacerAt("2-b", time.Minute), time.Hour, clock(0))
		want(t, name, d.Unannounced(c.place, clock(0)), c.unannounced)

		d.Announce(c.place, 0, clock(0))
		want(t, name, d.Queue.Replacer, c.newest)
	}
}

func TestAReplacerIsRankedByItsStart(t *testing.T) {
	d, r, at := blank(), request(""), clock(time.Hour)
	d.ServeReplacer(Ticket(at.Now.UnixMicro()+5, "other"))
	want(t, "a new replacer is the newest", d.ReplacerTicket(r, at) > d.Queue.Replacer, true)

	r.Waited = time.Hour
	want(t, "a replacer that has waited elsewhere", d.ReplacerTicket(r, at), Ticket(clock(0).Now.UnixMicro(), r.Owner))
}

func TestWhichHoldersAReplacerStops(t *testing.T) {
	stoppable, unstoppable := live(Slot{Terms: Terms{Limit: 2, Stoppable: true}}), live(Slot{Terms: Terms{Limit: 2}})
	for name, c := range map[string]struct {
		slots   []Slot
		limit   int
		paused  bool
		tokens  string
		refusal string
	}{
		"nobody if a slot is free":               {slots: []Slot{stoppable}, limit: 2, tokens: "[]"},
		"nobody on a paused key":                 {slots: []Slot{stoppable}, limit: 1, paused: true, tokens: "[]"},
		"a stoppable holder before an older one": {slots: []Slot{unstoppable, stoppable}, limit: 2, tokens: "[2]"},
		"all holders, for an exclusive lease":    {slots: []Slot{unstoppable, stoppable}, limit: 1, tokens: "[2 1]", refusal: "ignores"},
		"a detached lease":                       {slots: []Slot{live(Slot{Attachable: true})}, limit: 1, tokens: "[1]", refusal: "ignores"},
	} {
		d, r := withSlots(c.slots...), request("")
		r.Replace, r.Slots = true, c.limit
		if c.paused {
			d.SetPause(backends.Pause{}, clock(0))
		}

		var tokens []int64
		for _, l := range d.ToReplace(r, clock(0)) {
			tokens = append(tokens, l.Token)
		}
		want(t, name, fmt.Sprint(tokens), c.tokens)

		held := d.unstoppable(r, clock(0))
		want(t, name, held != nil && held.Unstoppable, c.refusal != "")
	}
}

func TestDetectionOfLeaseLostByStore(t *testing.T) {
	const born = 7
	before, then, later := clock(0).Now, clock(time.Minute).Now, clock(time.Hour).Now
	l := Slot{Token: 5, Renewed: then, Expires: then}
	recorded := Log{Recent: []string{EncodeRecord(backends.Record{Token: 5})}}

	for name, c := range map[string]struct {
		d           Document
		known, lost bool
	}{
		"the lease is unchanged":       {d: Document{Token: 5, Slots: []Slot{l}}, known: true},
		"a renewal with a shorter TTL": {d: Document{Token: 5, Slots: []Slot{{Token: 5, Renewed: later, Expires: before}}}, known: true},
		"the clock was set back":       {d: Document{Token: 5, Slots: []Slot{{Token: 5, Renewed: before, Expires: later}}}, known: true},
		"the slot is recorded":         {d: Document{Token: 5, Slots: []Slot{{Token: 5, Recorded: true}}}, known: true},
		"only a record remains":        {d: Document{Token: 5, Born: born + 1, Log: recorded}, known: true},
		"the lease was abandoned":      {d: Document{Token: 5, Born: born}},
		"Born was dropped":             {d: Document{Token: 5}},
		"a renewal was undone":         {d: Document{Token: 5, Slots: []Slot{{Token: 5, Renewed: before, Expires: before}}}, lost: true},
		"the token has decreased":      {d: Document{Token: 4, Born: born}, lost: true},
		"the document was recreated":   {d: Document{Token: 6, Born: born + 1}, lost: true},
	} {
		want(t, name, [2]bool{l.KnownTo(&c.d), l.LostIn(&c.d, born)}, [2]bool{c.known, c.lost})
	}
}

func TestARefusalByARememberedLease(t *testing.T) {
	for ids, same := range map[[2]string]bool{{"a", "a"}: true, {"a", "b"}: false, {"", ""}: false} {
		l := live(Slot{RunID: ids[0], For: time.Second})
		held := l.RememberedError(request(ids[1]), time.Minute, clock(0))
		want(t, fmt.Sprint(ids), held.SameRun, same)
		want(t, "left", held.Left, time.Minute)
	}
}

func TestWhomAReplacerYieldsToInALaterStore(t *testing.T) {
	for name, c := range map[string]struct {
		slots    []Slot
		outranks []string
		yields   bool
	}{
		"in the first store":           {yields: true},
		"a holder that it outranks":    {slots: []Slot{live(Slot{Owner: "b"})}, outranks: []string{"a", "b"}},
		"a holder of this store alone": {slots: []Slot{live(Slot{Owner: "b"})}, outranks: []string{"a"}, yields: true},
		"a run that has given up":      {outranks: []string{"a"}},
	} {
		d, own := withSlots(c.slots...), replacerAt("1-a", time.Minute)
		d.ServeReplacer("2-b")
		own.Outranks = c.outranks
		want(t, name, d.yields(own), c.yields)
	}
}

func TestAReplacerOfAReservedTickOvertakesNobody(t *testing.T) {
	d, at := withSlots(live(Slot{RunID: "tick", Provisional: true})), clock(0)
	newer := replacerAt("2-b", time.Minute)
	newer.RunID, newer.Schedule = "tick", "@daily"
	want(t, "it goes before plain waiters", d.leads(newer, at), true)

	d.Announce(replacerAt("1-a", time.Minute), 0, at)
	want(t, "it goes before another replacer", d.leads(newer, at), false)
	want(t, "it does so once the provisional lease has expired", d.leads(newer, clock(time.Hour)), true)
}
